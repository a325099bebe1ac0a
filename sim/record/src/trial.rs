//! What the writes of a flow did to its reads: without faults, under faults, and concurrently.

use std::collections::BTreeSet;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::text::{EditText, TextEditor};
use crate::{HttpResult, Outcome, UncheckedRequest};

/// The observations on which the rules of [`WriteRule`] are decided.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct EffectLog {
    pub writes: Vec<WriteTrials>,
    pub kept: Vec<KeptItems>,
    /// The trials that were not made.
    pub omitted: Vec<UncheckedRequest>,
}

/// A rule for the effect of a write. The book's page "Effects of writes" defines them.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum WriteRule {
    Visible,
    Durable,
    Atomic,
    Isolated,
}

/// The trials of one write, each on fresh items and with no other writer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct WriteTrials {
    /// The method and the path: `PUT /products/{id}`.
    pub write: String,
    pub is_delete: bool,
    /// The places that change without a write.
    pub noise: BTreeSet<ReadPlace>,
    /// The reads at other entry points that return a value of the write. A fault may repeat such a delivery.
    pub deliveries: BTreeSet<String>,
    /// The fields that a read returned as they were created, and that the write sets.
    pub updates: Vec<FieldUpdate>,
    pub trials: Vec<Trial>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Trial {
    pub condition: TrialCondition,
    /// One for each copy of the write.
    pub replies: Vec<WriteReply>,
    /// The difference between the reads before the first copy and after the last one.
    pub changes: Vec<ReadChange>,
    /// The reads that need a value from a response that is missing.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unread: BTreeSet<String>,
    /// The last read, as an index into the record's `requests`.
    pub last_read: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum TrialCondition {
    /// One copy without faults, after which the reads were repeated to measure their lag.
    Calibration,
    /// Copies one after another, without faults.
    Sequence,
    /// One copy with this fault: `the response to COMMIT from db is lost`.
    Fault(String),
    /// Copies that overlap in this way: `4 copies at once`.
    Race(String),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct WriteReply {
    /// An index into the record's `requests`.
    pub request: usize,
    pub result: HttpResult,
    pub outcome: Outcome,
    /// Hashes of the parts of the response that distinguish a success from an error with the same status.
    pub shape: BTreeSet<u32>,
}

/// A field in the responses to one read, in any item.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct ReadPlace {
    pub read: String,
    /// `orders[].total`. Empty for the whole response.
    pub path: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ReadChange {
    #[serde(flatten)]
    pub place: ReadPlace,
    /// The key of the item in the outermost list. Empty outside of lists.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub item: String,
    pub kind: ChangeKind,
    /// The new value as JSON, or the difference of a number. Empty for an object or a list.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub value: String,
}

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum ChangeKind {
    Added,
    Removed,
    Set,
    /// A number has changed by `value`.
    By,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FieldUpdate {
    #[serde(flatten)]
    pub place: ReadPlace,
    /// As JSON. For a delete, both are empty, and the place is the whole response.
    pub old: String,
    pub new: String,
}

/// Items at each stage of a flow, which were read before and after faults.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct KeptItems {
    /// The writes for which these items decide the rule.
    pub writes: Vec<String>,
    pub changes: Vec<ReadChange>,
    /// After a deployment, the changes of fields that the flow did not send. They are not violations.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub differences: Vec<ReadChange>,
    /// The places that have the same changes in as much time without faults.
    pub control: BTreeSet<ReadPlace>,
    /// The last read before the faults and the last one after them, as indices into the record's `requests`.
    pub reads: [usize; 2],
}

impl EffectLog {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl TrialCondition {
    pub fn text(&self) -> &str {
        match self {
            Self::Fault(text) | Self::Race(text) => text,
            Self::Calibration | Self::Sequence => "without faults",
        }
    }
}

impl WriteRule {
    pub const ALL: [Self; 4] = [Self::Visible, Self::Durable, Self::Atomic, Self::Isolated];

    /// Returns the name of the check of this rule for a request: `POST /orders is atomic`.
    pub fn check_name(self, request: &str) -> String {
        format!("{request} is {self}")
    }
}

impl fmt::Display for WriteRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Visible => "visible",
            Self::Durable => "durable",
            Self::Atomic => "atomic",
            Self::Isolated => "isolated",
        })
    }
}

impl EditText for EffectLog {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        self.omitted.edit_text(editor);
        for WriteTrials { write, is_delete: _, noise, deliveries, updates, trials } in
            &mut self.writes
        {
            write.edit_text(editor);
            noise.edit_text(editor);
            deliveries.edit_text(editor);
            for FieldUpdate { place, old, new } in updates {
                place.edit_text(editor);
                old.edit_text(editor);
                new.edit_text(editor);
            }
            for Trial { condition, changes, unread, .. } in trials {
                if let TrialCondition::Fault(text) | TrialCondition::Race(text) = condition {
                    text.edit_text(editor);
                }
                changes.edit_text(editor);
                unread.edit_text(editor);
            }
        }
        for KeptItems { writes, changes, differences, control, reads: _ } in &mut self.kept {
            writes.edit_text(editor);
            changes.edit_text(editor);
            differences.edit_text(editor);
            control.edit_text(editor);
        }
    }
}

impl EditText for ReadPlace {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        self.read.edit_text(editor);
        self.path.edit_text(editor);
    }
}

impl EditText for ReadChange {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        self.place.edit_text(editor);
        self.item.edit_text(editor);
        self.value.edit_text(editor);
    }
}
