//! Writes the default scenario as commented YAML.

use std::collections::BTreeSet;
use std::time::Duration;

use squall_record::Implementation;
use squall_record::untrusted::one_line;
use squall_scenario::file::write::write;
use squall_scenario::file::{
    DEFAULT_STARTUP_TIMEOUT, FIRST_KEY, Fault, Located, ProcessAction, StepAction, SystemSpec,
};
use squall_scenario::{PlannedSystem, Scenario, ScenarioPlan};

use crate::{Discovery, SelectedRequest, faults, required};

/// Time until a killed container is started again, in seconds.
const KILL_S: u64 = 10;

/// Duration of a partition, in seconds. It exceeds common timeouts of up to 5 s.
const PARTITION_S: u64 = 6;

/// Time allowed for recovery in addition to the measured startup, in seconds. Proxies and
/// connection pools commonly wait for 10 s before they retry a server.
const RECOVERY_S: u64 = 15;

/// Further recovery time on Kubernetes, for the kubelet's restart backoff, in seconds.
const BACKOFF_S: u64 = 20;

/// Duration of a phase in which all requests must succeed, in seconds.
const CHECK_S: u64 = 5;

/// The rate is lowered until the first client sends about this many requests.
const REQUESTS_MAX: u64 = 1_000;
const RATE_MAX_PER_S: u64 = 5;

/// Duration of the burst of writes before a kill.
const BURST_MS: u64 = 40;

const NOTE_CHARS_MAX: usize = 1_000;

impl Discovery {
    /// Returns the scenario for the system of `plan`, with `system` as its `system` key.
    /// Generated writes are included only if `allows_writes` is true.
    pub fn scenario_text(
        &self,
        plan: &ScenarioPlan,
        system: &SystemSpec,
        allows_writes: bool,
    ) -> String {
        let (faults, omitted) = faults::choose(plan, self);
        let is_kubernetes = matches!(plan.cluster, PlannedSystem::Kubernetes(..));
        let recovery_s = RECOVERY_S
            + if is_kubernetes { BACKOFF_S } else { 0 }
            + seconds(self.container_startup + self.warm_up);
        let total_s = faults.len() as u64 * (KILL_S + recovery_s + CHECK_S);
        let rate = (REQUESTS_MAX / total_s.max(1)).clamp(1, RATE_MAX_PER_S);
        let workload = &self.workload;
        let if_writes = |text: &str| if allows_writes { text.to_owned() } else { String::new() };
        let clients = self.requests.iter().enumerate().map(|(index, request)| {
            client(plan, request, index, if index == 0 { rate } else { 1 })
        });
        let derived = workload.read_clients.clone() + &if_writes(&workload.write_clients);
        let clients =
            String::from_iter(clients) + &with_host(&derived, self.workload_host.as_deref());
        let writers = if allows_writes { &workload.writers[..] } else { &[] };
        let phases = faults.iter().map(|fault| self.phases(plan, fault, recovery_s, writers));
        let phases = String::from_iter(phases);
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

  # Each fault is followed by {recovery_s} s for recovery, which includes the measured startup time.
  # To require that users do not notice a fault, add `expect: {{success: 100%, max_latency: < 1s}}` to its phase.
{phases}{final_phase}
invariants:
{invariants}  - recovers: {{within: {recovery_s}s}}
{reaches}",
            name = quote(&plan.scenario.name),
            description = self.description(recovery_s, &omitted, allows_writes),
            system = self.system(plan, system),
            // Other seeds and platforms may be slower.
            warm_up_s = CHECK_S + (self.warm_up * 3 / 2).as_secs(),
            final_phase = if_writes(&workload.final_phase),
            invariants = if_writes(&workload.invariants),
            reaches = reach_invariants(required::groups(plan, self)),
        )
    }

    fn description(&self, recovery_s: u64, omitted: &[String], allows_writes: bool) -> String {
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
        if !omitted.is_empty() {
            lines.push(format!("To limit the run time, no fault targets {}.", omitted.join(", ")));
        }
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

    /// Returns the phase of a fault and the phase that checks the recovery.
    fn phases(
        &self,
        plan: &ScenarioPlan,
        action: &StepAction,
        recovery_s: u64,
        writers: &[String],
    ) -> String {
        let StepAction::Fault(fault, targets) = action else { return String::new() };
        // The requests of the previous phase complete before the fault starts.
        let at_s = 1 + seconds(self.latency);
        let timed = |fault_s: u64| format!("for: {}s", at_s + fault_s + recovery_s);
        let list = |names: &[Located<String>]| {
            Vec::from_iter(names.iter().map(|one| quote(one))).join(", ")
        };
        let (names, is_kill) = (targets.names(), *fault == ProcessAction::Kill.into());
        let target = &names[0].value;
        let (name, length, step) = match (fault, &plan.cluster) {
            (_, PlannedSystem::Compose(_)) if is_kill => {
                let step = format!("kill: {}, for: {KILL_S}s", quote(target));
                (format!("kill {target}"), timed(KILL_S), step)
            }
            // The kubelet restarts the container.
            _ if is_kill => {
                (format!("kill {target}"), timed(0), format!("kill: {}", quote(target)))
            }
            (Fault::Link(_), _) => {
                let ends = format!("between: {}, and: [{}]", quote(target), list(&names[1..]));
                let step = format!("partition: {{{ends}}}, for: {PARTITION_S}s");
                (format!("partition {target}"), timed(PARTITION_S), step)
            }
            (_, PlannedSystem::Compose(system)) => {
                let services = system.services.iter();
                let services = services.filter(|one| names.iter().any(|it| it.value == one.name));
                let stop_grace = services.map(|one| one.stop_grace).max().unwrap_or_default();
                let step = format!("recreate: [{}]", list(&names));
                ("redeploy".to_owned(), timed(seconds(stop_grace)), step)
            }
            (_, PlannedSystem::Kubernetes(..)) => {
                let (name, workload) = (format!("redeploy {target}"), quote(target));
                let length = format!(
                    "for: {}s\n    steps: [{{at: {at_s}s, recreate: {workload}}}]
  - phase: {}\n    wait: {{rollout: {workload}, within: 15m}}
  - phase: {}\n    for: {recovery_s}s\n",
                    at_s + 1,
                    quote(&format!("wait for {name}")),
                    quote(&format!("settle after {name}")),
                );
                return format!("  - phase: {}\n    {length}{}", quote(&name), recovery(&name));
            }
        };
        let recovery = recovery(&name);
        let name = quote(&name);
        let step = format!("{{at: {at_s}s, {step}}}");
        let steps = if is_kill && !writers.is_empty() {
            with_burst(&step, at_s, writers)
        } else {
            format!(" [{step}]")
        };
        format!("  - phase: {name}\n    {length}\n    steps:{steps}\n{recovery}")
    }
}

/// Returns a list of steps in which the writers send without a pause until `step`. A write is then
/// in progress, or has just been acknowledged, when the fault starts.
fn with_burst(step: &str, at_s: u64, writers: &[String]) -> String {
    let load = |load: &str| {
        Vec::from_iter(writers.iter().map(|name| format!("{name}: {load}"))).join(", ")
    };
    format!(
        "
      - {{at: {}ms, load: {{{}}}}} # so that the fault interrupts a write
      - {step}
      - {{at: {at_s}s, load: {{{}}}}}",
        at_s * 1000 - BURST_MS,
        load("1ms"),
        load("on"),
    )
}

/// Returns the invariants that require the workload to reach one service of each group.
fn reach_invariants(groups: Vec<BTreeSet<String>>) -> String {
    let entry = |key: &str, names: &BTreeSet<String>| {
        let names = Vec::from_iter(names.iter().map(|name| quote(name))).join(", ");
        format!("  - reaches: {{{key}: [{names}]}}\n")
    };
    let (single, clusters): (Vec<_>, Vec<_>) = groups.into_iter().partition(|one| one.len() == 1);
    let all = BTreeSet::from_iter(single.into_iter().flatten());
    let mut text = if all.is_empty() { String::new() } else { entry("all", &all) };
    text.extend(clusters.iter().map(|cluster| entry("any", cluster)));
    if !text.is_empty() {
        text.insert_str(
            0,
            "  # Add clients that reach these services, or remove those that need no test.\n",
        );
    }
    text
}

fn recovery(fault: &str) -> String {
    let name = quote(&format!("recovery after {fault}"));
    format!("  - {{phase: {name}, for: {CHECK_S}s, expect: {{success: 100%}}}}\n")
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
fn quote(text: &str) -> String {
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.ends_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || " -_.".contains(c))
        && !["true", "false", "null"].contains(&&*text.to_ascii_lowercase());
    if is_plain { text.to_owned() } else { serde_json::Value::from(text).to_string() }
}

/// Rounds up to whole seconds.
fn seconds(time: Duration) -> u64 {
    time.as_secs() + u64::from(time.subsec_nanos() > 0)
}
