//! Observes a run without changing it.
//!
//! | module | contents |
//! |---|---|
//! | `pcap` | the packets of a run as a pcapng file |
//! | `frame` | a packet as an Ethernet frame |

mod frame;
mod pcap;

use std::fs::File;
use std::io::{self, BufWriter};
use std::sync::Arc;

use squall_engine::observe::{NetworkEvent, NetworkObserver};
use squall_host::Mutex;
use squall_record::RunRecord;
use squall_runner::{ProgressListener, RunError, RunOptions};
use squall_scenario::plan::ScenarioPlan;

use crate::{ContainerExec, run_plan};
use pcap::PacketCapture;

/// What to observe in a run.
#[derive(Debug, Default)]
pub struct InspectionRequest {
    /// Receives all packets, in the pcapng format.
    pub capture: Option<File>,
}

/// The result of an inspection. Nothing in it is masked.
#[derive(Debug)]
pub struct Inspection {
    pub record: RunRecord,
    /// The result of writing the capture, if one was requested.
    pub capture: io::Result<()>,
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
    let capture = capture.map(|capture| Arc::new(Mutex::new(capture)));
    let observer = capture.clone().map(|capture| -> NetworkObserver {
        Box::new(move |event: &NetworkEvent<'_>| capture.lock().record(event))
    });
    let record = run_plan(plan, exec, options, progress, observer, None)?;
    let capture = capture.map_or(Ok(()), |capture| capture.lock().finish());
    Ok(Inspection { record, capture })
}
