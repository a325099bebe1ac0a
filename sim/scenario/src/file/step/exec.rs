//! Commands that run in a container, like `docker exec`: the `exec` step and `workload`.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{InvalidValue, scalar};

use crate::file::Located;
use crate::file::values::{As, CommandLine, is_default};
use crate::units::Time;

/// The time limit of a workload that sets no `within`.
pub const WORKLOAD_TIMEOUT: Duration = Duration::from_secs(3600);

/// The same for each execution of a repeated command.
pub const REPEATED_TIMEOUT: Duration = Duration::from_secs(600);

/// The most consecutive successes that a repeated command needs after healing.
pub const REPEATED_SUCCESSES_MAX: u32 = 24;

/// The shortest pause of a repeated command.
const EVERY_MIN: Duration = Duration::from_millis(10);

/// A command to run in a container. Its exit status is a property.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct ExecStep {
    /// The service, container or role in which to run the command. Its first running container is
    /// used. Alias: `service`.
    #[serde(alias = "service")]
    pub target: Located<String>,
    /// The program and its arguments: a list or a string. A string with shell syntax, such as `&&`
    /// or `$NAME`, runs in `sh -c`.
    #[serde(with = "As::<CommandLine>")]
    pub command: Vec<String>,
    /// Name of the command in its property, `NAME exits with 0`. Default: the command line.
    pub name: Option<String>,
    /// Required exit status, or `any`. Default: 0.
    #[serde(default = "success", skip_serializing_if = "is_success", with = "As::<Status>")]
    pub status: Option<i32>,
    /// Time after which the command is killed and the run is inconclusive. Default: until 120s
    /// after the last phase, or 10m with `every`.
    pub within: Option<Time>,
    /// Repeat the command with this pause, until the end of its experiment or else of the phases. It
    /// may fail after a fault, and must work again after healing. Default: once.
    pub every: Option<Time>,
    /// With `every`: the command must also succeed during faults, while its container runs. Default: false.
    #[serde(default, skip_serializing_if = "is_default")]
    pub tolerates_faults: bool,
    /// Schedule the command as a driver of a test template. A fault or an `eventually` property may
    /// kill a driver without making the run inconclusive. Default: none.
    pub driver: Option<DriverMode>,
    /// Make the command a fault on this container or role. It runs in `sh`, with the container's
    /// name in `SQUALL_TARGET`, and its exit status is not a property. Default: none.
    pub affects: Option<Located<String>>,
    /// With `affects`, the command that heals the fault after `for`. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "As::<CommandLine>")]
    pub undo: Vec<String>,
}

/// How a driver is scheduled relative to other drivers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum DriverMode {
    /// Runs concurrently with other parallel drivers, and waits for serial ones.
    Parallel,
    /// Waits until no parallel or serial driver is running.
    Serial,
    /// Runs concurrently with any driver.
    Anytime,
}

impl ExecStep {
    /// Creates a command that must exit with 0.
    pub fn new(target: Located<String>, command: Vec<String>) -> Self {
        let status = success();
        let undo = Vec::new();
        Self {
            target,
            command,
            name: None,
            status,
            within: None,
            every: None,
            tolerates_faults: false,
            driver: None,
            affects: None,
            undo,
        }
    }

    /// Rejects invalid key combinations.
    pub(super) fn validated(self) -> Result<Self, InvalidValue> {
        let is_checked = self.status != success() || self.within.is_some() || self.driver.is_some();
        match self.affects {
            _ if self.every.is_some() && (self.driver.is_some() || self.affects.is_some()) => {
                Err(InvalidValue::new(
                    "a command with `every` does not accept `driver` or `affects`",
                    "remove one of the keys",
                ))
            }
            _ if self.every.is_some_and(|pause| pause.0 < EVERY_MIN) => Err(InvalidValue::new(
                "`every` must be at least 10ms",
                "write for example `every: 1s`",
            )),
            None if !self.undo.is_empty() => Err(InvalidValue::new(
                "`undo` requires `affects`",
                "name the container that the command disrupts: `affects: NAME`",
            )),
            Some(_) if is_checked => Err(InvalidValue::new(
                "a command with `affects` does not accept `status`, `within` or `driver`",
                "remove them",
            )),
            _ => Ok(self),
        }
    }

    /// Returns the arguments joined by spaces, without quoting.
    pub fn command_line(&self) -> String {
        self.command.join(" ")
    }

    /// Returns the script of a command of the form `sh -c SCRIPT`.
    pub fn script(&self) -> Option<&str> {
        match self.command.as_slice() {
            [shell, flag, script] if shell == "sh" && flag == "-c" => Some(script),
            _ => None,
        }
    }

    /// Returns the name of the property that checks the exit status, unless any status is accepted.
    pub fn property_name(&self) -> Option<String> {
        let line = self.script().map_or_else(|| self.command_line(), str::to_owned);
        let line = Vec::from_iter(line.split_whitespace()).join(" ");
        let name = self.name.as_ref().unwrap_or(&line);
        let status = self.status.filter(|_| self.affects.is_none())?;
        Some(format!("{name} exits with {status}"))
    }

    /// Returns a short name for log lines: `name`, or the program's file name.
    pub fn label(&self) -> &str {
        let program = self.command.first().and_then(|path| path.rsplit('/').next());
        self.name.as_deref().or(program).unwrap_or_default()
    }
}

/// A command whose exit status is a property, such as a test suite or a load generator.
#[derive(Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "Workload")]
pub(in crate::file) struct RawWorkload {
    /// The service, container or role in which to run the command. Its first running container is
    /// used.
    #[serde(alias = "target")]
    service: Located<String>,
    /// The program and its arguments: a list or a string. A string with shell syntax, such as `&&`
    /// or `$NAME`, runs in `sh -c`.
    #[serde(with = "As::<CommandLine>")]
    command: Vec<String>,
    /// Name of the command in its property, `NAME exits with 0`. Default: the command line.
    name: Option<String>,
    /// Required exit status, or `any`. Default: 0.
    #[serde(default = "success", skip_serializing_if = "is_success", with = "As::<Status>")]
    status: Option<i32>,
    /// Time after which the command is killed and the run is inconclusive. Default: 1h, unless
    /// `--explore` sets it; with `experiments`, 10m for its first execution.
    within: Option<Time>,
    /// With `experiments`: the command must also succeed during faults. Default: false, so it may
    /// fail until the system has recovered.
    #[serde(default, skip_serializing_if = "is_default")]
    tolerates_faults: bool,
}

impl From<RawWorkload> for ExecStep {
    fn from(raw: RawWorkload) -> Self {
        let RawWorkload { service, command, name, status, within, tolerates_faults } = raw;
        Self { name, status, within, tolerates_faults, ..Self::new(service, command) }
    }
}

impl From<ExecStep> for RawWorkload {
    fn from(exec: ExecStep) -> Self {
        let ExecStep { target, command, name, status, within, tolerates_faults, .. } = exec;
        Self { service: target, command, name, status, within, tolerates_faults }
    }
}

fn success() -> Option<i32> {
    Some(0)
}

fn is_success(status: &Option<i32>) -> bool {
    *status == success()
}

/// A required exit status; `None` accepts any.
struct Status(Option<i32>);

scalar!(
    Status,
    "an exit status",
    ["1", "any"],
    |text| match (text, text.parse()) {
        ("any", _) => Ok(Self(None)),
        (_, Ok(status)) => Ok(Self(Some(status))),
        _ => Err(InvalidValue::default()),
    },
    |status| status.0.map_or("any".to_owned(), |status| status.to_string())
);

impl From<Status> for Option<i32> {
    fn from(status: Status) -> Self {
        status.0
    }
}

impl From<Option<i32>> for Status {
    fn from(status: Option<i32>) -> Self {
        Self(status)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exec_command_parses_from_list_or_string() {
        let read = |command: &str| {
            let text = format!("{{target: etcd, command: {command}}}");
            squall_yaml::read::<ExecStep>("", &text).map(|step| step.command)
        };
        let words = ["etcdctl", "--endpoints=http://etcd:2379", "endpoint", "status"];
        let line = words.join(" ");
        assert_eq!(read(&line).unwrap(), words);
        assert_eq!(read(&format!("[{}]", words.join(", "))).unwrap(), words);
        assert_eq!(read("[date, '+%H %M']").unwrap(), ["date", "+%H %M"]);
        assert_eq!(read("a && b | c").unwrap(), ["sh", "-c", "a && b | c"]);
        assert_eq!(read("A=1 b").unwrap(), ["sh", "-c", "A=1 b"]);
        assert_eq!(read("psql -c 'a; $1'").unwrap(), ["psql", "-c", "a; $1"]);
        assert!(read("\"\"").is_err() && read("[]").is_err() && read("\"it's\"").is_err());
    }
}
