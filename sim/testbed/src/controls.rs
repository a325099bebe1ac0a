//! Runs each control of a scenario at most once, also if child processes execute the runs.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use rustix::fs::{FlockOperation, MemfdFlags, fcntl_lock, memfd_create};
use rustix::io::retry_on_intr;
use squall_check::verdict::ControlResult;
use squall_scenario::Scenario;
use squall_scenario::file::write::write;
use xxhash_rust::xxh3::xxh3_128;

/// The results of controls, as lines of JSON in an anonymous file that child processes inherit.
/// Without a file, every run executes its own controls.
#[derive(Clone, Debug)]
pub(crate) struct ControlCache(Option<Arc<File>>);

impl ControlCache {
    pub(crate) fn new() -> Self {
        Self(memfd_create("controls", MemfdFlags::CLOEXEC).ok().map(|fd| Arc::new(fd.into())))
    }

    /// Returns the result of a control, and calls `run` if there is none. Other processes wait
    /// meanwhile. The kernel releases the lock of a process that is killed.
    pub(crate) fn get_or_run<E>(
        &self,
        control: &Scenario,
        run: impl FnOnce() -> Result<ControlResult, E>,
    ) -> Result<ControlResult, E> {
        let lock = |file: &File, operation| retry_on_intr(|| fcntl_lock(file, operation)).is_ok();
        let Some(file) = self.0.as_deref().filter(|it| lock(it, FlockOperation::LockExclusive))
        else {
            return run();
        };
        let text = format!("{:?}\n{}", control.control, write(control, ""));
        let result = read_or_append(file, xxh3_128(text.as_bytes()), run);
        lock(file, FlockOperation::Unlock);
        result
    }
}

fn read_or_append<E>(
    file: &File,
    key: u128,
    run: impl FnOnce() -> Result<ControlResult, E>,
) -> Result<ControlResult, E> {
    let length = file.metadata().map_or(0, |it| it.len());
    let mut bytes = vec![0; length as usize];
    // An entry that cannot be read or written only makes the control run again.
    drop(file.read_exact_at(&mut bytes, 0));
    let lines = bytes.split(|byte| *byte == b'\n');
    let mut entries = lines.filter_map(|it| serde_json::from_slice::<(u128, _)>(it).ok());
    if let Some((_, result)) = entries.find(|(other, _)| *other == key) {
        return Ok(result);
    }
    let result = run()?;
    let line = serde_json::to_string(&(key, &result)).unwrap_or_default();
    drop(file.write_all_at(format!("\n{line}").as_bytes(), length));
    Ok(result)
}

#[cfg(test)]
mod tests {
    use squall_check::verdict::Control;

    use super::*;

    #[test]
    fn control_runs_once_unless_it_fails() {
        let text = "scenario: x\nsystem: {compose: compose.yaml}";
        let scenario = Scenario::read("x.yaml".into(), text).unwrap();
        let time = std::time::Duration::from_secs(8);
        let negative = Control::Negative { delay: time, command_timeout: time };
        let [baseline, negative] = [Control::Baseline, negative]
            .map(|control| Scenario { control: Some(control), ..scenario.clone() });
        let cache = ControlCache::new();
        let result = Ok(ControlResult::default());
        assert_eq!(cache.get_or_run(&baseline, || Err("failed")), Err("failed"));
        assert_eq!(cache.get_or_run(&baseline, || result.clone()), result);
        assert_eq!(cache.clone().get_or_run(&baseline, || Err("repeated")), result);
        assert_eq!(cache.get_or_run(&negative, || Err("not cached")), Err("not cached"));
    }
}
