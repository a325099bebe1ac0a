//! A derived invariant, and its conversion to the invariant of a scenario.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_check::{FinishesInvariant, Invariant, KeepsFieldsInvariant, SetInvariant};
use squall_scenario::units::Time;
use squall_yaml::SingleOrMany;

use crate::DerivedClient;

/// A checker of one collection. Unlike an [`Invariant`], it can be deserialized from JSON.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub enum DerivedInvariant {
    /// See [`SetInvariant`].
    Set {
        clients: Vec<String>,
        lag: Duration,
        allow_duplicates: bool,
        allow_retry_duplicates: bool,
    },
    /// A [`SetInvariant`] with `allow_redelivery`.
    Delivered { clients: Vec<String>, lag: Duration },
    /// See [`FinishesInvariant`]. Without `within`, its default applies.
    Finishes {
        clients: Vec<String>,
        id: String,
        field: String,
        value: String,
        within: Option<Duration>,
    },
}

impl From<DerivedInvariant> for Invariant {
    fn from(invariant: DerivedInvariant) -> Self {
        match invariant {
            DerivedInvariant::Set { clients, lag, allow_duplicates, allow_retry_duplicates } => {
                Self::from(SetInvariant {
                    of: SingleOrMany(clients),
                    lag: Some(Time(lag)),
                    allow_duplicates,
                    allow_preexisting: true,
                    allow_retry_duplicates,
                    allow_redelivery: false,
                    allow_truncated_reads: true,
                })
            }
            DerivedInvariant::Delivered { clients, lag } => Self::from(SetInvariant {
                of: SingleOrMany(clients),
                lag: Some(Time(lag)),
                allow_preexisting: true,
                allow_redelivery: true,
                allow_truncated_reads: true,
                ..SetInvariant::default()
            }),
            DerivedInvariant::Finishes { clients, id, field, value, within } => {
                let within = within.map_or(FinishesInvariant::default().within, Time);
                Self::from(FinishesInvariant {
                    of: SingleOrMany(clients),
                    id,
                    field,
                    value,
                    within,
                })
            }
        }
    }
}

/// The fields that the items of a collection must keep across a deployment.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub struct KeptFields {
    pub(crate) clients: Vec<String>,
    pub(crate) id: String,
    pub fields: BTreeMap<String, String>,
    /// The client that reads whole items, unless [`DerivedInvariant::Finishes`] has one.
    pub(crate) reader: Option<DerivedClient>,
}

impl From<&KeptFields> for Invariant {
    fn from(KeptFields { clients, id, fields, .. }: &KeptFields) -> Self {
        let of = SingleOrMany(clients.clone());
        Self::from(KeepsFieldsInvariant { of, id: id.clone(), fields: fields.clone() })
    }
}
