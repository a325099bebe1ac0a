//! Background processes started by emulated commands, such as the server that `pg_ctl start`
//! launches. They run until the host's main process (the container's init) exits.
//!
//! Only emulators use this; in production, commands start real processes. Out of scope: restarts,
//! users, process groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

use crate::Mutex;
use crate::shutdown::{Shutdown, Trigger};

/// The first pid to assign.
const FIRST: i32 = 100;

/// A signal for a background process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackgroundSignal {
    /// SIGHUP: reload the configuration.
    Hangup,
    /// SIGUSR1: check for signal files.
    User,
    /// SIGINT or SIGTERM: shut down gracefully.
    Terminate,
    /// SIGQUIT or SIGKILL: exit immediately, without logging or writing anything.
    Kill,
}

/// A host's table of background processes. Clones share it.
#[derive(Clone, Default)]
pub struct BackgroundProcesses(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    last: i32,
    processes: BTreeMap<i32, Process>,
}

struct Process {
    signals: SignalReceivers,
    trigger: Trigger,
    task: AbortHandle,
    ended: watch::Receiver<bool>,
}

/// The pid and signal receivers passed to a background process.
#[derive(Clone)]
pub struct SignalReceivers {
    /// The process id.
    pub pid: i32,
    /// Triggered by SIGINT or SIGTERM.
    pub shutdown: Shutdown,
    /// Notified on each SIGHUP.
    pub hangup: Arc<Notify>,
    /// Notified on each SIGUSR1.
    pub user: Arc<Notify>,
}

impl BackgroundProcesses {
    /// Spawns a background process and returns its pid. Must be called from a task on the host.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime.
    pub fn start<F, Fut>(&self, run: F) -> i32
    where
        F: FnOnce(SignalReceivers) -> Fut,
        Fut: Future<Output = ()> + Send + 'static,
    {
        let mut state = self.0.lock();
        state.processes.retain(|_, p| !p.task.is_finished());
        state.last = state.last.max(FIRST - 1) + 1;
        let pid = state.last;
        let (trigger, shutdown) = Shutdown::new();
        let signals =
            SignalReceivers { pid, shutdown, hangup: Arc::default(), user: Arc::default() };
        let (end, ended) = watch::channel(false);
        let running = run(signals.clone());
        let task = tokio::spawn(async move {
            // The sender is dropped with the task, so waiters also wake when the process is killed.
            let _end = end;
            running.await;
        });
        let process = Process { signals, trigger, task: task.abort_handle(), ended };
        state.processes.insert(pid, process);
        pid
    }

    /// Returns true if the process `pid` is running.
    pub fn is_running(&self, pid: i32) -> bool {
        let state = self.0.lock();
        let process = state.processes.get(&pid);
        process.is_some_and(|process| !process.task.is_finished())
    }

    /// Sends a signal to a process. Returns false if it is not running.
    pub fn signal(&self, pid: i32, signal: BackgroundSignal) -> bool {
        let state = self.0.lock();
        let process = state.processes.get(&pid);
        let Some(process) = process.filter(|process| !process.task.is_finished()) else {
            return false;
        };
        match signal {
            BackgroundSignal::Hangup => process.signals.hangup.notify_one(),
            BackgroundSignal::User => process.signals.user.notify_one(),
            BackgroundSignal::Terminate => process.trigger.request(),
            BackgroundSignal::Kill => process.task.abort(),
        }
        true
    }

    /// Waits until the process has exited. Cancel safe.
    pub async fn wait(&self, pid: i32) {
        let ended = self.0.lock().processes.get(&pid).map(|p| p.ended.clone());
        if let Some(mut ended) = ended {
            // No value is ever sent; the channel closes when the process exits.
            while ended.changed().await.is_ok() {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn process_exits_on_terminate_or_kill() {
        let background = BackgroundProcesses::default();
        let graceful =
            background.start(|signals| async move { signals.shutdown.requested().await });
        let deaf = background.start(|_| std::future::pending());
        assert!(background.is_running(graceful) && background.is_running(deaf));
        assert!(background.signal(graceful, BackgroundSignal::Terminate));
        background.wait(graceful).await;
        assert!(!background.is_running(graceful));
        assert!(background.signal(deaf, BackgroundSignal::Kill));
        background.wait(deaf).await;
        assert!(!background.is_running(deaf));
        assert!(!background.signal(deaf, BackgroundSignal::Kill));
    }
}
