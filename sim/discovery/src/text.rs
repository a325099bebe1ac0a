//! Writes the default scenario as commented YAML.

use std::time::Duration;

use squall_learn::DerivedWorkload;
use squall_record::Implementation;
use squall_record::untrusted::one_line;
use squall_scenario::file::write::write;
use squall_scenario::file::{DEFAULT_STARTUP_TIMEOUT, FIRST_KEY, SystemSpec};
use squall_scenario::{PlannedSystem, Scenario, ScenarioPlan};

use crate::faults::{self, FaultPlan, KILL_S};
use crate::phases::{FaultPhase, PhaseWriter};
use crate::{Discovery, SelectedRequest, datastores, write_calls};

/// Time allowed for recovery in addition to the measured startup, in seconds. Proxies and
/// connection pools commonly wait for 10 s before they retry a server.
const RECOVERY_S: u64 = 15;

/// Further recovery time on Kubernetes, for the kubelet's restart backoff, in seconds.
const BACKOFF_S: u64 = 20;

/// Duration of a phase in which all requests must succeed, in seconds.
pub(crate) const CHECK_S: u64 = 5;

/// The rate is lowered until the first client sends about this many requests.
const REQUESTS_MAX: u64 = 1_000;
const RATE_MAX_PER_S: u64 = 5;

const NOTE_CHARS_MAX: usize = 1_000;

impl Discovery {
    /// Returns the scenario for the system of `plan`, with `system` as its `system` key.
    /// On a real platform, it sends writes only if the plan's permissions allow them.
    pub fn scenario_text(
        &self,
        plan: &ScenarioPlan,
        system: &SystemSpec,
        is_simulated: bool,
    ) -> String {
        let (workload, no_writes) = (&self.workload, DerivedWorkload::default());
        let allows_writes = is_simulated || plan.permissions.allows_writes;
        let writes = if allows_writes { workload } else { &no_writes };
        let mut tested = self.clone();
        tested.datastores.retain(|_, _| !writes.readers.is_empty());
        let mut faults = faults::choose(plan, &tested, is_simulated);
        let is_kubernetes = matches!(plan.cluster, PlannedSystem::Kubernetes(..));
        let recovery_s = RECOVERY_S
            + if is_kubernetes { BACKOFF_S } else { 0 }
            + seconds(self.container_startup + self.warm_up);
        if is_simulated && !writes.writers.is_empty() {
            write_calls::add(plan, &self.write_calls, recovery_s, &mut faults);
        }
        let count = faults.outages.len() + faults.replacements.len();
        let total_s = count as u64 * (KILL_S + recovery_s + CHECK_S);
        let has_datastores = !tested.datastores.is_empty();
        // The lower rate compensates for the cost of their phases.
        let rate_max = if has_datastores { RATE_MAX_PER_S * 2 / 3 } else { RATE_MAX_PER_S };
        let rate = (REQUESTS_MAX / total_s.max(1)).clamp(1, rate_max);
        let clients = self.requests.iter().enumerate().map(|(index, request)| {
            client(plan, request, index, if index == 0 { rate } else { 1 })
        });
        let derived = workload.read_clients.clone() + &writes.write_clients;
        let clients =
            String::from_iter(clients) + &with_host(&derived, self.workload_host.as_deref());
        let writer = PhaseWriter { writes, start_s: 1 + seconds(self.latency), recovery_s };
        let each = |all: &[FaultPhase]| String::from_iter(all.iter().map(|it| writer.fault(it)));
        let read = has_datastores.then(|| writer.read_back("read before redeploy"));
        let phases =
            each(&faults.outages) + &read.unwrap_or_default() + &each(&faults.replacements);
        // `recovers` counts from the start of the last step, which may first wait for a process to stop.
        let last = faults.replacements.last().filter(|phase| phase.rollout.is_none());
        let stop_s = last.and_then(|phase| Some(phase.duration_s - phase.steps.last()?.0));
        let within_s = recovery_s + stop_s.unwrap_or(0);
        format!(
            "{FIRST_KEY}: {name}
description: |
{description}{system}
clients:
{clients}
phases:
  # Requests may fail while the system finishes starting.
  - phase: warm-up
    for: {warm_up_s}s
  - phase: baseline
    for: {CHECK_S}s
    expect: {{success: 100%}}
{concurrent_writes}
  # Each fault is followed by {recovery_s} s for recovery, which includes the measured startup time.
  # To require that users do not notice a fault, add `expect: {{success: 100%, max_latency: < 1s}}` to its phase.
{phases}{final_phase}
invariants:
{invariants}  - recovers: {{within: {within_s}s}}

# A generated fault may match nothing.
allow_ineffective_faults: true
{negative_control}",
            name = quote(&plan.scenario.name),
            description = self.description(recovery_s, &faults, allows_writes),
            system = self.system(plan, system),
            // Other seeds and platforms may be slower.
            warm_up_s = CHECK_S + (self.warm_up * 3 / 2).as_secs(),
            final_phase = writes.final_phase,
            concurrent_writes = writer.concurrent_writes(),
            invariants = writes.invariants,
            negative_control = negative_control(plan, has_datastores),
        )
    }

    fn description(&self, recovery_s: u64, faults: &FaultPlan, allows_writes: bool) -> String {
        let mut lines = vec![format!(
            "Kills, partitions and a redeploy, one at a time. Requests must succeed again {recovery_s} s after each fault."
        )];
        lines.extend(self.requests.iter().map(
            |SelectedRequest { url, host, services, .. }| {
                let host = host.as_ref().map(|host| format!(" (Host: {host})")).unwrap_or_default();
                match services.len() {
                    0 => format!("GET {url}{host} is not known to work."),
                    _ => format!("GET {url}{host} reaches {}.", services.join(", ")),
                }
            },
        ));
        lines.extend(self.workload.notes.iter().chain(&self.notes).cloned());
        if !allows_writes && !self.workload.write_clients.is_empty() {
            lines.push("No writes are sent on a real platform without `--allow-writes`.".into());
        }
        lines.extend(faults.notes.iter().cloned());
        lines.iter().map(|line| format!("  {}\n", one_line(line, NOTE_CHARS_MAX))).collect()
    }

    /// Returns the `system` key, with a startup timeout that fits the measured startup.
    fn system(&self, plan: &ScenarioPlan, system: &SystemSpec) -> String {
        let startup_timeout = Duration::from_secs(seconds(self.system_startup * 2));
        let startup_timeout = startup_timeout.max(DEFAULT_STARTUP_TIMEOUT);
        let system = SystemSpec { startup_timeout, ..system.clone() };
        let text = write(&Scenario { system, ..Scenario::clone(&plan.scenario) }, "");
        let mut lines = text.split_inclusive('\n').skip_while(|line| !line.starts_with("system:"));
        let first = lines.next().into_iter();
        first.chain(lines.take_while(|line| line.starts_with(' '))).collect()
    }
}

/// Returns the key that requires the checks to fail without the system's datastores. Writes that are
/// read back cannot pass without the services that store them, so they need no control.
fn negative_control(plan: &ScenarioPlan, verifies_writes: bool) -> String {
    let names = datastores::well_known(plan);
    if verifies_writes || names.is_empty() {
        return String::new();
    }
    let comment =
        "# The checks must fail without these services. Otherwise add a client that uses them.";
    format!("{comment}\nnegative_control: [{}]\n", list(&names))
}

fn client(plan: &ScenarioPlan, request: &SelectedRequest, index: usize, rate: u64) -> String {
    let mut name = if index == 0 { "load".to_owned() } else { format!("load-{}", index + 1) };
    while plan.outline.is_target(&name) {
        name.insert_str(0, "http-");
    }
    let comment = match request.services.len() {
        0 => "Replace this URL with one that works.".to_owned(),
        _ => format!("Reaches {}.", one_line(&request.services.join(", "), NOTE_CHARS_MAX)),
    };
    let url = quote(&request.url);
    let mut text = format!("  # {comment}\n  - name: {name}\n    get: {url}\n    rate: {rate}/s\n");
    if request.is_redirect {
        text += "    expect: {status: 200-399}\n";
    }
    // The stub reports its own id and its database in each response.
    let reached = plan.outline.containers.iter().filter(|container| {
        let service = container.name.split('/').next().unwrap_or_default();
        request.services.iter().any(|reached| reached == service)
    });
    if reached.clone().any(|one| one.implementation == Implementation::Stub) {
        text += "    backend: $.backend_id\n";
        if reached.clone().any(|one| one.program == "postgres") {
            text += "    database: $.postgres_ip\n";
        }
    }
    with_host(&text, request.host.as_deref())
}

/// Adds the key `host` to each client in a YAML list.
fn with_host(clients: &str, host: Option<&str>) -> String {
    let key = host.map(|host| format!("    host: {}\n", quote(host))).unwrap_or_default();
    let lines = clients.split_inclusive('\n');
    lines.flat_map(|line| [line, if line.starts_with("  - name:") { &key } else { "" }]).collect()
}

/// Returns a YAML scalar for a string, without quotes where that is unambiguous.
pub(crate) fn quote(text: &str) -> String {
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.ends_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || " -_.".contains(c))
        && !["true", "false", "null"].contains(&&*text.to_ascii_lowercase());
    if is_plain { text.to_owned() } else { serde_json::Value::from(text).to_string() }
}

/// Returns the items of a YAML flow sequence, without the brackets.
pub(crate) fn list<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    Vec::from_iter(names.into_iter().map(|name| quote(name))).join(", ")
}

/// Rounds up to whole seconds.
pub(crate) fn seconds(time: Duration) -> u64 {
    time.as_secs() + u64::from(time.subsec_nanos() > 0)
}
