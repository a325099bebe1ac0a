//! Names in a scenario, looked up in its system: services and containers in steps, hosts and ports
//! in addresses.

mod chaos;

use std::net::IpAddr;

use crate::THE_SYSTEM_STARTS;
use squall_check::Invariant;
use squall_host::pattern;
use squall_record::Breach;

use crate::file::{
    ExploreBudget, Links, Located, PhaseLength, Scenario, ScenarioClient, ScenarioRole, StepAction,
};
use crate::file::{KubectlCommand, KubectlVerb};
use crate::plan::{SystemOutline, WorkloadClient};
use squall_yaml::{FileProblems, suggestion};

/// Complains about every name that means nothing.
pub(super) fn check(
    scenario: &Scenario,
    workloads: &[WorkloadClient],
    outline: &SystemOutline,
    knows: &dyn Fn(&[String]) -> Result<(), String>,
    problems: &mut FileProblems,
) {
    let names = scenario.clients.iter().map(|client| &client.name);
    let names = names.chain(workloads.iter().map(|workload| &workload.name));
    let mut clients: Vec<String> = Vec::new();
    for name in names {
        let whose = if outline.unit(&name.value).is_some() {
            Some(format!("a {}", outline.words.unit))
        } else if clients.contains(&name.value) {
            Some("another client".to_owned())
        } else {
            None
        };
        if let Some(whose) = whose {
            let message = format!("the client `{}` has the name of {whose}", name.value);
            problems.complain(name.line, message, "give it another name");
        }
        clients.push(name.value.clone());
    }
    for client in &scenario.clients {
        address(client, outline, problems);
    }
    judgements(scenario, problems);
    for role in &scenario.roles {
        if outline.is_target(&role.name.value) || clients.contains(&role.name.value) {
            let message = format!("the role `{}` has a name that is taken", role.name.value);
            problems.complain(role.name.line, message, "give it another name");
        }
    }
    let mut lookup = TargetLookup {
        outline,
        home: scenario.system.manifests.namespace(),
        roles: &scenario.roles,
        clients: &clients,
        knows,
        problems,
    };
    for normal in &scenario.links {
        lookup.links(&normal.links);
    }
    for pattern in scenario.roles.iter().flat_map(|role| &role.of) {
        lookup.pattern(pattern);
    }
    for phase in &scenario.phases {
        if let PhaseLength::Rollout { of, .. } = &phase.length {
            lookup.rollout(of);
        }
        for step in &phase.steps {
            lookup.act(&step.act);
        }
        if let Some(budget) = &phase.explore {
            lookup.budget(budget);
        }
    }
}

struct TargetLookup<'a> {
    outline: &'a SystemOutline,
    home: &'a str,
    roles: &'a [ScenarioRole],
    clients: &'a [String],
    knows: &'a dyn Fn(&[String]) -> Result<(), String>,
    problems: &'a mut FileProblems,
}

impl TargetLookup<'_> {
    fn act(&mut self, act: &StepAction) {
        match act {
            StepAction::Process(_, names) => names.iter().for_each(|name| self.target(name)),
            StepAction::Power(names, _) => names.iter().for_each(|name| self.powered(name)),
            StepAction::Machine(names, _) => names.iter().for_each(|name| self.end(name)),
            StepAction::Scale(name, _) => self.unit(name),
            StepAction::Link(links, _) | StepAction::Reset(links) => self.links(links),
            StepAction::Chaos(applied) => {
                for document in applied.documents.iter().flatten() {
                    let mut problems = FileProblems::new(document.file.clone());
                    let mut lookup = TargetLookup { problems: &mut problems, ..*self };
                    lookup.body(&document.body);
                    self.problems.take(problems.finish(Some(())));
                }
            }
            StepAction::Kubectl(commands) => {
                commands.iter().for_each(|command| self.kubectl(command))
            }
            StepAction::Exec(exec) => {
                self.target(&exec.of);
                if !self.runs_image(&exec.of.value)
                    && let Err(reason) = (self.knows)(&exec.command)
                {
                    let message = format!("the command `{}` is not understood", exec.shown());
                    self.problems.complain(exec.of.line, message, reason);
                }
            }
            StepAction::Heal(_) | StepAction::Load(_) => {}
        }
    }

    fn budget(&mut self, budget: &ExploreBudget) {
        for pattern in &budget.services {
            if !self.is_role(pattern) {
                self.pattern(pattern);
            }
        }
        for (pattern, count) in &budget.alive.0 {
            let units = self.outline.units.iter();
            let there = units.filter(|unit| pattern::text(&pattern.value, &unit.name));
            let there: usize = there.map(|unit| unit.pods.len()).sum();
            if there == 0 {
                self.unknown(pattern);
            } else if (*count as usize) > there {
                let message = format!("{count} cannot stay alive of {there}: `{}`", pattern.value);
                self.problems.complain(pattern.line, message, "ask for fewer");
            }
        }
    }

    /// Names of services or workloads, with `*`.
    fn pattern(&mut self, pattern: &Located<String>) {
        let mut units = self.outline.units.iter();
        if !units.any(|unit| pattern::text(&pattern.value, &unit.name)) {
            self.unknown(pattern);
        }
    }

    fn links(&mut self, links: &Links) {
        for name in links.from.iter().chain(&links.towards).flatten() {
            self.end(name);
        }
    }

    fn end(&mut self, name: &Located<String>) {
        if !self.clients.contains(&name.value) {
            self.target(name);
        }
    }

    fn target(&mut self, name: &Located<String>) {
        if !self.is_role(name) && !self.outline.is_target(&name.value) {
            self.unknown(name);
        }
    }

    fn is_role(&self, name: &Located<String>) -> bool {
        self.roles.iter().any(|role| role.name.value == name.value)
    }

    /// Whether commands in this container are those of its image, which nobody knows before they run.
    fn runs_image(&self, name: &str) -> bool {
        let role = self.roles.iter().find(|role| role.name.value == name);
        let patterns: Vec<&String> =
            role.iter().flat_map(|role| &role.of).map(|of| &of.value).collect();
        self.outline.units.iter().filter(|unit| unit.runs_images).any(|unit| {
            let has_role = patterns.iter().any(|pattern| pattern::text(pattern, &unit.name));
            has_role || unit.name == name || unit.pods.iter().any(|pod| pod == name)
        })
    }

    /// Whatever has a power supply: in Kubernetes the nodes, and not the pods on them.
    fn powered(&mut self, name: &Located<String>) {
        let nodes = &self.outline.nodes;
        if nodes.is_empty() || nodes.contains(&name.value) {
            return self.target(name);
        }
        let message = format!("`{}` has no power of its own: it is not a node", name.value);
        let help = format!("name the node that fails: {}", nodes.join(", "));
        self.problems.complain(name.line, message, help);
    }

    fn kubectl(&mut self, command: &Located<KubectlCommand>) {
        if self.outline.nodes.is_empty() {
            let message = format!("`kubectl {}` in a system of Compose", command.value);
            let help = "its words are kill, stop, start, restart, pause, unpause, scale";
            return self.problems.complain(command.line, message, help);
        }
        let named = Located { line: command.line, value: command.target.clone() };
        match &command.verb {
            KubectlVerb::DeletePod => self.target(&named),
            KubectlVerb::RolloutRestart | KubectlVerb::SetImage(_) => self.unit(&named),
            KubectlVerb::Drain | KubectlVerb::Cordon | KubectlVerb::Uncordon => {
                let nodes = &self.outline.nodes;
                if !nodes.contains(&named.value) {
                    let message = format!("no node `{}` in the cluster", named.value);
                    let help = format!("nodes: {}", nodes.join(", "));
                    self.problems.complain(command.line, message, help);
                }
            }
        }
    }

    fn rollout(&mut self, of: &Located<String>) {
        if self.outline.nodes.is_empty() {
            let message = "`wait: {rollout: …}` in a system of Compose";
            self.problems.complain(of.line, message, "write `for: 20s`");
        } else {
            self.unit(of);
        }
    }

    fn unit(&mut self, name: &Located<String>) {
        if self.outline.unit(&name.value).is_none() {
            self.unknown(name);
        }
    }

    fn unknown(&mut self, name: &Located<String>) {
        let known = self.outline.unit_names();
        let unit = self.outline.words.unit;
        let message = format!("no {unit} `{}` in the system", name.value);
        let mut help = format!("{unit}s: {}", known.join(", "));
        if self.clients.contains(&name.value) {
            help = format!("it is a client; {help}");
        } else if let Some(near) = squall_yaml::nearest(&name.value, &known) {
            help = format!("did you mean `{near}`? {help}");
        }
        self.problems.complain(name.line, message, help);
    }
}

/// Whether what is said to fail is judged at all.
fn judgements(scenario: &Scenario, problems: &mut FileProblems) {
    let names = scenario.invariants.iter().map(Invariant::name);
    let invariants =
        names.chain([THE_SYSTEM_STARTS]).map(|name| Breach { what: name.to_owned(), phase: None });
    let expectations = scenario.phases.iter().flat_map(|phase| {
        let rollout = match &phase.length {
            PhaseLength::Rollout { of, .. } => Some(PhaseLength::rollout_of(&of.value)),
            PhaseLength::For(_) | PhaseLength::Requests(_) => None,
        };
        let expected = phase.expect.iter().map(|one| one.of.name());
        rollout
            .into_iter()
            .chain(expected)
            .map(|what| Breach { what, phase: Some(phase.name.value.clone()) })
    });
    let known = invariants.chain(expectations);
    let known: Vec<String> = known.map(|breach| breach.to_string()).collect();
    let by_chance = scenario.may_fail.iter().flat_map(|failure| &failure.judgements.0);
    for name in scenario.fails.iter().chain(by_chance) {
        if !known.contains(&name.value) {
            let message = format!("nothing that is judged is called `{}`", name.value);
            problems.complain(name.line, message, suggestion(&name.value, &known));
        }
    }
}

/// Whether a client's address leads anywhere.
fn address(client: &ScenarioClient, outline: &SystemOutline, problems: &mut FileProblems) {
    let url = &client.url.value;
    let ip: Option<IpAddr> = url.host.parse().ok();
    let is_outside = url.host == "localhost" || ip.is_some_and(|ip| ip.is_loopback());
    if is_outside {
        let ports = &outline.ports;
        if !ports.contains(&url.port) {
            let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
            problems.complain(
                client.url.line,
                format!("no {} publishes the port {}", outline.words.unit, url.port),
                match ports.as_slice() {
                    [] => outline.words.publish.to_owned(),
                    some => format!("published: {}", some.join(", ")),
                },
            );
        }
        return;
    }
    let names: Vec<&str> = outline.names.iter().map(String::as_str).collect();
    if ip.is_none() && !names.contains(&url.host.as_str()) {
        problems.complain(
            client.url.line,
            format!("the name `{}` resolves to nothing", url.host),
            suggestion(&url.host, &names),
        );
    }
}
