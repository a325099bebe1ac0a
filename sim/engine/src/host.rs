//! The state of one simulated host: its kernel, disk and process.

use std::cell::Cell;
use std::net::IpAddr;
use std::ops::{Deref, Index, IndexMut};
use std::sync::Arc;
use std::task::{Poll, Waker};

use squall_fault::SeededRandom;
use squall_host::disk::Disk;
use squall_host::net::Net;
use squall_host::output::StandardOutput;
use squall_host::{Host, Mutex, Shutdown, Trigger};
use tokio::runtime::{Builder, RngSeed, Runtime, RuntimeMetrics};
use tokio::sync::oneshot;

use crate::clock::HostClock;
use crate::control::{HostId, HostSpec, JoinSpec, ProcessExit};
use crate::cpu::HostCpu;
use crate::disk::SimulatedDisk;
use crate::driver::{SharedKernel, SimulatedNet};
use crate::interpose;
use crate::kernel::Kernel;
use crate::log::{CapturedOutput, SharedLines};

thread_local! {
    /// The waker of the `block_on` call that is currently driving a runtime.
    static ROOT: Cell<Option<Waker>> = const { Cell::new(None) };
}

pub(crate) struct SimulatedHost {
    pub(crate) name: String,
    pub(crate) kernel: SharedKernel,
    net: SimulatedNet,
    /// The host whose network stack this host shares, if any.
    pub(crate) joined: Option<HostId>,
    /// The hosts that share this host's network stack.
    pub(crate) members: Vec<HostId>,
    pub(crate) disk: SimulatedDisk,
    pub(crate) handle: Host,
    pub(crate) addresses: Vec<IpAddr>,
    /// The CPU model. With `None`, computation takes no virtual time.
    pub(crate) cpu: Option<HostCpu>,
    pub(crate) random: SeededRandom,
    pub(crate) clock: HostClock,
    pub(crate) process: Option<SimulatedProcess>,
    /// Incremented for each new process, so that events for an earlier process can be ignored.
    pub(crate) incarnation: u64,
    pub(crate) last_exit: Option<ProcessExit>,
    pub(crate) exit_waiters: Vec<oneshot::Sender<ProcessExit>>,
    pub(crate) is_powered: bool,
    pub(crate) is_plugged: bool,
    /// Time of the earliest scheduled wakeup.
    pub(crate) wake_at_ns: Option<u64>,
    /// Time of the earliest scheduled kernel timer event.
    pub(crate) timer_at_ns: Option<u64>,
    /// Wakers of the tasks that the kernel has made ready since the process last ran.
    pub(crate) wakers: Vec<Waker>,
}

/// All hosts, indexed by their identifiers.
pub(crate) struct HostList(pub(crate) Vec<SimulatedHost>);

impl Deref for HostList {
    type Target = [SimulatedHost];

    fn deref(&self) -> &[SimulatedHost] {
        &self.0
    }
}

impl Index<HostId> for HostList {
    type Output = SimulatedHost;

    fn index(&self, id: HostId) -> &SimulatedHost {
        &self.0[id.0 as usize]
    }
}

impl IndexMut<HostId> for HostList {
    fn index_mut(&mut self, id: HostId) -> &mut SimulatedHost {
        &mut self.0[id.0 as usize]
    }
}

pub(crate) struct SimulatedProcess {
    runtime: Runtime,
    metrics: RuntimeMetrics,
    /// The runtime's count of remote wakeups at the last [`Self::take_remote_wakeup`].
    remote_wakeups: Cell<u64>,
    pub(crate) trigger: Trigger,
    pub(crate) shutdown: Shutdown,
    pub(crate) is_paused: bool,
}

/// How many tasks a runtime may poll before it returns to the event loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PollLimit {
    None,
    One,
    All,
}

pub(crate) enum RuntimeStatus {
    /// The runtime is idle until its next timer, if it has one.
    Parked { timer_ms: Option<u64> },
    /// The number of tasks that are ready to be polled.
    Ready(usize),
}

impl SimulatedHost {
    pub(crate) fn new(
        id: HostId,
        spec: HostSpec,
        mut random: SeededRandom,
        lines: SharedLines,
    ) -> Self {
        let kernel = Kernel::new(spec.addresses.clone(), random.next());
        let net = SimulatedNet {
            kernel: Arc::new(Mutex::new(kernel)),
            owner: id.0,
            hostname: spec.name.as_str().into(),
            member_name: None,
            nameservers: spec.nameservers.into(),
            search: spec.search.into(),
            ndots: spec.ndots,
        };
        let HostSpec { name, cpu, disk, .. } = spec;
        Self {
            addresses: spec.addresses,
            ..Self::with_net(net, JoinSpec { name, cpu, disk }, random, lines)
        }
    }

    /// Creates a host that shares the network stack of `host`.
    pub(crate) fn join(
        id: HostId,
        spec: JoinSpec,
        host: HostId,
        owner: &mut Self,
        random: SeededRandom,
        lines: SharedLines,
    ) -> Self {
        owner.members.push(id);
        let member_name = Some(spec.name.as_str().into());
        let net = SimulatedNet { owner: id.0, member_name, ..owner.net.clone() };
        Self { joined: Some(host), ..Self::with_net(net, spec, random, lines) }
    }

    fn with_net(
        net: SimulatedNet,
        spec: JoinSpec,
        mut random: SeededRandom,
        lines: SharedLines,
    ) -> Self {
        let disk = SimulatedDisk::new(spec.disk, random.branch());
        let cpu = spec.cpu.filter(|cpu| !cpu.poll.is_zero());
        let cpu = cpu.map(|cpu| HostCpu::new(cpu, random.branch()));
        let output = StandardOutput::new(CapturedOutput(lines));
        let mut handle =
            Host::new(&spec.name, Net::new(net.clone()), Disk::new(disk.clone()), output);
        if let Some(cpu) = &cpu {
            handle.cpu = cpu.meter.clone();
        }
        Self {
            name: spec.name,
            kernel: net.kernel.clone(),
            net,
            joined: None,
            members: Vec::new(),
            disk,
            handle,
            addresses: Vec::new(),
            cpu,
            random,
            clock: HostClock::TRUE,
            process: None,
            incarnation: 0,
            last_exit: None,
            exit_waiters: Vec::new(),
            is_powered: true,
            is_plugged: true,
            wake_at_ns: None,
            timer_at_ns: None,
            wakers: Vec::new(),
        }
    }

    pub(crate) fn is_online(&self) -> bool {
        self.is_powered && self.is_plugged
    }

    /// Returns true if a packet or timer has woken a task that is not yet assigned to a core.
    pub(crate) fn is_woken(&self) -> bool {
        let running = self.cpu.as_ref().map_or(0, |cpu| cpu.running);
        let ready = self.process.as_ref().map_or(0, SimulatedProcess::ready);
        !self.wakers.is_empty() && ready + self.wakers.len() > running
    }

    pub(crate) fn set_exit(&mut self, exit: &ProcessExit) {
        self.last_exit = Some(exit.clone());
        for waiter in self.exit_waiters.drain(..) {
            let _ = waiter.send(exit.clone()); // the receiver may have been dropped
        }
    }
}

impl SimulatedProcess {
    /// Creates an empty runtime seeded with `random`. If `is_metered`, polls cost CPU time, so the
    /// runtime checks its timers and I/O after each poll.
    pub(crate) fn new(random: u64, is_metered: bool) -> std::io::Result<Self> {
        let mut builder = Builder::new_current_thread();
        if is_metered {
            builder.event_interval(1);
        }
        let runtime = builder
            .enable_all()
            .rng_seed(RngSeed::from_bytes(&random.to_le_bytes())) // the branch order of select!
            .on_thread_unpark(|| {
                if let Some(root) = ROOT.take() {
                    // Makes `block_on` return instead of parking again.
                    root.wake();
                }
            })
            .build()?;
        let (trigger, shutdown) = Shutdown::new();
        Ok(Self {
            metrics: runtime.metrics(),
            runtime,
            remote_wakeups: Cell::new(0),
            trigger,
            shutdown,
            is_paused: false,
        })
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        // Boxing avoids compiling tokio's task code once per type of future.
        self.runtime.spawn(futures::FutureExt::boxed(task));
    }

    /// Wakes `wakers` and polls ready tasks, up to the limit `polls`.
    pub(crate) fn run(&self, wakers: &mut Vec<Waker>, polls: PollLimit) -> RuntimeStatus {
        interpose::arm_park();
        let mut is_first = true;
        self.runtime.block_on(std::future::poll_fn(|cx| {
            if let Some(ms) = interpose::parked() {
                return Poll::Ready(RuntimeStatus::Parked { timer_ms: u64::try_from(ms).ok() });
            }
            // Inside the runtime, a wakeup is a push to the local queue and needs no syscall.
            for waker in wakers.drain(..) {
                waker.wake();
            }
            let polls_one_task = is_first && polls == PollLimit::One;
            is_first = false;
            if polls_one_task {
                cx.waker().wake_by_ref(); // so that this future is polled again after one task
            } else if polls != PollLimit::All
                && let ready @ 1.. = self.ready()
            {
                return Poll::Ready(RuntimeStatus::Ready(ready));
            }
            ROOT.set(Some(cx.waker().clone()));
            Poll::Pending
        }))
    }

    /// Returns the number of tasks that are ready to be polled. As in tokio, tasks woken from
    /// outside the runtime run after all others.
    pub(crate) fn ready(&self) -> usize {
        self.metrics.worker_local_queue_depth(0) + self.metrics.global_queue_depth()
    }

    /// Returns true if a task was spawned or woken from outside the runtime since the last call.
    pub(crate) fn take_remote_wakeup(&self) -> bool {
        let count = self.metrics.remote_schedule_count();
        self.remote_wakeups.replace(count) != count
    }
}
