//! Chooses the default experiments of a system, and those of an upgrade.
//!
//! Discovery is one simulated run without faults and with a fixed seed. A client tries the
//! system's entry points, and the traffic shows which services each request reaches. The user's own load is
//! observed in the same way. [`generate`] turns the results into an ordinary scenario with one experiment per
//! fault, so later stages need no special case.
//!
//! | module | contents |
//! |---|---|
//! | `entry` | the ports, host names and paths that the manifests declare |
//! | `examples` | maps the examples of `--request` to entry points |
//! | `run` | the discovery run, and the explanation if no request works |
//! | `probe` | the client of that run |
//! | `observe` | the run of the user's own clients and command |
//! | `transport` | sends one request |
//! | `crash_loop` | ends the run early if a container keeps crashing |
//! | `startup_race` | delays services that start before their dependencies |
//! | `select` | chooses the requests, and derives timing and dependencies |
//! | `unsent` | the reads among the examples that no client sends |
//! | `software` | recognizes datastores and proxies by their programs |
//! | `replicas` | finds identical replicas, and the clusters among them |
//! | `negative_control` | the result if no request needs a datastore |
//! | `generate` | decides which scenario runs, from the results of all probes |
//! | `scenario`, `clients`, `description` | assemble the scenario |
//! | `own_load` | adds the user's phases, clients and command to it |
//! | `experiment` | builds the phase of one experiment |
//! | `targets` | the services that experiments target, and their callers |
//! | `services` | kills, partitions and redeploys |
//! | `groups` | the experiments that can run together |
//! | `operations` | rollouts, pod deletions and drains on Kubernetes |
//! | `upgrades` | upgrades and rollbacks, which replace all other experiments |
//! | `upgrade_load` | the requests during those, and their rates |
//! | `outages` | dependencies that are down or hang for a long time |
//! | `datastores` | the faults of services that store writes |
//! | `write_calls` | finds the calls that a write causes, and chooses their faults |
//! | `outside` | clients that disconnect, and third parties that never respond |

mod clients;
mod crash_loop;
mod datastores;
mod description;
mod entry;
mod examples;
mod experiment;
mod generate;
mod groups;
mod negative_control;
mod observe;
mod operations;
mod outages;
mod outside;
mod own_load;
mod probe;
mod replicas;
mod run;
mod scenario;
mod select;
mod services;
mod software;
mod startup_race;
mod targets;
mod transport;
mod unsent;
mod upgrade_load;
mod upgrades;
mod write_calls;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_learn::DerivedWorkload;
use squall_scenario::{ScenarioPlan, Secrets};

pub use examples::{ExampleDocument, Examples};
pub use generate::{GeneratedScenario, Goal, Probes, generate};
pub use observe::observe;
pub use run::{DiscoveryOutcome, discover};
pub use startup_race::StartupRace;
pub use upgrades::Upgrade;

/// What a discovery run found. Contains no secrets.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Discovery {
    /// The selected requests. The first one reaches the most services.
    requests: Vec<SelectedRequest>,
    workload: DerivedWorkload,
    /// True if the user gave examples, which may have credentials.
    has_examples: bool,
    /// The `Host` header of the clients in `workload`, if it differs from the URL's.
    workload_host: Option<String>,
    command: own_load::CommandTiming,
    /// The observed dependencies, as the calling and the called service.
    calls: BTreeSet<(String, String)>,
    /// The services that store written values, each with the files in which one was seen.
    datastores: BTreeMap<String, BTreeSet<String>>,
    /// The calls that every write to a collection causes, in the order in which they are tested.
    write_calls: Vec<write_calls::WriteCall>,
    replicas: Vec<replicas::Replicas>,
    /// One line for each entry point that has responded.
    entry_points: Vec<String>,
    /// True once the negative control has run, and has not passed.
    pub needs_datastores: bool,
    /// See [`squall_record::RunRecord::completed_jobs`].
    completed_jobs: BTreeSet<String>,
    /// The time until all containers were ready.
    system_startup: Duration,
    /// The further time until the selected requests worked.
    warm_up: Duration,
    /// The further startup time that each service needs to avoid a [`StartupRace`].
    delays: BTreeMap<String, Duration>,
    /// The time that each service took to become ready and to listen.
    startups: BTreeMap<String, Duration>,
    /// The time that each service took to listen, or else to load its code.
    listening: BTreeMap<String, Duration>,
    /// The names outside the system that each service looked up.
    third_parties: BTreeMap<String, Vec<String>>,
    /// The highest latency of the selected requests.
    latency: Duration,
    /// See [`squall_record::RunRecord::start_cost`]. `None` if the system has not been simulated.
    pub start_cost: Option<Duration>,
    /// True if writes are known, and the platform's permissions do not allow them.
    #[serde(skip)]
    withholds_writes: bool,
    /// What limits the result.
    notes: Vec<String>,
    /// The responses and logs of requests that failed. The scenario does not contain them.
    pub evidence: Vec<String>,
    /// See [`squall_record::Summary::unsupported`].
    pub unsupported: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct SelectedRequest {
    url: String,
    /// The `Host` header, if it differs from the URL's.
    host: Option<String>,
    is_redirect: bool,
    /// Whether the user has given it.
    #[serde(default)]
    is_example: bool,
    /// Whether it returns a page with scripts or stylesheets.
    #[serde(default)]
    has_assets: bool,
    /// The services that the request reached. Empty if it was not verified.
    services: Vec<String>,
}

impl Discovery {
    /// Masks the texts that quote requests and responses.
    pub fn mask(&mut self, secrets: &Secrets) {
        secrets.mask(&mut self.evidence);
        secrets.mask(&mut self.workload.unchecked);
        for kept in &mut self.workload.kept_fields {
            kept.fields.retain(|_, value| secrets.masked(value) == *value);
        }
    }

    /// Returns a result that requests the first entry point, for a system without a successful
    /// discovery run.
    pub fn unverified(plan: &ScenarioPlan) -> Self {
        let requests = entry::entry_points(plan).into_iter().take(1).map(|entry| SelectedRequest {
            url: format!("{}{}", entry.origin, entry.paths[0]),
            host: entry.host,
            is_redirect: false,
            is_example: false,
            has_assets: false,
            services: Vec::new(),
        });
        Self { requests: requests.collect(), ..Self::default() }
    }
}
