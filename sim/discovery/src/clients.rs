//! The clients and invariants of the default scenario.

use std::time::Duration;

use http::{HeaderValue, Method, header};
use squall_check::Invariant;
use squall_host::Diagnostics;
use squall_record::Implementation;
use squall_scenario::ScenarioPlan;
use squall_scenario::file::client::{FlowRequest, StatusRange};
use squall_scenario::file::{HttpUrl, RequestPace, ResponseExtractor, ScenarioClient};

use crate::{Discovery, SelectedRequest};

/// The time between two requests of a client.
const PERIOD: Duration = Duration::from_secs(1);

/// That of the first client, if it must hit a short window.
pub(crate) const HIGH_PERIOD: Duration = Duration::from_millis(250);

/// An experiment waits for its requests, so the timeout is lower than a browser's.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Returns one client for each selected request, followed by the derived clients, and their invariants.
pub(crate) fn all(
    plan: &ScenarioPlan,
    found: &Discovery,
    has_high_rate: bool,
) -> Result<(Vec<ScenarioClient>, Vec<Invariant>), Diagnostics> {
    let invalid = |message: String| Diagnostics::from(plan.scenario.diagnostic(0, message));
    let set_host = |client: &mut ScenarioClient, host: Option<&str>| {
        let Some(host) = host else { return Ok(()) };
        let value =
            HeaderValue::from_str(host).map_err(|_| invalid(format!("invalid host `{host}`")))?;
        client.requests_mut().for_each(|it| it.headers.insert(0, (header::HOST, value.clone())));
        Ok::<_, Diagnostics>(())
    };
    let mut clients = Vec::new();
    for (index, request) in found.requests.iter().enumerate() {
        let mut client = load(plan, request, index).map_err(invalid)?;
        if index == 0 && has_high_rate {
            client.pace = RequestPace::Open { period: HIGH_PERIOD };
        }
        client.timeout = TIMEOUT.max(found.latency * 2);
        set_host(&mut client, request.host.as_deref())?;
        clients.push(client);
    }
    let derived = found.workload.apply_to(plan.scenario.without_load())?;
    for mut client in derived.clients {
        set_host(&mut client, found.workload_host.as_deref())?;
        clients.push(client);
    }
    Ok((clients, derived.invariants))
}

fn load(
    plan: &ScenarioPlan,
    selected: &SelectedRequest,
    index: usize,
) -> Result<ScenarioClient, String> {
    let mut name = if index == 0 { "load".to_owned() } else { format!("load-{}", index + 1) };
    while plan.outline.is_target(&name) {
        name.insert_str(0, "http-");
    }
    let mut request = FlowRequest::new(Method::GET, HttpUrl::parse(&selected.url)?.into());
    request.expect.status.extend(selected.is_redirect.then_some(StatusRange(200, 399)));
    request.assets = selected.has_assets && plan.scenario.system.version.is_some();
    let pace = RequestPace::Open { period: PERIOD };
    let mut client = ScenarioClient::new(name.into(), request, pace);
    // The stub reports its own id and its database in each response.
    let reached = plan.outline.containers.iter().filter(|container| {
        let service = container.name.split('/').next().unwrap_or_default();
        selected.services.iter().any(|reached| reached == service)
    });
    if reached.clone().any(|one| one.implementation == Implementation::Stub) {
        client.backend = ResponseExtractor::json("$.backend_id");
        if reached.clone().any(|one| one.program == "postgres") {
            client.database = ResponseExtractor::json("$.postgres_ip");
        }
    }
    Ok(client)
}
