//! `properties` and `default_properties`: named checks on logs, commands and crashes.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_record::PropertyKind;
use squall_yaml::{FileProblems, InvalidValue, MergedFields};

use super::values::{CommandLine, NonEmptyList, RawNames, all, non_default};
use super::{ExecStep, Located};
use crate::units::Time;

/// The time limit of a command that is evaluated once.
pub const PROPERTY_TIMEOUT: Duration = Duration::from_secs(600);

const DEFAULT_WITHIN: Duration = Duration::from_secs(60);
const DEFAULT_EVERY: Duration = Duration::from_secs(5);
const EVERY_MIN: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, PartialEq)]
pub struct ScenarioProperty {
    pub name: Located<String>,
    pub kind: PropertyKind,
    pub condition: PropertyCondition,
}

impl ScenarioProperty {
    /// Returns when the property's command runs, or `None` for a log pattern.
    pub fn schedule(&self) -> Option<PropertySchedule> {
        match self.condition {
            PropertyCondition::Command { schedule, .. } => Some(schedule),
            PropertyCondition::Log { .. } => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub enum PropertyCondition {
    /// A log line matches this regular expression. No `services` means all.
    Log { pattern: String, services: Vec<Located<String>> },
    /// A command exits with 0 and, if `stdout` is set, prints it.
    Command { exec: ExecStep, stdout: Option<String>, schedule: PropertySchedule },
}

/// When the command of a property runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PropertySchedule {
    /// During the phases, with this pause between executions.
    Every(Duration),
    /// After the phases, repeatedly until it succeeds or this time has passed.
    Within(Duration),
    /// After the phases, once.
    Once,
}

/// The built-in checks that can be turned off or on.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct DefaultProperties {
    /// No process dies of SIGSEGV, SIGABRT, SIGBUS, SIGILL, SIGFPE or SIGTRAP, unless a fault gave its
    /// container disk errors or damaged its files. Default: true.
    pub no_crash: bool,
    /// No process is killed for exceeding its memory limit. Default: true.
    pub no_oom_kill: bool,
    /// With a generated workload, every node serves a read and some node accepts a write within
    /// `recovery.within` after the quiet period, and an embedded store does not hang.
    /// Default: true.
    pub nodes_serve: bool,
    /// Every workload, driver and `exec` step exits with its required status. Default: true.
    pub commands_succeed: bool,
    /// Each request works during and after a deployment as well as it does when the first version is
    /// redeployed. `--from` sets it. Default: false.
    pub requests_keep_working: bool,
}

impl Default for DefaultProperties {
    fn default() -> Self {
        Self {
            no_crash: true,
            no_oom_kill: true,
            nodes_serve: true,
            commands_succeed: true,
            requests_keep_working: false,
        }
    }
}

pub(super) type RawProperty = MergedFields<RawCondition, RawPropertyName>;

/// The type and name of a property.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum RawPropertyName {
    /// The command succeeds each time that it runs during the phases.
    Always(Located<String>),
    /// In some run of a sweep, the command succeeds or a log line matches.
    Sometimes(Located<String>),
    /// In some run of a sweep, a log line matches.
    Reachable(Located<String>),
    /// No log line matches.
    Unreachable(Located<String>),
    /// After healing and the quiet period, the command is retried until it succeeds.
    Eventually(Located<String>),
    /// The command succeeds after healing, the quiet period and all other commands.
    Finally(Located<String>),
}

/// The condition of a property: `log` or `command`.
#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub(super) struct RawCondition {
    /// With `command`: the service, container or role in which it runs. With `log`: the services
    /// whose logs are searched; names may contain `*`, and the default is every service.
    #[serde(alias = "target")]
    service: Option<RawNames>,
    /// A regular expression to search for in each log line. Default: none.
    log: Option<String>,
    /// A command that must exit with 0: a list, or a string that may use shell syntax. Default: none.
    command: Option<CommandLine>,
    /// The text that the command must print, ignoring surrounding whitespace. Default: any.
    stdout: Option<String>,
    /// For `eventually`: the time allowed until the command succeeds. Default: 60s.
    within: Option<Time>,
    /// For `eventually`: `false` runs the command only once. Default: true.
    retry: Option<bool>,
    /// For `always` and `sometimes`: the pause between executions of the command. Default: 5s.
    every: Option<Time>,
}

pub(super) fn read_all(
    raw: Vec<Located<RawProperty>>,
    problems: &mut FileProblems,
) -> Vec<ScenarioProperty> {
    let mut properties: Vec<ScenarioProperty> = Vec::new();
    for Located { line, value } in raw {
        let Some(property) = problems.check(line, read(value)) else {
            continue;
        };
        if properties.iter().any(|other| other.name.value == property.name.value) {
            let message = format!("two properties are named `{}`", property.name.value);
            problems.add_with_help(line, message, "rename one of them");
        }
        properties.push(property);
    }
    properties
}

fn read(MergedFields { common: raw, own }: RawProperty) -> Result<ScenarioProperty, InvalidValue> {
    let (kind, name) = match own {
        RawPropertyName::Always(name) => (PropertyKind::Always, name),
        RawPropertyName::Sometimes(name) => (PropertyKind::Sometimes, name),
        RawPropertyName::Reachable(name) => (PropertyKind::Reachable, name),
        RawPropertyName::Unreachable(name) => (PropertyKind::Unreachable, name),
        RawPropertyName::Eventually(name) => (PropertyKind::Eventually, name),
        RawPropertyName::Finally(name) => (PropertyKind::Finally, name),
    };
    let condition = match (&raw.log, &raw.command) {
        (Some(_), None) => read_log(kind, raw)?,
        (None, Some(_)) => read_command(kind, raw)?,
        _ => {
            return Err(InvalidValue::new(
                "a property needs exactly one of `log` and `command`",
                "write `{unreachable: a panic, log: panicked}` or `{finally: NAME, service: db, command: ./check.sh}`",
            ));
        }
    };
    Ok(ScenarioProperty { name, kind, condition })
}

fn read_log(kind: PropertyKind, raw: RawCondition) -> Result<PropertyCondition, InvalidValue> {
    use PropertyKind::{Reachable, Sometimes, Unreachable};
    if !matches!(kind, Sometimes | Reachable | Unreachable) {
        let help = "use `unreachable`, `reachable` or `sometimes`, or give it a `command`";
        return Err(InvalidValue::new(
            format!("a property of the kind `{kind}` does not accept `log`"),
            help,
        ));
    }
    if raw.stdout.is_some() || raw.within.is_some() || raw.every.is_some() || raw.retry.is_some() {
        let message = "`stdout`, `within`, `retry` and `every` apply only to a `command`";
        return Err(InvalidValue::new(message, "remove them from this property"));
    }
    let pattern = raw.log.unwrap_or_default();
    if let Err(error) = regex::Regex::new(&pattern) {
        let reason = error.to_string().lines().last().unwrap_or_default().to_owned();
        let message = format!("`log` is not a valid regular expression: {reason}");
        return Err(InvalidValue::new(message, "escape special characters: `\\(`"));
    }
    Ok(PropertyCondition::Log { pattern, services: all(raw.service) })
}

fn read_command(kind: PropertyKind, raw: RawCondition) -> Result<PropertyCondition, InvalidValue> {
    use PropertyKind::{Always, Eventually, Finally, Reachable, Sometimes, Unreachable};
    let schedule = match (kind, raw.within, raw.retry, raw.every) {
        (Reachable | Unreachable, ..) => {
            let help = "use `always`, `sometimes`, `eventually` or `finally`, or give it a `log`";
            return Err(InvalidValue::new(
                format!("a property of the kind `{kind}` does not accept `command`"),
                help,
            ));
        }
        (Always | Sometimes, None, None, every) => {
            PropertySchedule::Every(every.map_or(DEFAULT_EVERY, |time| time.0))
        }
        (Eventually, within, None | Some(true), None) => {
            PropertySchedule::Within(within.map_or(DEFAULT_WITHIN, |time| time.0))
        }
        (Eventually, None, Some(false), None) | (Finally, None, None, None) => {
            PropertySchedule::Once
        }
        _ => {
            return Err(InvalidValue::new(
                format!(
                    "`{kind}` does not accept this combination of `within`, `retry` and `every`"
                ),
                "`eventually` accepts `within` or `retry: false`; `always` and `sometimes` accept `every`",
            ));
        }
    };

    if let PropertySchedule::Every(time) | PropertySchedule::Within(time) = schedule
        && time < EVERY_MIN
    {
        let message = "`every` and `within` must be at least 100ms";
        return Err(InvalidValue::new(message, "write for example `5s`"));
    }

    let Ok([service]) = <[_; 1]>::try_from(all(raw.service)) else {
        let message = "a property with a `command` needs exactly one `service`";
        return Err(InvalidValue::new(message, "name the service in which the command runs"));
    };
    let exec = ExecStep::new(service, raw.command.map(Into::into).unwrap_or_default());
    Ok(PropertyCondition::Command { exec, stdout: raw.stdout, schedule })
}

pub(super) fn to_raw(property: &ScenarioProperty) -> Located<RawProperty> {
    let key = match property.kind {
        PropertyKind::Sometimes => RawPropertyName::Sometimes,
        PropertyKind::Reachable => RawPropertyName::Reachable,
        PropertyKind::Unreachable => RawPropertyName::Unreachable,
        PropertyKind::Eventually => RawPropertyName::Eventually,
        PropertyKind::Finally => RawPropertyName::Finally,
        _ => RawPropertyName::Always,
    };
    let mut raw = RawCondition::default();
    match property.condition.clone() {
        PropertyCondition::Log { pattern, services } => {
            (raw.log, raw.service) = (Some(pattern), NonEmptyList::new(services));
        }
        PropertyCondition::Command { exec, stdout, schedule } => {
            raw.service = NonEmptyList::new([exec.target]);
            (raw.command, raw.stdout) = (Some(exec.command.into()), stdout);
            match schedule {
                PropertySchedule::Every(time) => raw.every = non_default(DEFAULT_EVERY, time, Time),
                PropertySchedule::Within(time) => {
                    raw.within = non_default(DEFAULT_WITHIN, time, Time);
                }
                PropertySchedule::Once => {
                    raw.retry = (property.kind == PropertyKind::Eventually).then_some(false);
                }
            }
        }
    }
    MergedFields { common: raw, own: key(property.name.clone()) }.into()
}

#[cfg(test)]
mod tests {
    use crate::Scenario;
    use crate::file::write::write;

    fn read(properties: &str) -> Result<Scenario, String> {
        let text = format!("scenario: x\nsystem: {{compose: c.yaml}}\nproperties: [{properties}]");
        Scenario::read("x.yaml".into(), &text).map_err(|error| error.to_string())
    }

    #[test]
    fn every_kind_of_property_survives_serialization() {
        let scenario = read(
            "{finally: a, service: db, command: [psql, -c, 'select 0'], stdout: '0'}, \
             {eventually: b, service: db, command: ./b, within: 30s}, \
             {eventually: c, service: db, command: ./c, retry: false}, \
             {always: d, service: db, command: ./d, every: 1s}, \
             {unreachable: e, log: 'panicked at', service: 'api*'}, \
             {sometimes: f, log: promoted}",
        );
        let text = write(&scenario.unwrap(), "");
        for part in ["within: 30s", "retry: false", "every: 1s", "api*", "stdout: "] {
            assert!(text.contains(part), "{part} is missing from {text}");
        }
        assert_eq!(write(&Scenario::read("x.yaml".into(), &text).unwrap(), ""), text);
    }

    #[test]
    fn invalid_properties_are_rejected_with_the_reason() {
        for (property, expected) in [
            ("{finally: a}", "exactly one of `log` and `command`"),
            ("{always: a, log: x}", "`always` does not accept `log`"),
            ("{unreachable: a, service: b, command: c}", "does not accept `command`"),
            ("{finally: a, command: c}", "exactly one `service`"),
            ("{finally: a, service: b, command: c, every: 1s}", "this combination"),
            ("{unreachable: a, log: '('}", "not a valid regular expression"),
            ("{sometimes: a, log: x}, {unreachable: a, log: y}", "two properties are named `a`"),
        ] {
            let error = read(property).unwrap_err();
            assert!(error.contains(expected), "{property}: {error}");
        }
    }
}
