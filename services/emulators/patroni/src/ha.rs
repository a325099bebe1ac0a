//! The HA loop: reads the state of etcd and PostgreSQL, decides and acts (Patroni's `ha.py`).
//!
//! | module | purpose |
//! |---|---|
//! | [`inputs`] | the inputs to a decision |
//! | [`decision`] | the possible decisions |
//! | [`decide`] | the pure decision function |
//! | `cycle` | one HA cycle: observe, decide, query, decide again, act |
//! | `agent` | state shared by the loop and its background jobs |
//! | `memory` | state carried between cycles |
//! | `job` | long-running background jobs, one at a time |
//! | `observe` | collects this member's state for a cycle |
//! | `peers` | requests to other members' REST APIs |
//! | `act` | executes decisions |
//! | `demote` | demotes a primary |
//! | `data` | bootstrap, cloning, rewinding and removal of the data directory |
//! | `sync` | synchronous standbys |
//! | `history` | timeline history and claiming a new timeline |
//! | `requests` | requests from the REST API |
//! | `stop` | agent shutdown |
//!
//! # Leader fencing
//!
//! No other member can acquire the leader key before its lease expires, and etcd counts the lease
//! from its last renewal. The agent counts on its own clock from just before it sent that renewal,
//! so its deadline is earlier. Well before this deadline the agent fences itself by stopping
//! PostgreSQL, whatever the loop is doing. A leader with a stalled loop is therefore demoted just
//! like one that cannot reach etcd.

mod act;
mod agent;
mod cycle;
mod data;
pub mod decide;
pub mod decision;
mod demote;
mod history;
pub mod inputs;
mod job;
mod memory;
mod observe;
mod peers;
mod requests;
mod stop;
mod sync;

use std::sync::Arc;
use std::time::Duration;

use squall_host::Shutdown;
use squall_host::launch::BoxError;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::dcs::DcsWatcher;
use crate::view::AgentRequest;

pub(crate) use self::agent::PatroniAgent;
use self::cycle::AgentExit;

/// Runs the HA loop until shutdown is requested, then stops PostgreSQL.
///
/// # Errors
/// Fails if the data directory belongs to another cluster, or if bootstrapping a new cluster fails.
pub(crate) async fn run(
    agent: &Arc<PatroniAgent>,
    mut requests: mpsc::Receiver<AgentRequest>,
    shutdown: Shutdown,
) -> Result<(), BoxError> {
    tokio::select! {
        biased;
        () = shutdown.requested() => {
            agent.stop().await;
            Ok(())
        }
        exit = run_cycles(agent, &mut requests) => {
            agent.cancel_job().await;
            Err(exit.0.into())
        }
    }
}

/// Runs HA cycles until a fatal error occurs.
async fn run_cycles(
    agent: &Arc<PatroniAgent>,
    requests: &mut mpsc::Receiver<AgentRequest>,
) -> AgentExit {
    let mut watcher: Option<DcsWatcher> = None;
    let mut next = Instant::now();
    loop {
        match run_cycle(agent, requests).await {
            Ok(message) => agent.log.info(message),
            Err(exit) => {
                agent.log.error(&exit.0);
                return exit;
            }
        }
        let now = Instant::now();
        agent.view.update(|seen| seen.last_cycle = Some(now));
        next += agent.loop_wait();
        if next <= now {
            // Yield briefly so that other tasks can run, as Patroni does.
            tokio::time::sleep(Duration::from_millis(1)).await;
            let message = "Loop time exceeded, rescheduling immediately.";
            agent.log.warning(message);
            next = now;
        } else if wait(agent, requests, &mut watcher, next).await {
            next = Instant::now();
        }
    }
}

/// Runs one HA cycle while accepting API requests. Demotes the leader if the cycle stalls until the
/// leader key is about to expire.
async fn run_cycle(
    agent: &Arc<PatroniAgent>,
    requests: &mut mpsc::Receiver<AgentRequest>,
) -> Result<String, AgentExit> {
    let round = async {
        agent.process_requests().await;
        agent.cycle().await
    };
    tokio::pin!(round);
    loop {
        tokio::select! {
            biased;
            ended = &mut round => return ended,
            Some(request) = requests.recv() => agent.enqueue_request(request),
            () = agent.fence_deadline() => break,
        }
    }
    // Abandon whatever the cycle was waiting for.
    Ok(agent.demote_overdue().await)
}

/// Waits for the next cycle. Returns true if an event woke the loop early.
async fn wait(
    agent: &Arc<PatroniAgent>,
    requests: &mut mpsc::Receiver<AgentRequest>,
    watcher: &mut Option<DcsWatcher>,
    next: Instant,
) -> bool {
    let revision = agent.cluster().map_or(0, |cluster| cluster.revision);
    let watcher = watcher.get_or_insert_with(|| agent.dcs.watcher(revision));
    loop {
        let time = next.saturating_duration_since(Instant::now());
        tokio::select! {
            biased;
            () = agent.fence_deadline() => return true,
            () = agent.wake.notified() => return true,
            // A request notifies `wake` itself if it needs a cycle.
            Some(request) = requests.recv() => agent.enqueue_request(request),
            changed = watcher.changed(revision, time) => return changed,
        }
    }
}
