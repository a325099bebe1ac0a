//! After all faults are healed: one more write, the reads of every node, and `nodes-serve`.

use std::time::Duration;

use futures::future::join_all;
use squall_fault::disk::DiskEffect;
use squall_record::{Fault, HostFault, PropertyExample, PropertyKind, Symptom};
use squall_scenario::file::property::NODES_SERVE;
use squall_scenario::units::text::duration;
use tokio::time::Instant;

use super::client::RequestError;
use super::{Workload, pause_since};
use crate::journal::micros;

/// For each node, `Ok` if an attempt has succeeded, and otherwise the last error.
type NodeResults = Vec<Result<(), RequestError>>;

impl Workload<'_> {
    /// Reads all nodes until each has served a read and one has accepted a write. Then continues
    /// until `has_passed` returns true, for at most `lag`.
    pub(in crate::runner) async fn finish(&self, lag: Duration, has_passed: impl Fn() -> bool) {
        let (start, limit) = (Instant::now(), self.runner.scenario.system.startup_timeout);
        let had_written = self.state.lock().has_written;
        let (mut writes, mut reads) = (NodeResults::new(), NodeResults::new());
        loop {
            let is_last = start.elapsed() >= limit;
            // A node that returns this write has caught up.
            if !writes.iter().any(Result::is_ok) {
                writes = self.write_nodes().await;
            }
            let mut earlier = std::mem::take(&mut reads).into_iter();
            reads.extend(
                self.read_nodes()
                    .await
                    .into_iter()
                    .map(|result| earlier.next().filter(Result::is_ok).unwrap_or(result)),
            );
            if is_last || (writes.iter().any(Result::is_ok) && reads.iter().all(Result::is_ok)) {
                break;
            }
            pause_since(start).await;
        }
        self.evaluate(&writes, &reads, had_written).await;
        let (start, mut is_last) = (Instant::now(), !reads.iter().any(Result::is_ok));
        while !is_last && !has_passed() {
            pause_since(start).await;
            is_last = start.elapsed() >= lag;
            self.read_nodes().await;
        }
    }

    async fn write_nodes(&self) -> NodeResults {
        let writes = self.node_clients().iter().map(async |client| {
            let request = self.state.lock().generator.write();
            client.lock().await.perform(self, &request, self.config.timeout()).await
        });
        join_all(writes).await
    }

    async fn read_nodes(&self) -> NodeResults {
        let clients = self.node_clients().iter();
        join_all(clients.map(async |client| self.read_all(&mut *client.lock().await).await)).await
    }

    /// Evaluates `nodes-serve`. `had_written` is true if a write succeeded during the phases.
    async fn evaluate(&self, writes: &NodeResults, reads: &NodeResults, had_written: bool) {
        let runner = self.runner;
        if !runner.scenario.default_properties.nodes_serve {
            return;
        }
        let unread = reads.iter().enumerate().find_map(|(at, it)| Some((at, it.as_ref().err()?)));
        let unwritten = writes.iter().all(Result::is_err).then(|| writes[0].as_ref().err());
        let (what, index, error) = match (unread, unwritten.flatten()) {
            (Some((index, error)), _) => ("read", index, error),
            (None, Some(error)) => ("write", 0, error),
            (None, None) => {
                runner.journal.reports().properties.entry(NODES_SERVE, PropertyKind::Default);
                return;
            }
        };
        let on = match what {
            "write" if self.nodes.len() > 1 => " on any node".to_owned(),
            _ => self.clients[index].lock().await.on_node(),
        };
        let limit = duration(runner.scenario.system.startup_timeout);
        let detail = format!("no {what} succeeded{on} within {limit} after healing: {error}");
        let doubt = if error.platform().is_some() {
            Some("")
        } else if what == "write" && !had_written {
            Some("; no earlier write succeeded either")
        } else {
            self.has_storage_fault().then_some("; a node may stop serving after a storage fault")
        };
        let properties = &mut runner.journal.reports().properties;
        let state = properties.entry(NODES_SERVE, PropertyKind::Default);
        if let Some(doubt) = doubt {
            return state.mark_inconclusive(detail + doubt);
        }
        let example = PropertyExample {
            at_us: micros(runner.platform.now()),
            container: self.nodes.get(index).unwrap_or(&self.config.service.value).as_str().into(),
            details: Default::default(),
            exit_status: None,
        };
        let symptom = Symptom { class: what.into(), message: error.cause(), ..Symptom::default() };
        state.evaluate(false, detail, example, Some(symptom));
    }

    /// Returns true if a fault has damaged files or failed disk operations. A system may then refuse
    /// to serve, in order to protect its data.
    fn has_storage_fault(&self) -> bool {
        self.runner.journal.with(|events, _| {
            events.iter().filter_map(|it| it.event.fault()).any(|fault| match fault {
                Fault::Damage(_) => true,
                Fault::Host(HostFault::Disk(rules)) => {
                    rules.iter().any(|rule| !matches!(rule.effect, DiskEffect::Delay(_)))
                }
                _ => false,
            })
        })
    }
}
