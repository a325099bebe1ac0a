//! The options that, together with the files and the seed, determine a run.

use std::cmp::Ordering;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Branch;
use crate::calls::CallFault;
use crate::text::{EditText, TextEditor, TextKind};

/// Selects a variant, the system and the workload of a scenario file.
///
/// The fields are the command-line options of every command that runs a scenario, and are saved in
/// records and in the results of sweeps.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[cfg_attr(feature = "clap", derive(clap::Args))]
#[serde(default)]
pub struct Selection {
    /// Use this variant from the scenario's `variants`
    #[cfg_attr(feature = "clap", arg(long, value_name = "NAME"))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variant: Option<String>,
    /// Select the implementation of a service or image, like `use` in a scenario: image, installed,
    /// emulator, stub, skipped or a program (repeatable)
    #[cfg_attr(feature = "clap", arg(long = "use", value_name = "NAME=IMPLEMENTATION"))]
    #[serde(rename = "use", skip_serializing_if = "Vec::is_empty")]
    pub implementations: Vec<String>,
    /// Generate faults from the seed, within the scenario's `explore` budgets
    #[cfg_attr(feature = "clap", arg(long))]
    #[serde(rename = "explored", skip_serializing_if = "std::ops::Not::not")]
    pub explore: bool,
    /// Test the upgrade from this Git revision or directory, and the rollback to it
    #[cfg_attr(feature = "clap", arg(long, value_name = "VERSION"))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// Run only this experiment of the scenario (repeatable)
    #[cfg_attr(
        feature = "clap",
        arg(long = "experiment", value_name = "NAME", conflicts_with = "explore")
    )]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub experiments: Vec<String>,
    /// Run a command in a service before the workload, such as 'api: ./manage.py migrate'
    /// (repeatable); replaces the scenario's `setup`
    #[cfg_attr(feature = "clap", arg(long, value_name = "SERVICE: COMMAND"))]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub setup: Vec<MaskedOption>,
    /// Run a command in a service as the workload, such as 'tests: pytest -x'
    #[cfg_attr(feature = "clap", arg(long, value_name = "SERVICE: COMMAND"))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub test: Option<MaskedOption>,
    /// Derive writes from an example: a curl command, a Postman collection, a HAR file, an OpenAPI
    /// file or URL, or tests as 'SERVICE: COMMAND' (repeatable)
    #[cfg_attr(feature = "clap", arg(long = "request", value_name = "EXAMPLE"))]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub requests: Vec<MaskedOption>,
    /// Merge this Compose file over the others (repeatable); the first one is the default FILE
    #[cfg_attr(feature = "clap", arg(short = 'f', long = "file", value_name = "FILE"))]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
    /// Enable this Compose profile (repeatable)
    #[cfg_attr(feature = "clap", arg(long = "profile", value_name = "NAME"))]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub profiles: Vec<String>,
    /// Reseed the run at a virtual time, such as 7.125s:3; it is unchanged before that time
    #[cfg_attr(feature = "clap", arg(long, value_name = "TIME:SEED", hide = true))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub branch: Option<Branch>,
    /// Shift the times of the scenario's own faults by amounts that the seed selects
    #[cfg_attr(feature = "clap", arg(long, hide = true))]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub shift_steps: bool,
    /// Replace the scenario's faults with one at a call, as `squall sweep --each-call` does
    #[cfg_attr(
        feature = "clap",
        arg(long, value_name = "FAULT CALLER CALL", hide = true, conflicts_with = "explore")
    )]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub call_fault: Option<CallFault>,
}

/// A value of `--setup`, `--test` or `--request`. Commands, records and comparisons use only `masked`.
#[derive(Clone, Debug, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(from = "String", into = "String")]
pub struct MaskedOption {
    pub value: String,
    /// The value, or [`Self::PREFIX`] and a description if it contains credentials.
    pub masked: String,
}

impl MaskedOption {
    /// The start of a value whose credentials are omitted. No valid value starts with it.
    pub const PREFIX: &str = "*** ";
}

impl Selection {
    /// Returns the values that may contain credentials.
    pub fn masked_options(&mut self) -> impl Iterator<Item = &mut MaskedOption> {
        self.setup.iter_mut().chain(&mut self.test).chain(&mut self.requests)
    }

    /// Selects the base scenario or one of its variants.
    pub fn from_variant(variant: Option<&str>) -> Self {
        Self { variant: variant.map(str::to_owned), ..Self::default() }
    }

    /// Returns the selection of the sweep that a run or a trial of a finding belongs to.
    #[must_use]
    pub fn for_sweep(&self) -> Self {
        Self { shift_steps: false, call_fault: None, experiments: Vec::new(), ..self.clone() }
    }

    /// Returns the equivalent command-line arguments, without quoting.
    pub(crate) fn to_args(&self) -> Vec<String> {
        let Self {
            variant,
            implementations,
            explore,
            from,
            experiments,
            setup,
            test,
            requests,
            files,
            profiles,
            branch,
            shift_steps,
            call_fault,
        } = self;

        let [setup, test, requests] = [setup, test.as_slice(), requests]
            .map(|options| Vec::from_iter(options.iter().cloned().map(String::from)));
        let branch = branch.map(|branch| branch.to_string());
        let call_fault = call_fault.as_ref().map(CallFault::to_string);
        let options = [
            ("-f", files.as_slice()),
            ("--profile", profiles.as_slice()),
            ("--use", implementations.as_slice()),
            ("--variant", variant.as_slice()),
            ("--from", from.as_slice()),
            ("--setup", setup.as_slice()),
            ("--test", test.as_slice()),
            ("--request", requests.as_slice()),
            ("--experiment", experiments.as_slice()),
            ("--branch", branch.as_slice()),
            ("--call-fault", call_fault.as_slice()),
        ];

        let mut args = Vec::new();
        for (name, values) in options {
            args.extend(values.iter().flat_map(|value| option_words(name, value)));
        }
        args.extend(explore.then(|| "--explore".to_owned()));
        args.extend(shift_steps.then(|| "--shift-steps".to_owned()));
        args
    }
}

impl EditText for Selection {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        for MaskedOption { masked, .. } in self.masked_options() {
            if let Some(edited) = editor(masked.trim_prefix(MaskedOption::PREFIX), TextKind::Data) {
                *masked = format!("{}{edited}", MaskedOption::PREFIX);
            }
        }
    }
}

impl From<String> for MaskedOption {
    fn from(value: String) -> Self {
        Self { masked: value.clone(), value }
    }
}

impl From<MaskedOption> for String {
    fn from(option: MaskedOption) -> Self {
        option.masked
    }
}

impl Ord for MaskedOption {
    fn cmp(&self, other: &Self) -> Ordering {
        self.masked.cmp(&other.masked)
    }
}

impl PartialOrd for MaskedOption {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for MaskedOption {
    fn eq(&self, other: &Self) -> bool {
        self.masked == other.masked
    }
}

/// Returns the arguments that pass `value` to an option, even if it starts with a hyphen.
pub fn option_words(name: &str, value: &str) -> Vec<String> {
    if value.starts_with('-') {
        vec![format!("{name}={value}")]
    } else {
        vec![name.to_owned(), value.to_owned()]
    }
}
