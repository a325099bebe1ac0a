//! Observes a run without changing it.
//!
//! | module | contents |
//! |---|---|
//! | `cores` | core files |
//! | `pcap` | the packets of a run as a pcapng file |
//! | `frame` | a packet as an Ethernet frame |
//! | `events` | the events that a causality analysis lists |

mod cores;
mod events;
mod frame;
mod pcap;

use std::fs::File;
use std::io::{self, BufWriter};
use std::sync::Arc;
use std::time::Duration;

use squall_host::Mutex;
use squall_platform_simulated::ContainerExec;
use squall_platform_simulated::hooks::{
    CallObserver, GuestBreakpoint, RunHooks, StoppedGuest, run_plan, unwind,
};
use squall_record::causality::RunEvent;
use squall_record::dump::{CoreFile, StackDump};
use squall_record::{Pods, RunRecord};
use squall_runner::{ProgressListener, RunError, RunOptions};
use squall_scenario::plan::ScenarioPlan;

pub use cores::CoreRequest;
use pcap::PacketCapture;

/// What to observe in a run.
#[derive(Debug, Default)]
pub struct InspectionRequest {
    /// Receives all packets, in the pcapng format.
    pub capture: Option<File>,
    pub guests: Option<GuestStateRequest>,
}

/// What to read from the guests, and when.
#[derive(Debug)]
pub struct GuestStateRequest {
    /// The time since the start of the run. Events at exactly this time have not occurred yet.
    pub at: Duration,
    /// Whether to wait for the first crash at or after that time, and to include its process.
    pub is_at_crash: bool,
    /// Whether to unwind all threads of all guests.
    pub has_stacks: bool,
    pub cores: Option<CoreRequest>,
}

/// The result of an inspection. Nothing in it is masked.
#[derive(Debug)]
pub struct Inspection {
    pub record: RunRecord,
    /// The result of writing the capture, if one was requested.
    pub capture: io::Result<()>,
    /// `None` if it was not requested, or if the run ended earlier.
    pub guests: Option<GuestState>,
    lost_packets: Vec<RunEvent>,
}

#[derive(Debug)]
pub struct GuestState {
    pub stacks: Vec<StackDump>,
    pub cores: io::Result<Vec<CoreFile>>,
}

/// Runs a plan and observes it. The run has the same trace as without inspection.
pub fn inspect(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
    request: InspectionRequest,
) -> Result<Inspection, RunError> {
    let capture = request.capture.map(|file| PacketCapture::new(BufWriter::new(file)));
    let observed = Arc::new(Mutex::new((capture, Vec::new())));
    let shared = observed.clone();
    let observer: CallObserver = Box::new(move |event| {
        let (capture, lost_packets) = &mut *shared.lock();
        capture.iter_mut().for_each(|capture| capture.record(event.network));
        lost_packets.extend(events::lost_packet(event));
    });
    let state = Arc::new(Mutex::new(None));
    let result = state.clone();
    let breakpoint = request.guests.map(|request| GuestBreakpoint {
        at: request.at,
        is_at_crash: request.is_at_crash,
        on_hit: Box::new(move |guests, pods| *result.lock() = Some(request.read(guests, pods))),
    });
    let hooks = RunHooks { observer: Some(observer), breakpoint, ..RunHooks::default() };
    let record = run_plan(plan, exec, options, progress, hooks)?;
    let (capture, lost_packets) = std::mem::take(&mut *observed.lock());
    let capture = capture.map_or(Ok(()), |mut capture| capture.finish());
    let guests = state.lock().take();
    Ok(Inspection { record, capture, guests, lost_packets })
}

impl Inspection {
    /// Returns the events that a causality analysis lists, in time order. They quote the record, so
    /// mask it first.
    pub fn events(&self) -> Vec<RunEvent> {
        events::list(&self.record, &self.lost_packets)
    }
}

impl GuestStateRequest {
    fn read(self, guests: &[StoppedGuest], pods: &Pods<'_>) -> GuestState {
        let Self { at, has_stacks, cores, .. } = self;
        let cores = cores.map_or(Ok(Vec::new()), |cores| cores.write(guests, pods));
        let stacks = guests.iter().filter(|_| has_stacks).map(|guest| StackDump {
            at_us: at.as_micros() as u64,
            container: guest.container.clone(),
            cause: None,
            processes: guest.processes.iter().map(unwind).collect(),
        });
        GuestState { stacks: stacks.collect(), cores }
    }
}
