//! The setup work that is done once for all sandboxes of a run.

use std::sync::{Arc, OnceLock};

use squall_host::Mutex;

use crate::rootfs::LayerCache;
use crate::spawn::{ProcessNamespaces, SpawnError, SpawnPlan, Spawner};
use crate::timestamps::watcher::WriteWatcher;

/// State that makes every sandbox after the first cheaper to start. Guests cannot observe it. Use
/// one for each run, because it assumes that the local machine's files and mounts do not change.
#[derive(Default)]
pub struct SandboxCache {
    pub(crate) layers: LayerCache,
    pub(crate) writes: Arc<Mutex<WriteWatcher>>,
    pub(crate) seccomp_filter: OnceLock<Vec<u8>>,
    pub(crate) tracking_filter: OnceLock<Vec<u8>>,
    spawner: Mutex<Option<Spawner>>,
}

impl SandboxCache {
    /// See [`Spawner::spawn`].
    pub(crate) fn spawn(
        &self,
        plan: &SpawnPlan,
        namespaces: ProcessNamespaces<'_>,
    ) -> Result<i32, SpawnError> {
        match &mut *self.spawner.lock() {
            Some(spawner) => spawner.spawn(plan, namespaces),
            none => none.insert(Spawner::new()?).spawn(plan, namespaces),
        }
    }
}
