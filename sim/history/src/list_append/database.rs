//! A simulated database that generates list-append histories, for tests and benchmarks.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_record::{Operation, Outcome};

/// The concurrency control of the database. In every mode, an append locks its key until the
/// transaction ends, and a transaction that cannot get a lock aborts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Isolation {
    ReadUncommitted,
    ReadCommitted,
    /// Reads from a snapshot. Aborts if a key that it appends to has changed since.
    Snapshot,
    /// Like `Snapshot`, but a writer also aborts if a key that it read has changed.
    Serializable,
}

/// Which commits a snapshot must include.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Freshness {
    Any,
    Session,
    Latest,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Workload {
    pub isolation: Isolation,
    pub freshness: Freshness,
    pub transactions: usize,
    pub processes: usize,
    /// The number of keys in use at a time. A key is replaced after [`APPENDS_PER_KEY`] appends.
    pub keys: usize,
    pub seed: u64,
}

const APPENDS_PER_KEY: usize = 32;

impl Workload {
    /// Runs the workload, interleaving the processes' micro-operations at random.
    pub(crate) fn run(self) -> Vec<Operation> {
        let mut database = Database {
            workload: self,
            random: self.seed,
            generated: vec![0; self.keys],
            committed: BTreeMap::new(),
            locks: BTreeMap::new(),
            commits: 0,
            sessions: vec![0; self.processes],
            history: Vec::new(),
            index: 0,
        };
        let mut running: Vec<Option<Transaction>> = (0..self.processes).map(|_| None).collect();
        while database.history.len() < self.transactions || running.iter().any(Option::is_some) {
            let process = database.below(self.processes);
            running[process] = match running[process].take() {
                Some(transaction) => database.step(transaction),
                None => {
                    (database.history.len() < self.transactions).then(|| database.begin(process))
                }
            };
        }
        database.history
    }
}

/// Returns an indeterminate `txn` operation that has not completed.
pub(crate) fn invocation(process: usize, input: Value, invoke_index: u64) -> Operation {
    Operation {
        source: "tests".into(),
        process: process.to_string().into(),
        f: "txn".into(),
        input,
        output: Value::Null,
        key: Value::Null,
        node: None,
        outcome: Outcome::Indeterminate,
        error: None,
        invoked_us: invoke_index * 1000,
        invoke_index,
        complete_index: None,
        owner: Default::default(),
    }
}

struct Database {
    workload: Workload,
    random: u64,
    /// The number of appends generated for each key slot.
    generated: Vec<usize>,
    /// By key: each element and the number of its commit.
    committed: BTreeMap<usize, Vec<(usize, usize)>>,
    /// By key: the transaction that holds the lock, and its uncommitted elements.
    locks: BTreeMap<usize, (usize, Vec<usize>)>,
    commits: usize,
    /// By process: the number of commits at the end of its last transaction.
    sessions: Vec<usize>,
    history: Vec<Operation>,
    index: u64,
}

struct Transaction {
    id: usize,
    process: usize,
    snapshot: usize,
    /// Each key, and the element if the micro-operation is an append.
    micro_ops: Vec<(usize, Option<usize>)>,
    results: Vec<Value>,
}

impl Database {
    fn begin(&mut self, process: usize) -> Transaction {
        let micro_ops: Vec<_> = (0..=self.below(4)).map(|_| self.generate()).collect();
        let input = micro_ops.iter().map(|(key, element)| {
            json!([if element.is_some() { "append" } else { "r" }, key, element])
        });
        self.index += 1;
        self.history.push(invocation(process, input.collect(), self.index));
        let stale = self.commits.saturating_sub(self.below(4));
        let snapshot = match self.workload.freshness {
            Freshness::Any => stale,
            Freshness::Session => stale.max(self.sessions[process]),
            Freshness::Latest => self.commits,
        };
        Transaction {
            id: self.history.len() - 1,
            process,
            snapshot,
            micro_ops,
            results: Vec::new(),
        }
    }

    fn generate(&mut self) -> (usize, Option<usize>) {
        let slot = self.below(self.workload.keys);
        let count = self.generated[slot];
        let is_append = self.below(2) == 0;
        self.generated[slot] += usize::from(is_append);
        let key = count / APPENDS_PER_KEY * self.workload.keys + slot;
        (key, is_append.then_some(count % APPENDS_PER_KEY))
    }

    /// Runs the next micro-operation, or ends the transaction and returns `None`.
    fn step(&mut self, mut transaction: Transaction) -> Option<Transaction> {
        let result = match transaction.micro_ops.get(transaction.results.len()) {
            Some(&(key, None)) => json!(["r", key, self.read(&transaction, key)]),
            Some(&(key, Some(element))) => {
                let (owner, elements) = self.locks.entry(key).or_insert((transaction.id, vec![]));
                if *owner != transaction.id {
                    self.end(transaction, false);
                    return None;
                }
                elements.push(element);
                json!(["append", key, element])
            }
            None => {
                let commits = self.can_commit(&transaction);
                self.end(transaction, commits);
                return None;
            }
        };
        transaction.results.push(result);
        Some(transaction)
    }

    fn read(&self, transaction: &Transaction, key: usize) -> Vec<usize> {
        let isolation = self.workload.isolation;
        let has_snapshot = matches!(isolation, Isolation::Snapshot | Isolation::Serializable);
        let committed = self.committed.get(&key).into_iter().flatten();
        let visible =
            committed.filter(|(_, commit)| !has_snapshot || *commit <= transaction.snapshot);
        let uncommitted = self.locks.get(&key).filter(|(owner, _)| {
            *owner == transaction.id || isolation == Isolation::ReadUncommitted
        });
        let uncommitted = uncommitted.into_iter().flat_map(|(_, elements)| elements);
        visible.map(|(element, _)| element).chain(uncommitted).copied().collect()
    }

    fn can_commit(&self, transaction: &Transaction) -> bool {
        let is_writer = transaction.micro_ops.iter().any(|(_, element)| element.is_some());
        transaction.micro_ops.iter().all(|(key, element)| {
            let is_validated = match self.workload.isolation {
                Isolation::ReadUncommitted | Isolation::ReadCommitted => false,
                Isolation::Snapshot => element.is_some(),
                Isolation::Serializable => is_writer,
            };
            let last = self.committed.get(key).and_then(|list| list.last());
            !is_validated || last.is_none_or(|(_, commit)| *commit <= transaction.snapshot)
        })
    }

    fn end(&mut self, transaction: Transaction, commits: bool) {
        self.commits += usize::from(commits);
        for (key, (_, elements)) in self.locks.extract_if(.., |_, lock| lock.0 == transaction.id) {
            if commits {
                let list = self.committed.entry(key).or_default();
                list.extend(elements.into_iter().map(|element| (element, self.commits)));
            }
        }
        self.sessions[transaction.process] = self.commits;
        self.index += 1;
        let is_response_lost = self.below(10) == 0;
        let operation = &mut self.history[transaction.id];
        operation.complete_index = Some(self.index);
        (operation.outcome, operation.output) = match (is_response_lost, commits) {
            (true, _) => (Outcome::Indeterminate, Value::Null),
            (false, true) => (Outcome::Ok, transaction.results.into()),
            (false, false) => (Outcome::Failed, Value::Null),
        };
    }

    /// Returns a random number below `bound`, from Knuth's MMIX linear congruential generator.
    fn below(&mut self, bound: usize) -> usize {
        self.random =
            self.random.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
        (self.random >> 33) as usize % bound
    }
}
