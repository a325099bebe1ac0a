//! Client state that lasts for a whole run, although the client programs are restarted for each
//! timeline segment.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde_json::Value;
use squall_host::Mutex;
use squall_record::{Invariant, Name};
use squall_scenario::file::Scenario;
use squall_scenario::file::client::PAGES_MAX;

use crate::client::cookies::CookieJar;
use crate::client::results::FlowTally;
use crate::client::template::Variables;
use crate::recorder::Ticket;

/// The users' sessions, the id counters and the flow results of one run. Clones share their state.
#[derive(Clone, Default)]
pub struct ClientSessions(Arc<Mutex<Shared>>);

#[derive(Default)]
struct Shared {
    last_id: u64,
    next_process: u64,
    /// The sessions of users that are not running, by client and user number.
    suspended: BTreeMap<(Name, u32), Session>,
    tallies: BTreeMap<Name, FlowTally>,
    are_tallies_final: bool,
    /// The distinct values of each capture with `collect`, by variable name.
    collected: BTreeMap<String, Vec<Value>>,
}

/// The state that one user retains between iterations.
#[derive(Default)]
pub(super) struct Session {
    pub(super) has_started: bool,
    pub(super) cookies: CookieJar,
    /// The values that `login` captured, or `None` if the user has to log in.
    pub(super) login: Option<Variables>,
    /// The user's process in the history. As in Jepsen, it is replaced after an indeterminate
    /// operation.
    pub(super) process: Option<Name>,
    /// The requests that completed an operation in the current iteration.
    pub(super) operations: Vec<Ticket>,
}

impl ClientSessions {
    /// Returns the failed and inconclusive checks of the clients' flows.
    pub fn results(&self, scenario: &Scenario) -> Vec<Invariant> {
        let shared = self.0.lock();
        let results = scenario.clients.iter().filter_map(|client| {
            Some(shared.tallies.get(client.name.value.as_str())?.results(scenario, client))
        });
        results.flatten().collect()
    }

    /// Excludes all later requests from [`Self::results`].
    pub fn finish_tallies(&self) {
        self.0.lock().are_tallies_final = true;
    }

    pub(super) fn update_tally(&self, client: &Name, change: impl FnOnce(&mut FlowTally)) {
        let mut shared = self.0.lock();
        if !shared.are_tallies_final {
            change(shared.tallies.entry(client.clone()).or_default());
        }
    }

    /// Retains a captured value. Stops at one more value than a read can request, so that the read
    /// fails instead of omitting items.
    pub(super) fn collect(&self, variable: &str, value: &Value) {
        let mut shared = self.0.lock();
        let values = shared.collected.entry(variable.to_owned()).or_default();
        if values.len() <= PAGES_MAX && !values.contains(value) {
            values.push(value.clone());
        }
    }

    pub(super) fn collected(&self, variable: &str) -> Vec<Value> {
        self.0.lock().collected.get(variable).cloned().unwrap_or_default()
    }

    /// Returns the next value of `${id}`, starting at 1.
    pub(super) fn next_id(&self) -> u64 {
        let mut shared = self.0.lock();
        shared.last_id += 1;
        shared.last_id
    }

    pub(super) fn next_process(&self) -> Name {
        let mut shared = self.0.lock();
        shared.next_process += 1;
        Name::from((shared.next_process - 1).to_string())
    }

    /// Returns the session that the user suspended, or a new one.
    pub(super) fn resume(&self, client: &Name, user: u32) -> Session {
        self.0.lock().suspended.remove(&(client.clone(), user)).unwrap_or_default()
    }

    pub(super) fn suspend(&self, client: &Name, user: u32, session: Session) {
        self.0.lock().suspended.insert((client.clone(), user), session);
    }
}

/// Omits the contents, which include credentials.
impl fmt::Debug for ClientSessions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientSessions").finish_non_exhaustive()
    }
}
