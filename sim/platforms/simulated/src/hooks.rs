//! The interface through which other crates observe a run.

use std::sync::Arc;

pub use crate::call_log::{Call, CallEnd, CallLog, CallObserver, LoggedEvent};
pub use crate::failpoints::FileObserver;
pub use crate::guests::{GuestBreakpoint, StoppedGuest, language_runtime, unwind};
pub use crate::host_table::HostTable;
pub use crate::run::run_plan;
use crate::shell::ShellSession;

/// Optional additions to a run. Only a shell affects it.
#[derive(Default)]
pub struct RunHooks {
    pub observer: Option<CallObserver>,
    /// Receives the file writes of guests, at the same cost as
    /// [`squall_runner::RunOptions::event_counts`].
    pub file_writes: Option<Arc<dyn FileObserver>>,
    pub breakpoint: Option<GuestBreakpoint>,
    pub shell: Option<ShellSession>,
}
