//! Selects the clients, invariants and notes for the verified requests.

use std::time::Duration;

use squall_record::UncheckedRequest;
use squall_scenario::file::length::QUEUED_LAG;
use squall_scenario::file::template;

use crate::DerivedWorkload;
use crate::access::ApiAccess;
use crate::client::{ClientRole, DerivedClient, MarkedWrite};
use crate::collection::VerifiedCollection;
use crate::flow::EffectFlow;
use crate::invariant::{DerivedInvariant, KeptFields};
use crate::read_back::{MarkerPath, Paging, ReadBack};
use crate::status::{FinalStatus, item_path};
use crate::step::RequestStep;

/// The pause between two writes, if there is one collection.
const THINK_TIME_MS: u64 = 500;

/// The time that a write may take to appear in reads, in addition to twice the measured lag.
const LAG_S: u64 = 10;

/// The time that a write may take to reach another entry point, which commonly involves retries.
const DELIVERY_LAG: Duration = Duration::from_secs(60);

/// The time after which a rate limit is assumed to allow requests again.
const RATE_LIMIT_S: u64 = 61;

/// What a workload was derived from.
pub(crate) struct WorkloadSource<'a> {
    pub(crate) name: &'a str,
    pub(crate) origin: &'a str,
    /// Whether the source guarantees that an error has a status of 400 or above.
    pub(crate) is_strict: bool,
}

pub(crate) fn build(
    source: &WorkloadSource<'_>,
    access: &ApiAccess,
    (collections, flows): (&[VerifiedCollection], Vec<EffectFlow>),
    is_rate_limited: bool,
    details: Vec<String>,
    unchecked: Vec<UncheckedRequest>,
) -> DerivedWorkload {
    let mut workload = DerivedWorkload { unchecked, ..DerivedWorkload::default() };
    let builder = ClientBuilder { source, access };
    if let Some(read) =
        access.protected_read.as_ref().filter(|_| !access.is_exclusive || collections.is_empty())
    {
        let clients =
            if access.registers { &mut workload.write_clients } else { &mut workload.read_clients };
        // It logs in again after a 401 or 403, which is not an outage.
        let ignored = [(401, 401), (403, 403), (429, 429)];
        let role = ClientRole::User(read.with_unique_headers());
        clients.push(builder.client("user".to_owned(), &ignored, &access.login, role));
    }

    let pause_s = |lag_s: u64| if is_rate_limited { lag_s.max(RATE_LIMIT_S) } else { lag_s };
    for collection in collections {
        let slowdown = if collection.is_slow { 10 } else { collections.len() as u64 };
        let think_time = Duration::from_millis(THINK_TIME_MS * slowdown);
        let pause = Duration::from_secs(pause_s(collection.lag.as_secs() + 1));
        let name = &collection.name;
        let is_concurrent = !is_rate_limited && !collection.is_slow;
        let mut clients = builder.collection(collection, think_time, pause, is_concurrent);
        let reader = format!("status-{name}");
        workload.kept_fields.push(KeptFields {
            reader: clients
                .extract_if(.., |it| it.name == reader && collection.status.is_none())
                .next(),
            clients: vec![format!("write-{name}"), reader.clone()],
            id: collection.read_back.path.key().to_owned(),
            fields: collection.returned_fields.clone(),
        });
        workload.write_clients.extend(clients);
        workload.concurrent_writers.extend(is_concurrent.then(|| format!("concurrent-{name}")));
        workload.collections.push((collection.write.name(), collection.read_back.step.name()));
        workload.writers.extend((!collection.is_slow).then(|| format!("write-{name}")));
        workload.invariants.extend(invariants(collection, is_concurrent));
        workload.notes.push(note(collection));
        workload.unchecked.extend(unchecked_duplicates(collection));
    }

    for EffectFlow { name, login, steps, reads, .. } in flows {
        let writes = steps.iter().filter(|it| !it.is_read());
        workload.flow_writes.extend(writes.map(|it| template::fill(&it.name(), |_| Some("{id}"))));
        // The trials provoke rejections, and read deleted items.
        let role = ClientRole::Effects([steps, reads].concat());
        workload.write_clients.push(builder.client(name, &[(400, 499)], &login, role));
    }

    workload.notes.extend(details);
    let source = source.name;
    let summary = match collections.len() + workload.flow_writes.len() {
        0 => format!(
            "no write in {source} could be verified, so lost and duplicated writes are not checked"
        ),
        _ => format!("the writes were derived from {source}"),
    };
    workload.notes.push(format!(
        "{summary}; to change that, edit the scenario that `squall init --expand` writes"
    ));
    workload
}

struct ClientBuilder<'a> {
    source: &'a WorkloadSource<'a>,
    access: &'a ApiAccess,
}

impl ClientBuilder<'_> {
    /// Returns the clients that write to a collection, and those that read it back.
    fn collection(
        &self,
        collection: &VerifiedCollection,
        think_time: Duration,
        pause: Duration,
        is_concurrent: bool,
    ) -> Vec<DerivedClient> {
        let VerifiedCollection { name, login, write, read_back, .. } = collection;
        let add = MarkedWrite {
            step: write.with_unique_headers(),
            marker: read_back.marker.clone(),
            confirmation: collection.confirmation.clone(),
            collected: match &read_back.paging {
                Paging::ById(variable, source) => Some((variable.clone(), source.clone())),
                _ => None,
            },
        };

        let mut roles = vec![("write", ClientRole::Writer { add: add.clone(), think_time })];
        if is_concurrent {
            roles.push(("concurrent", ClientRole::ConcurrentWriter(add.clone())));
        }

        let mut tolerant = add;
        if self.source.is_strict {
            tolerant.step.statuses = Some((200, 599));
        }
        let reader = |path: MarkerPath| ClientRole::Reader {
            add: tolerant.clone(),
            pause,
            read: Box::new(read_back.step.with_unique_headers()),
            paging: read_back.paging.clone(),
            path,
        };
        roles.push(("read", reader(read_back.path.clone())));
        if let Some(path) = item_path(read_back) {
            roles.push(("status", reader(MarkerPath::Json(path))));
        }

        let names = Vec::from_iter((1..=collection.deliveries.len()).map(delivery_reader));
        for ((read, path), name) in collection.deliveries.iter().zip(&names) {
            let (add, read) = (tolerant.clone(), Box::new(read.with_unique_headers()));
            roles.push((
                name,
                ClientRole::Reader { add, pause, read, paging: Paging::None, path: path.clone() },
            ));
        }

        // Random values can violate a unique constraint, to which some servers respond with 500.
        let has_random_values = write.body.to_string().contains("${digits");
        let ignored = [(400, if has_random_values { 500 } else { 499 })];
        let client =
            |(prefix, role)| self.client(format!("{prefix}-{name}"), &ignored, login, role);
        roles.into_iter().map(client).collect()
    }

    fn client(
        &self,
        name: String,
        ignored: &[(u16, u16)],
        login: &[RequestStep],
        role: ClientRole,
    ) -> DerivedClient {
        let mut ignored_statuses = ignored.to_vec();
        ignored_statuses.extend(self.access.conflict_status.map(|status| (status, status)));
        DerivedClient {
            name,
            origin: self.source.origin.to_owned(),
            is_strict: self.source.is_strict,
            ignored_statuses,
            login: login.iter().map(RequestStep::with_unique_headers).collect(),
            role,
        }
    }
}

/// Returns the start of the name of the client that sends a collection's read at another entry point.
fn delivery_reader(number: usize) -> String {
    format!("delivered-{number}")
}

fn invariants(collection: &VerifiedCollection, is_concurrent: bool) -> Vec<DerivedInvariant> {
    let name = &collection.name;
    let mut clients = vec![format!("write-{name}"), format!("read-{name}")];
    if is_concurrent {
        clients.push(format!("concurrent-{name}"));
    }
    let lag = if collection.is_queued {
        QUEUED_LAG
    } else {
        Duration::from_secs(LAG_S + 2 * collection.lag.as_secs())
    };
    // The page of one item may repeat its marker, in a message for example.
    let ReadBack { has_marked_items, paging, path, .. } = &collection.read_back;
    let allow_duplicates =
        *has_marked_items || matches!((paging, path), (Paging::ById(..), MarkerPath::Pattern(..)));
    let allow_retry_duplicates = !allow_duplicates && !collection.is_idempotent;
    let deliveries = (1..=collection.deliveries.len()).map(|number| {
        let mut clients = clients.clone();
        clients[1] = format!("{}-{name}", delivery_reader(number));
        DerivedInvariant::Delivered { clients, lag: lag.max(DELIVERY_LAG) }
    });
    let deliveries = Vec::from_iter(deliveries);
    let mut all =
        vec![DerivedInvariant::Set { clients, lag, allow_duplicates, allow_retry_duplicates }];
    all.extend(deliveries);

    if let Some(FinalStatus { field, value }) = &collection.status {
        all.push(DerivedInvariant::Finishes {
            clients: vec![format!("write-{name}"), format!("status-{name}")],
            id: path.key().to_owned(),
            field: field.clone(),
            value: value.clone(),
            within: collection.is_queued.then_some(lag),
        });
    }
    all
}

fn unchecked_duplicates(collection: &VerifiedCollection) -> Option<UncheckedRequest> {
    let reason = match &collection.read_back {
        ReadBack { paging: Paging::ById(..), .. } => "a read by id cannot find them",
        ReadBack { has_marked_items: true, .. } => "existing items have the same values",
        _ => return None,
    };
    Some(UncheckedRequest::new(format!("duplicates of {}", collection.write.name()), reason))
}

fn note(collection: &VerifiedCollection) -> String {
    let VerifiedCollection { write, read_back, .. } = collection;
    let mut note = format!(
        "{} adds items, and their `{}` is read back with {}",
        write.name(),
        read_back.path.key(),
        read_back.step.name()
    );
    if collection.is_queued {
        note += "; an item is lost only if it is still missing after 70 min, because the status of a write is 202";
    }
    note.extend(
        collection
            .deliveries
            .iter()
            .map(|(it, _)| format!("; {} must return each at least once", it.name())),
    );
    let status = collection.status.iter();
    note.extend(status.map(|it| format!("; each item must reach `{}: {}`", it.field, it.value)));
    note
}
