//! One run: a fresh thread that simulates, and a watchdog beside it.

use std::future::Future;
use std::io::Write;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use squall_host::Mutex;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::layer::{Layer, SubscriberExt};

use crate::broken::{self, TestbedFailure};
use crate::control::Control;
use crate::engine::{Engine, RunProgress};
use crate::kernel::WrongPort;
use crate::log::{LineObserver, LogCapture, SharedLines};
use crate::{assumptions, boundary};
use squall_fault::Link;

use crate::observe::NetworkObserver;
use crate::time::ns;

/// The frames of services that are not optimised are large, and a test's thread has 2 MiB by default.
const STACK_BYTES: usize = 16 << 20;

pub struct Config {
    /// Decides everything that the story leaves open.
    pub seed: u64,
    /// What names of hosts may begin with that is not to decide anything, such as the name of a folder.
    pub prefix: String,
    /// Virtual time at the start, since 1970.
    pub epoch: Duration,
    /// Between any two hosts, in each direction, unless the story sets it apart.
    pub link: Link,
    /// Whether the story may switch a host off. If not, nothing is kept for that.
    pub may_lose_power: bool,
    /// Virtual time after which a story that goes on is broken.
    pub virtual_limit: Duration,
    /// Real time without an event after which a host is held to block.
    pub stall_limit: Duration,
    /// What `tracing` events are kept.
    pub log_level: LevelFilter,
    /// Who is given what processes say, in order.
    pub reader: LineObserver,
    /// Where the trace is written as text.
    pub trace: Option<Box<dyn Write + Send>>,
    /// Who is told what happens on the network.
    pub observer: Option<NetworkObserver>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            seed: 0,
            prefix: String::new(),
            epoch: Duration::from_secs(1_735_689_600), // 2025-01-01 00:00:00 UTC
            link: Link::default(),
            may_lose_power: true,
            virtual_limit: Duration::from_secs(24 * 3_600),
            stall_limit: Duration::from_secs(60), // a real program may compute that long
            log_level: LevelFilter::INFO,
            reader: Box::new(|_, _| ()),
            trace: None,
            observer: None,
        }
    }
}

#[derive(Clone, Debug)]
pub struct SimulationOutcome<T> {
    pub value: T,
    pub events: u64,
    pub elapsed: Duration,
    /// The same for two runs that are the same.
    pub trace_hash: u64,
    /// Ports at which hosts were asked, and where nobody has ever listened.
    pub wrong_ports: Vec<WrongPort>,
}

/// Installs the panic hook and runs the engine's self-test, once per process. [`run`] calls it; call it earlier to avoid
/// repeating the work in every forked child.
///
/// # Errors
///
/// Returns an error if tokio, mio or std does not behave as the engine assumes.
pub fn prepare() -> Result<(), TestbedFailure> {
    static SELF_TEST: OnceLock<Result<(), String>> = OnceLock::new(); // process-wide: a property of the build
    let result = SELF_TEST.get_or_init(|| {
        broken::catch_panics();
        boundary::warm();
        assumptions::verify()
    });
    result.clone().map_err(|what| TestbedFailure { host: "self-test".to_owned(), at_ns: 0, what })
}

/// Runs a story to its end on a thread of its own.
///
/// # Errors
///
/// [`TestbedFailure`] if a simulated task panicked, opened a real socket, started a thread or blocked, or
/// if nothing can happen any more while the story waits. After a host has blocked, its thread is
/// left behind: the process should end.
pub fn run<T, F, Fut>(config: Config, story: F) -> Result<SimulationOutcome<T>, TestbedFailure>
where
    T: Send + 'static,
    F: FnOnce(Control) -> Fut + Send + 'static,
    Fut: Future<Output = T> + Send + 'static,
{
    prepare()?;
    let progress = Arc::new(RunProgress::default());
    let stall_limit = config.stall_limit;
    let (sender, receiver) = sync_channel(1);
    let seen = progress.clone();
    let simulating = std::thread::Builder::new().stack_size(STACK_BYTES);
    let simulating = simulating.spawn(move || {
        // Whoever waits may have given up on a blocked host.
        let _ = sender.send(simulate(config, story, seen));
    });
    if let Err(error) = simulating {
        let what = format!("no thread to simulate on: {error}");
        return Err(stuck(&progress, &what));
    }
    let mut events = 0;
    let mut since = Instant::now();
    loop {
        match receiver.recv_timeout(stall_limit / 10) {
            Ok(result) => return result,
            Err(RecvTimeoutError::Disconnected) => {
                return Err(stuck(&progress, "the engine itself panicked"));
            }
            Err(RecvTimeoutError::Timeout) => {
                let now = progress.events.load(Ordering::Relaxed);
                if now != events {
                    (events, since) = (now, Instant::now());
                } else if since.elapsed() >= stall_limit {
                    let what = format!("blocked the simulation for {stall_limit:?} of real time");
                    return Err(stuck(&progress, &what));
                }
            }
        }
    }
}

fn stuck(progress: &RunProgress, what: &str) -> TestbedFailure {
    TestbedFailure {
        host: progress.host_name(),
        at_ns: progress.now_ns.load(Ordering::Relaxed),
        what: what.to_owned(),
    }
}

fn simulate<T, F, Fut>(
    config: Config,
    story: F,
    progress: Arc<RunProgress>,
) -> Result<SimulationOutcome<T>, TestbedFailure>
where
    T: Send + 'static,
    F: FnOnce(Control) -> Fut,
    Fut: Future<Output = T> + Send + 'static,
{
    let start_ns = ns(config.epoch).max(1);
    let lines = SharedLines::default();
    let capture = LogCapture(lines.clone()).with_filter(config.log_level);
    let subscriber = tracing_subscriber::registry().with(capture);
    let control = Control::new(start_ns);
    let seed = config.seed;
    let mut engine = Engine::new(config, start_ns, control.clone(), lines, progress);
    let value = Arc::new(Mutex::new(None));
    let result = tracing::subscriber::with_default(subscriber, || {
        boundary::enter(seed, start_ns);
        let story = story(control);
        let slot = value.clone();
        let result = engine.run(Box::pin(async move {
            let value = story.await;
            *slot.lock() = Some(value);
        }));
        engine.stop();
        boundary::leave();
        result
    });
    result?;
    let flushed = engine.trace.finish();
    let value = value.lock().take();
    let broken = |what: String| TestbedFailure {
        host: "story".to_owned(),
        at_ns: engine.elapsed_ns(),
        what,
    };
    flushed.map_err(|error| broken(format!("cannot write the trace: {error}")))?;
    Ok(SimulationOutcome {
        value: value.ok_or_else(|| broken("ended without a result".to_owned()))?,
        events: engine.events,
        elapsed: Duration::from_nanos(engine.elapsed_ns()),
        trace_hash: engine.trace.hash,
        wrong_ports: engine.wrong_ports(),
    })
}
