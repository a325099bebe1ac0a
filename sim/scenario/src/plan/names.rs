//! Resolves the names in a scenario against its system: step targets, and hosts and ports in URLs.

mod chaos;
mod failpoint;

use std::collections::BTreeSet;
use std::net::IpAddr;

use squall_check::verdict::{CHECKS, CheckEffect, response_check_name};
use squall_container::limits::REPLICAS_MAX;
use squall_host::{Diagnostics, pattern};
use squall_record::property::TEST_PREFIX;
use squall_record::{FailedCheck, Signature};

use crate::file::explore::ExploreFault;
use crate::file::{
    ExecStep, ExpectedQuantity, Fault, KubectlCommand, KubectlVerb, PropertyCondition,
};
use crate::file::{
    ExploreBudget, GeneratedWorkload, HttpUrl, Links, Located, PhaseLength, Scenario,
    ScenarioClient, ScenarioPhase, ScenarioRole, ScenarioStep, StepAction, requested_step,
};
use crate::plan::{SystemOutline, WorkloadClient};
use crate::secrets::Secrets;
use squall_yaml::{FileProblems, suggestion};

/// Reports every name that does not resolve.
pub(super) fn check(
    scenario: &Scenario,
    workloads: &[WorkloadClient],
    outline: &SystemOutline,
    check_command: &dyn Fn(&[String]) -> Result<(), String>,
    secrets: &Secrets,
    problems: &mut FileProblems,
) {
    let clients = check_client_names(scenario, workloads, outline, problems);
    for request in scenario.clients.iter().flat_map(ScenarioClient::requests) {
        check_url(&request.url, outline, problems);
    }
    check_failure_names(scenario, secrets, problems);
    check_masked_names(scenario, secrets, problems);
    for role in &scenario.roles {
        if outline.is_target(&role.name.value) || clients.contains(&role.name.value) {
            let message =
                format!("the role `{}` has the same name as a target or client", role.name.value);
            problems.add_with_help(role.name.line, message, "give it another name");
        }
    }

    let mut lookup = TargetLookup {
        outline,
        namespace: scenario.system.manifests.namespace(),
        roles: &scenario.roles,
        clients: &clients,
        check_command,
        problems,
    };

    for baseline in &scenario.links {
        lookup.links(&baseline.links);
    }
    for pattern in scenario.roles.iter().flat_map(|role| &role.among) {
        lookup.pattern(pattern);
    }
    if let Some(workload) = &scenario.generated_workload {
        lookup.workload(workload);
    }

    for setup in &scenario.system.setup {
        lookup.command(&setup.service, &setup.command);
    }
    if let Some(exec) = scenario.default_workload() {
        lookup.command(&exec.target, &exec.command);
    }
    for command in &scenario.commands {
        lookup.command(&command.service, &command.command);
    }
    for property in &scenario.properties {
        match &property.condition {
            PropertyCondition::Command { exec, .. } => lookup.command(&exec.target, &exec.command),
            PropertyCondition::Log { services, .. } => {
                let patterns = services.iter().filter(|name| !outline.has_name(name));
                patterns.for_each(|pattern| lookup.pattern(pattern));
            }
        }
    }

    let exits = scenario.exits.iter().map(|(name, _)| name);
    exits.filter(|name| !outline.has_name(name)).for_each(|pattern| lookup.pattern(pattern));
    let stopped = scenario.negative_control.iter().flatten();
    stopped.filter(|name| outline.unit(name).is_none()).for_each(|name| lookup.unknown(name));
    for phase in &scenario.phases {
        lookup.phase(phase);
    }
}

/// Reports each client whose name is already in use. Returns the names of all clients.
fn check_client_names(
    scenario: &Scenario,
    workloads: &[WorkloadClient],
    outline: &SystemOutline,
    problems: &mut FileProblems,
) -> Vec<String> {
    let names = scenario.clients.iter().map(|client| &client.name);
    let names = names.chain(workloads.iter().map(|workload| &workload.name));
    let library_host = scenario.generated_workload.as_ref().and_then(|it| it.library_host());
    let mut clients: Vec<String> = Vec::new();
    for name in names.chain(library_host) {
        let owner = match outline.unit(name) {
            Some(_) => Some(format!("a {}", outline.terms.unit)),
            None => clients.contains(&name.value).then(|| "another client".to_owned()),
        };
        if let Some(owner) = owner {
            let message = format!("the client `{}` has the same name as {owner}", name.value);
            problems.add_with_help(name.line, message, "give it another name");
        }
        clients.push(name.value.clone());
    }
    clients
}

impl SystemOutline {
    /// Resolves the names in the result of [`Scenario::read_step`].
    pub fn check_steps(
        &self,
        steps: &[ScenarioStep],
        scenario: &Scenario,
        clients: &[String],
    ) -> Result<(), Diagnostics> {
        let mut problems = FileProblems::new(requested_step::FILE);
        let mut lookup = TargetLookup {
            outline: self,
            namespace: scenario.system.manifests.namespace(),
            roles: &scenario.roles,
            clients,
            check_command: &|_| Ok(()), // these steps have no commands
            problems: &mut problems,
        };
        steps.iter().for_each(|step| lookup.step(step));
        problems.finish(Some(()))
    }
}

struct TargetLookup<'a> {
    outline: &'a SystemOutline,
    namespace: &'a str,
    roles: &'a [ScenarioRole],
    clients: &'a [String],
    check_command: &'a dyn Fn(&[String]) -> Result<(), String>,
    problems: &'a mut FileProblems,
}

impl TargetLookup<'_> {
    fn phase(&mut self, phase: &ScenarioPhase) {
        if let Some(exec) = phase.length.workload() {
            self.command(&exec.target, &exec.command);
        }
        if let PhaseLength::Rollout { target: Some(target), .. } = &phase.length {
            self.unit(target);
        }
        for expectation in &phase.expect {
            let ExpectedQuantity::ZeroDowntime(workloads) = &expectation.quantity else { continue };
            for name in workloads {
                self.replicated_workload(name);
            }
        }
        for name in &phase.skip_healthchecks {
            self.unit(name);
        }
        for step in &phase.steps {
            self.step(step);
        }
        if let Some(budget) = &phase.explore {
            self.budget(budget);
        }
    }

    fn action(&mut self, action: &StepAction) {
        match action {
            StepAction::Fault(fault, targets) => {
                targets.names().iter().for_each(|name| self.fault_target(fault, name));
            }
            StepAction::Chaos(applied) => {
                for document in applied.documents.iter().flatten() {
                    let mut problems = FileProblems::new(document.file.clone());
                    let mut lookup = TargetLookup { problems: &mut problems, ..*self };
                    lookup.body(&document.body);
                    self.problems.take(problems.finish(Some(())));
                }
            }
            StepAction::Exec(exec) => {
                self.command(&exec.target, &exec.command);
                exec.affects.iter().for_each(|name| self.target(name));
                if !exec.undo.is_empty() {
                    self.command(&exec.target, &exec.undo);
                }
            }
            StepAction::Heal(_) | StepAction::Load(_) => {}
        }
    }

    fn fault_target(&mut self, fault: &Fault, name: &Located<String>) {
        match fault {
            Fault::Process(_) | Fault::Stall(_) | Fault::Pod(_) | Fault::Command(_) => {
                self.target(name)
            }
            Fault::PowerOff | Fault::PowerOn => self.node(name),
            Fault::Link(_) | Fault::Reset => self.link_end(name),
            Fault::Host(_) => self.end(name),
            Fault::Deploy(_) => self.unit(name),
            Fault::Kubectl(verb) => self.kubectl(verb, name),
            Fault::Scale(replicas) => {
                self.unit(name);
                if *replicas > REPLICAS_MAX {
                    let message =
                        format!("scale: {replicas} replicas exceed the limit of {REPLICAS_MAX}");
                    self.problems.add(name.line, message);
                }
            }
            Fault::Damage(damage) => {
                self.target(name);
                self.guest(name, &format!("`{}`", damage.name()));
            }
        }
    }

    fn command(&mut self, target: &Located<String>, command: &[String]) {
        self.target(target);
        if self.is_known(target)
            && !self.runs_guest(&target.value)
            && let Err(reason) = (self.check_command)(command)
        {
            let message = format!(
                "the command `{command}` is not supported in an emulated container",
                command = command.join(" ")
            );
            let help = format!("{reason}; {}", use_real_help(target));
            self.problems.add_with_help(target.line, message, help);
        }
    }

    fn workload(&mut self, workload: &GeneratedWorkload) {
        let GeneratedWorkload { service, nodes, client, .. } = workload;
        nodes.iter().for_each(|pattern| self.pattern(pattern));
        match self.outline.unit(service) {
            _ if workload.library_client.is_some() => {}
            Some(_) => self.command(service, client),
            None => self.unknown(service),
        }
    }

    fn budget(&mut self, budget: &ExploreBudget) {
        for fault in &budget.faults {
            if let ExploreFault::Command(command) = fault {
                command.r#in.iter().for_each(|name| self.target(name));
            }
        }
        for pattern in &budget.services {
            let is_container = self.outline.units.iter().any(|it| it.pods.contains(pattern));
            if !self.is_role(pattern) && !is_container {
                self.pattern(pattern);
            }
        }
        for (pattern, count) in &budget.min_healthy.0 {
            let units = self.outline.units.iter();
            let matching = units.filter(|unit| pattern::text(&pattern.value, &unit.name));
            let matching: usize = matching.map(|unit| unit.pods.len()).sum();
            if matching == 0 {
                self.unknown(pattern);
            } else if (*count as usize) > matching {
                let message = format!(
                    "`min_healthy` is {count}, but only {matching} containers \
                    match `{}`",
                    pattern.value
                );
                self.problems.add_with_help(pattern.line, message, "lower `min_healthy`");
            }
        }
    }

    /// Checks that a pattern with `*` matches at least one service or workload.
    fn pattern(&mut self, pattern: &Located<String>) {
        let mut units = self.outline.units.iter();
        if !units.any(|unit| pattern::text(&pattern.value, &unit.name)) {
            self.unknown(pattern);
        }
    }

    fn links(&mut self, links: &Links) {
        for name in links.from.iter().chain(&links.to).flatten() {
            self.link_end(name);
        }
    }

    fn link_end(&mut self, name: &Located<String>) {
        if self.outline.api_server != Some(name.value.as_str()) {
            self.end(name);
        }
    }

    fn end(&mut self, name: &Located<String>) {
        if !self.clients.contains(&name.value) {
            self.target(name);
        }
    }

    fn target(&mut self, name: &Located<String>) {
        if !self.is_known(name) {
            self.unknown(name);
        }
    }

    fn is_known(&self, name: &Located<String>) -> bool {
        self.is_role(name) || self.outline.is_target(name)
    }

    fn is_role(&self, name: &Located<String>) -> bool {
        self.roles.iter().any(|role| role.name.value == name.value)
    }

    /// Returns true if commands in this container are real programs, and so cannot be validated
    /// before the run.
    fn runs_guest(&self, name: &str) -> bool {
        let role = self.roles.iter().find(|role| role.name.value == name);
        let patterns: Vec<&String> =
            role.iter().flat_map(|role| &role.among).map(|name| &name.value).collect();
        self.outline.units.iter().filter(|unit| self.outline.runs_guest(unit)).any(|unit| {
            let has_role = patterns.iter().any(|pattern| pattern::text(pattern, &unit.name));
            has_role || unit.name == name || unit.pods.iter().any(|pod| pod == name)
        })
    }

    /// Checks the target of a step on nodes. In Kubernetes, the help also lists the nodes.
    fn node(&mut self, name: &Located<String>) {
        let nodes = &self.outline.nodes;
        if nodes.is_empty() || self.is_known(name) {
            return self.target(name);
        }
        let mut known = self.outline.unit_names();
        known.extend(nodes.iter().map(String::as_str));
        let message = format!("`{}` is not a node, workload, pod or role", name.value);
        self.problems.add_with_help(name.line, message, suggestion(&name.value, &known));
    }

    fn kubectl(&mut self, verb: &KubectlVerb, name: &Located<String>) {
        let nodes = &self.outline.nodes;
        if nodes.is_empty() {
            let command = KubectlCommand { verb: verb.clone(), target: name.value.clone() };
            let message = format!("`kubectl {command}` is not available in a Compose system");
            let help = "use one of kill, stop, start, restart, pause, unpause, scale";
            self.problems.add_with_help(name.line, message, help);
        } else if *verb == KubectlVerb::RolloutRestart {
            self.unit(name);
        } else if verb.targets_nodes() {
            self.node(name);
        } else {
            self.target(name);
        }
    }

    /// Checks a name in `zero_downtime`.
    fn replicated_workload(&mut self, target: &Located<String>) {
        if self.outline.nodes.is_empty() {
            let message = "`zero_downtime` is not available in a Compose system";
            self.problems.add_with_help(target.line, message, "write `success: 100%`");
        } else {
            self.unit(target);
        }
    }

    fn unit(&mut self, name: &Located<String>) {
        if self.outline.unit(&name.value).is_none() {
            self.unknown(name);
        }
    }

    fn unknown(&mut self, name: &Located<String>) {
        let known = self.outline.unit_names();
        let unit = self.outline.terms.unit;
        let message =
            format!("no {unit} `{name}` exists in the system under test", name = name.value);
        let mut help = format!("{unit}s: {}", known.join(", "));
        if self.clients.contains(&name.value) {
            help = format!("it is a client; {help}");
        } else if name.contains(',') {
            help = format!("write a list in brackets: `[{}]`; {help}", name.value);
        } else if let Some(near) = squall_yaml::nearest(&name.value, &known) {
            help = format!("did you mean `{near}`? {help}");
        }
        self.problems.add_with_help(name.line, message, help);
    }
}

fn use_real_help(name: &str) -> String {
    format!(
        "`{name}` is not a real container in this run: set `use: {{{name}: image}}` under `system`"
    )
}

/// Checks that every name in `expected.failures` and `allow_failure.checks` is a check of this
/// scenario.
fn check_failure_names(scenario: &Scenario, secrets: &Secrets, problems: &mut FileProblems) {
    if scenario.provides_sdk() {
        return; // the names of assertions are known only at run time
    }

    let names = scenario.invariants.iter().map(|invariant| -> &str { invariant.name() });
    let builtin = CHECKS.iter().filter(|row| matches!(row.effect, CheckEffect::Fails { .. }));
    let names = names.chain(builtin.map(|row| row.name));
    let names = names.chain(scenario.properties.iter().map(|property| property.name.as_str()));
    let commands = scenario.exec_commands().filter_map(ExecStep::property_name);
    // A record has the masked name, unless the scenario lists the original.
    let commands = commands.flat_map(|name| [secrets.masked(&name), name]);
    let steps = scenario.clients.iter().flat_map(|client| {
        client.requests().map(|it| response_check_name(&client.name, &it.name()))
    });
    let commands = commands.chain(steps.flat_map(|name| [secrets.masked(&name), name]));
    let invariants =
        names.map(str::to_owned).chain(commands).map(|what| FailedCheck { what, phase: None });

    let expectations = scenario.phases.iter().flat_map(|phase| {
        let rollout = match &phase.length {
            PhaseLength::Rollout { target, .. } => {
                Some(PhaseLength::rollout_check_name(target.as_ref()))
            }
            _ => None,
        };
        let expected = phase.expect.iter().map(|one| one.quantity.name());
        rollout
            .into_iter()
            .chain(expected)
            .map(|what| FailedCheck { what, phase: Some(phase.name.value.clone()) })
    });

    let known = invariants.chain(expectations);
    let known: Vec<String> = known.map(|check| check.to_string()).collect();
    // The names of tests are known only at run time.
    for name in listed_failures(scenario).filter(|name| !name.value.starts_with(TEST_PREFIX)) {
        if !known.iter().any(|check| Signature::parse(&name.value).is_of(check)) {
            let message = format!("no invariant or expectation is named `{}`", name.value);
            problems.add_with_help(name.line, message, suggestion(&name.value, &known));
        }
    }
}

/// Checks that no listed name is the masked name of different commands, because it would accept the
/// failure of any of them.
fn check_masked_names(scenario: &Scenario, secrets: &Secrets, problems: &mut FileProblems) {
    let commands =
        BTreeSet::from_iter(scenario.exec_commands().filter_map(ExecStep::property_name));
    for name in listed_failures(scenario) {
        let count = commands.iter().filter(|command| secrets.masked(command) == name.value).count();
        if count > 1 {
            let message = format!("`{}` matches {count} commands after masking", name.value);
            problems.add_with_help(name.line, message, "give each command a different `name:`");
        }
    }
}

/// Returns the names in `expected.failures` and `allow_failure.checks`.
fn listed_failures(scenario: &Scenario) -> impl Iterator<Item = &Located<String>> {
    let allowed = scenario.allow_failure.iter().flat_map(|failure| &failure.checks.0);
    scenario.expected_failures.iter().chain(allowed)
}

/// Checks that a client's URL refers to a published port or a resolvable name.
fn check_url(url: &Located<HttpUrl>, outline: &SystemOutline, problems: &mut FileProblems) {
    if url.is_https && !cfg!(feature = "tls") {
        let help = "enable the `tls` feature of the `squall` crate";
        problems.add_with_help(url.line, "this build does not support `https://` URLs", help);
    }
    let ip: Option<IpAddr> = url.host.parse().ok();
    let is_outside = url.host == "localhost" || ip.is_some_and(|ip| ip.is_loopback());
    if is_outside {
        let ports = &outline.ports;
        if !ports.contains(&url.port) {
            let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
            problems.add_with_help(
                url.line,
                format!("no {} publishes the port {}", outline.terms.unit, url.port),
                match ports.as_slice() {
                    [] => outline.terms.publish.to_owned(),
                    some => format!("published: {}", some.join(", ")),
                },
            );
        }
        return;
    }
    if ip.is_none() && !outline.names.contains(&url.host) {
        let message = format!("the name `{}` does not resolve", url.host);
        problems.add_with_help(url.line, message, suggestion(&url.host, &outline.names));
    }
}
