//! Interpreter for the shell subset that probes, hooks and init containers use: `A && B || exit 1`,
//! `;`, `|`, `!`, quotes, `$VAR`, `$1`, `"$@"`, `NAME=VALUE COMMAND`, `until … do … done`, `if …
//! then … fi`, `>/dev/null` and `2>&1`. A standalone assignment lasts until the end of the script;
//! commands inherit the variable only if it is exported.

mod parse;
mod words;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use squall_host::command::CommandOutput;

use super::{ErrorDestination, OUTPUT_BYTES_MAX, ShellContext, report_unsupported};

pub(super) use self::parse::parse;
use self::words::ShellWord;

/// Minimum duration of a loop iteration, modelling process creation. Without it, a loop of
/// instantaneous commands would keep virtual time from advancing.
const ITERATION_TIME: Duration = Duration::from_millis(1);

#[derive(Clone, Debug)]
pub(super) struct ShellScript(Vec<(PipelineCondition, ShellPipeline)>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PipelineCondition {
    Always,
    And,
    Or,
}

#[derive(Clone, Debug, Default)]
struct ShellPipeline {
    negated: bool,
    commands: Vec<CommandNode>,
}

#[derive(Clone, Debug)]
struct CommandNode {
    kind: CommandNodeKind,
    outputs: OutputDestinations,
}

#[derive(Clone, Debug)]
enum CommandNodeKind {
    Simple(SimpleCommand),
    Loop { until: bool, condition: ShellScript, body: ShellScript },
    If { branches: Vec<(ShellScript, ShellScript)>, otherwise: Option<ShellScript> },
}

#[derive(Clone, Debug)]
pub(super) struct SimpleCommand {
    /// `NAME=VALUE` assignments. They apply only to this command or, if there is none, to the rest
    /// of the script. `export NAME` has no value.
    variables: Vec<(String, Option<ShellWord>)>,
    /// True if the assigned variables are exported to commands.
    exports: bool,
    words: Vec<ShellWord>,
}

pub(super) struct ShellVariables<'a> {
    /// The variables that commands inherit.
    pub(super) exported: Cow<'a, BTreeMap<String, String>>,
    own: Cow<'a, BTreeMap<String, String>>,
}

/// A command's redirections, which override those of the enclosing script.
#[derive(Clone, Copy, Debug, Default)]
struct OutputDestinations {
    silent: bool,
    errors: Option<ErrorDestination>,
}

/// A command's output, and whether the script must exit.
type Flow = (CommandOutput, bool);

impl ShellScript {
    pub(super) fn commands(&self) -> Vec<&SimpleCommand> {
        let mut all = Vec::new();
        for node in self.0.iter().flat_map(|(_, pipeline)| &pipeline.commands) {
            match &node.kind {
                CommandNodeKind::Simple(simple) if simple.words.is_empty() => {}
                CommandNodeKind::Simple(simple) => all.push(simple),
                CommandNodeKind::Loop { condition, body, .. } => {
                    all.extend([condition, body].into_iter().flat_map(Self::commands));
                }
                CommandNodeKind::If { branches, otherwise } => {
                    for (condition, body) in branches {
                        all.extend([condition, body].into_iter().flat_map(Self::commands));
                    }
                    all.extend(otherwise.iter().flat_map(Self::commands));
                }
            }
        }
        all
    }

    /// Returns true if the script contains `set -e`, which the emulator applies to the whole
    /// script.
    pub(super) fn ends_on_failure(&self) -> bool {
        let sets = |simple: &SimpleCommand| {
            let mut words = simple.with_placeholders().into_iter();
            let is_set = words.next().is_some_and(|name| name == "set");
            is_set
                && words
                    .any(|flag| flag == "errexit" || (flag.starts_with('-') && flag.contains('e')))
        };
        self.commands().into_iter().any(sets)
    }

    pub(super) fn variables<'a>(&self, env: &'a BTreeMap<String, String>) -> ShellVariables<'a> {
        let mut variables = ShellVariables::from_env(env);
        let set = self.0.iter().filter_map(|(_, pipeline)| pipeline.as_assignment());
        set.for_each(|simple| variables.set(simple));
        variables
    }

    pub(super) async fn run(&self, machine: ShellContext<'_>, input: &str) -> CommandOutput {
        self.flow(machine, input).await.0
    }

    async fn flow(&self, mut machine: ShellContext<'_>, input: &str) -> Flow {
        let mut last = CommandOutput::default();
        let mut variables = machine.variables.nested_scope();
        for (at, (link, pipeline)) in self.0.iter().enumerate() {
            let runs = match link {
                PipelineCondition::Always => true,
                PipelineCondition::And => last.status == 0,
                PipelineCondition::Or => last.status != 0,
            };
            if !runs {
                continue;
            }
            if let Some(simple) = pipeline.as_assignment() {
                variables.set(simple);
                last.status = 0;
                continue;
            }
            machine.pipefail |= pipeline.sets_pipefail();
            if at > 0 {
                machine.last_status = last.status;
            }
            let inside = ShellContext { variables: &variables, ..machine };
            let (mut outcome, exits) = pipeline.run(inside, input).await;
            if machine.prints {
                machine.print(&std::mem::take(&mut outcome.stdout));
            }
            last.status = outcome.status;
            append(&mut last.stdout, &outcome.stdout);
            // `set -e`: a failure exits the script unless `&&`, `||` or `!` tests it.
            let asked = self.0.get(at + 1).is_some_and(|(l, _)| *l != PipelineCondition::Always);
            let fails = machine.ends_on_failure && last.status != 0;
            if exits || (fails && !asked && !pipeline.negated) {
                return (last, true);
            }
        }
        (last, false)
    }
}

impl<'a> ShellVariables<'a> {
    pub(super) fn from_env(env: &'a BTreeMap<String, String>) -> Self {
        Self { exported: Cow::Borrowed(env), own: Cow::default() }
    }

    /// Returns a copy-on-write scope for a nested part of the script.
    fn nested_scope(&self) -> ShellVariables<'_> {
        ShellVariables { exported: Cow::Borrowed(&self.exported), own: Cow::Borrowed(&self.own) }
    }

    fn get(&self, name: &str) -> Option<&String> {
        self.exported.get(name).or_else(|| self.own.get(name))
    }

    fn set(&mut self, simple: &SimpleCommand) {
        for (name, value) in &simple.variables {
            let value = match value {
                Some(value) => Some(value.expand(self)),
                None => self.get(name).cloned(),
            };
            let variables = if simple.exports || self.exported.contains_key(name) {
                &mut self.exported
            } else {
                &mut self.own
            };
            if let Some(value) = value {
                variables.to_mut().insert(name.clone(), value);
            }
        }
    }
}

fn append(output: &mut String, more: &str) {
    if output.len() + more.len() <= OUTPUT_BYTES_MAX {
        output.push_str(more);
    }
}

impl ShellPipeline {
    /// Returns the pipeline's only command if it consists solely of variable assignments.
    fn as_assignment(&self) -> Option<&SimpleCommand> {
        match &self.commands[..] {
            [CommandNode { kind: CommandNodeKind::Simple(simple), .. }]
                if simple.words.is_empty() =>
            {
                Some(simple)
            }
            _ => None,
        }
    }

    fn sets_pipefail(&self) -> bool {
        let [CommandNode { kind: CommandNodeKind::Simple(simple), .. }] = &self.commands[..] else {
            return false;
        };
        let words = simple.with_placeholders();
        words.first().is_some_and(|name| name == "set") && words.iter().any(|it| it == "pipefail")
    }

    async fn run(&self, machine: ShellContext<'_>, input: &str) -> Flow {
        // Each command of a multi-command pipeline runs in a subshell.
        let alone = self.commands.len() == 1;
        let inside = ShellContext { prints: machine.prints && alone, ..machine };
        let mut outcome = CommandOutput::with_stdout(0, input.to_owned());
        let mut exits = false;
        for node in &self.commands {
            let earlier_status = outcome.status;
            (outcome, exits) = Box::pin(node.run(inside, &outcome.stdout)).await;
            if machine.pipefail && outcome.status == 0 {
                outcome.status = earlier_status;
            }
        }
        exits &= alone;
        if self.negated && !exits {
            outcome.status = i32::from(outcome.status == 0);
        }
        (outcome, exits)
    }
}

impl CommandNode {
    async fn run(&self, machine: ShellContext<'_>, input: &str) -> Flow {
        let OutputDestinations { silent, errors } = self.outputs;
        let machine = ShellContext {
            prints: machine.prints && !silent,
            errors: errors.unwrap_or(machine.errors),
            ..machine
        };
        let (mut outcome, exits) = match &self.kind {
            CommandNodeKind::Simple(simple) => simple.run(machine, input).await,
            CommandNodeKind::Loop { until, condition, body } => {
                run_loop(machine, input, *until, condition, body).await
            }
            CommandNodeKind::If { branches, otherwise } => {
                run_conditional(machine, input, branches, otherwise.as_ref()).await
            }
        };
        if silent {
            outcome.stdout.clear();
        }
        (outcome, exits)
    }
}

impl SimpleCommand {
    /// Returns the command's words with each variable replaced by the placeholder `1`.
    pub(super) fn with_placeholders(&self) -> Vec<String> {
        self.words.iter().map(ShellWord::with_placeholders).collect()
    }

    /// Returns the command's expanded words, and the variables including its own assignments.
    pub(super) fn expand<'v>(
        &self,
        variables: &'v ShellVariables<'_>,
    ) -> (Vec<String>, ShellVariables<'v>) {
        let words = self.words.iter().map(|word| word.expand(variables));
        let mut own = variables.nested_scope();
        own.set(self);
        (words.collect(), own)
    }

    async fn run(&self, machine: ShellContext<'_>, input: &str) -> Flow {
        let (words, variables) = self.expand(machine.variables);
        let ends = |word: &String| matches!(word.as_str(), "exit" | "exec");
        let exits = words.first().is_some_and(ends);
        let outcome = match machine.installed.parse(&words) {
            Ok(command) => {
                let inside = ShellContext { variables: &variables, ..machine };
                inside.run(&command, input).await
            }
            Err(reason) => report_unsupported(machine.host, &reason),
        };
        (outcome, exits)
    }
}

async fn run_loop(
    mut machine: ShellContext<'_>,
    input: &str,
    until: bool,
    condition: &ShellScript,
    body: &ShellScript,
) -> Flow {
    let mut last = CommandOutput::default();
    loop {
        let (asked, exits) = condition.flow(machine.without_errexit(), input).await;
        append(&mut last.stdout, &asked.stdout);
        if exits {
            last.status = asked.status;
            return (last, true);
        }
        machine.last_status = asked.status;
        if (asked.status == 0) == until {
            return (last, false);
        }
        let (done, exits) = body.flow(machine, input).await;
        append(&mut last.stdout, &done.stdout);
        last.status = done.status;
        if exits {
            return (last, true);
        }
        tokio::time::sleep(ITERATION_TIME).await;
    }
}

async fn run_conditional(
    mut machine: ShellContext<'_>,
    input: &str,
    branches: &[(ShellScript, ShellScript)],
    otherwise: Option<&ShellScript>,
) -> Flow {
    let mut output = String::new();
    let mut chosen = otherwise;
    for (condition, body) in branches {
        let (asked, exits) = condition.flow(machine.without_errexit(), input).await;
        append(&mut output, &asked.stdout);
        if exits {
            return (CommandOutput::with_stdout(asked.status, output), true);
        }
        machine.last_status = asked.status;
        if asked.status == 0 {
            chosen = Some(body);
            break;
        }
    }
    let (mut outcome, exits) = match chosen {
        Some(script) => script.flow(machine, input).await,
        None => (CommandOutput::default(), false),
    };
    outcome.stdout.insert_str(0, &output);
    (outcome, exits)
}
