//! `commands` and `antithesis`: test templates, in the scenario file or in images.
//!
//! `squall_explore` generates steps, a workload and properties from them. The runner ignores
//! `commands`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::MergedFields;

use super::{Located, ServiceCommand};

/// The start of the name of the generated phase in which a `first` command runs.
pub const SETUP_PHASE_PREFIX: &str = "setup: ";

/// Settings for harnesses that follow the Antithesis conventions.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Antithesis")]
pub struct AntithesisSettings {
    /// Give every container `libvoidstar.so` and the `ANTITHESIS_*` variables. Default: true with
    /// `workload`, `properties`, `commands`, an SDK in an image, or a history checker without
    /// `clients`.
    pub sdk: Option<bool>,
    /// Start the first phase only after a container has sent `setup_complete`. Default: true if a
    /// test template in an image is used.
    pub wait_for_setup: Option<bool>,
    /// The test templates under `/opt/antithesis/test/v1` from which the seed selects one. `[]`
    /// uses none. Default: all, unless the scenario has a `workload` or `commands`.
    pub templates: Option<Vec<Located<String>>>,
}

/// A command of a test template.
#[derive(Clone, Debug, PartialEq)]
pub struct TestCommand {
    pub kind: TestCommandKind,
    pub name: Located<String>,
    /// The service or container in which the command runs.
    pub service: Located<String>,
    pub command: Vec<String>,
}

/// The file name prefix of a test command, which determines when it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TestCommandKind {
    First,
    ParallelDriver,
    SerialDriver,
    SingletonDriver,
    Anytime,
    Eventually,
    Finally,
}

pub(super) type RawTestCommand = MergedFields<ServiceCommand, RawTestCommandName>;

/// The type and name of a test command.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum RawTestCommandName {
    /// One of these commands runs before all others, without faults.
    First(Located<String>),
    /// Runs repeatedly, concurrently with other parallel drivers and with copies of itself.
    ParallelDriver(Located<String>),
    /// Runs repeatedly, while no other driver is running.
    SerialDriver(Located<String>),
    /// Runs once, as the only driver of a run.
    SingletonDriver(Located<String>),
    /// Runs at any time while drivers run.
    Anytime(Located<String>),
    /// May end a run, after drivers are killed, and after healing and the quiet period.
    Eventually(Located<String>),
    /// May end a run, after all commands have exited, and after healing and the quiet period.
    Finally(Located<String>),
}

impl From<RawTestCommand> for TestCommand {
    fn from(MergedFields { common, own }: RawTestCommand) -> Self {
        let (kind, name) = match own {
            RawTestCommandName::First(name) => (TestCommandKind::First, name),
            RawTestCommandName::ParallelDriver(name) => (TestCommandKind::ParallelDriver, name),
            RawTestCommandName::SerialDriver(name) => (TestCommandKind::SerialDriver, name),
            RawTestCommandName::SingletonDriver(name) => (TestCommandKind::SingletonDriver, name),
            RawTestCommandName::Anytime(name) => (TestCommandKind::Anytime, name),
            RawTestCommandName::Eventually(name) => (TestCommandKind::Eventually, name),
            RawTestCommandName::Finally(name) => (TestCommandKind::Finally, name),
        };
        Self { kind, name, service: common.service, command: common.command }
    }
}

impl From<TestCommand> for RawTestCommand {
    fn from(TestCommand { kind, name, service, command }: TestCommand) -> Self {
        let key = match kind {
            TestCommandKind::First => RawTestCommandName::First,
            TestCommandKind::ParallelDriver => RawTestCommandName::ParallelDriver,
            TestCommandKind::SerialDriver => RawTestCommandName::SerialDriver,
            TestCommandKind::SingletonDriver => RawTestCommandName::SingletonDriver,
            TestCommandKind::Anytime => RawTestCommandName::Anytime,
            TestCommandKind::Eventually => RawTestCommandName::Eventually,
            TestCommandKind::Finally => RawTestCommandName::Finally,
        };
        MergedFields { common: ServiceCommand { service, command }, own: key(name) }
    }
}
