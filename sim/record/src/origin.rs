//! Run metadata: the scenario's description, the containers and the replay command.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{ContainerInfo, Implementation, Name, Replay, RequestRecord, TestReplay, pod_name};

/// Run metadata that a report shows before the results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Origin {
    /// The scenario's `description`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The command line that replays the run, if the caller provided one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay: Option<Replay>,
    /// The command that repeats the run, if it is that of a Rust test.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test: Option<TestReplay>,
    /// The method and path of each client's first request, by the client's name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub clients: BTreeMap<Name, String>,
    /// The implementation of each container, in manifest order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub containers: Vec<ContainerInfo>,
    /// The Squall version and date of the run, if the caller provided them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build: Option<BuildInfo>,
    /// Everything other than the seed that determines the run, by name: `image redis:7`, `file
    /// compose.yaml`. The values are versions or hashes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub fingerprint: BTreeMap<String, String>,
}

impl Origin {
    /// The name of the version of Squall in a fingerprint.
    pub const RELEASE: &str = "Squall version";

    /// Returns the first container of a service.
    pub fn container(&self, service: &str) -> Option<&ContainerInfo> {
        self.containers.iter().find(|it| pod_name(&it.name) == service)
    }

    /// Returns true if a service ran an unmodified program.
    pub fn is_guest(&self, service: &str) -> bool {
        let implementation = self.container(service).map(|it| it.implementation);
        matches!(implementation, Some(Implementation::Image | Implementation::RealProgram))
    }

    /// Returns `GET /orders`, or the name of a client that reports operations.
    pub fn describe_request<'a>(&'a self, request: &'a RequestRecord) -> &'a str {
        let only = self.clients.get(&request.client).map(String::as_str);
        request.step.as_ref().map(Name::as_str).or(only).unwrap_or(request.client.as_str())
    }
}

/// The Squall version that produced a run, and the date of the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BuildInfo {
    pub squall: String,
    /// Real date and time of the run: `2026-12-24 18:00 UTC`.
    pub date: String,
}
