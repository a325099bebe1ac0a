//! Executes the runs that precede the planning of others, and caches their results between commands.

use std::time::Instant;

use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_runner::RunError;
use squall_subprocess::cache::FileCache;

use crate::child::{self, ChildSettings, Progress, Reporter};
use crate::frontend::Frontend;

/// Runs `simulate` in a child process. Returns its result, or the reason why it has none.
pub(crate) fn run<T: Serialize + DeserializeOwned>(
    frontend: &dyn Frontend,
    status: &str,
    simulate: impl Fn(Reporter) -> Result<T, RunError>,
) -> Result<T, String> {
    let start = Instant::now();
    // The result determines later runs, so it must not depend on lower limits.
    let mut settings = frontend.child_settings();
    settings.real_time = settings.real_time.max(ChildSettings::DEFAULT.real_time);
    settings.memory_bytes = settings.memory_bytes.max(ChildSettings::DEFAULT.memory_bytes);
    if let Some(deadline) = frontend.deadline() {
        settings.real_time = settings.real_time.min(deadline.saturating_duration_since(start));
    }

    let work = |reporter| {
        // A test, or a command for a real platform, is not in a user namespace.
        squall_platform_simulated::become_root();
        simulate(reporter).map_err(|error| error.to_string())
    };
    let mut shown = (0, status.to_owned());
    let result = child::run(settings, work, |progress| {
        if let Some(Progress::Activity(percent, activity)) = progress {
            shown = (percent, activity);
        }
        frontend.show_status(Some((start.elapsed(), shown.0, &shown.1)));
    });
    frontend.show_status(None);
    result?
}

/// Returns the entry with this key in the cache `name`, or else the result of `compute`, which is
/// added if it `is_reusable`. Without a key, nothing is cached.
pub(crate) fn cached<T: Serialize + DeserializeOwned, E>(
    name: &str,
    key: Option<u128>,
    is_reusable: impl FnOnce(&T) -> bool,
    compute: impl FnOnce() -> Result<T, E>,
) -> Result<T, E> {
    let Some((cache, key)) = FileCache::new(name).zip(key) else { return compute() };
    let key = format!("{key:032x}");
    if let Some(value) = cache.get(&key).and_then(|text| serde_json::from_str(&text).ok()) {
        return Ok(value);
    }

    let value = compute()?;
    if is_reusable(&value)
        && let Ok(text) = serde_json::to_string(&value)
    {
        // Without the entry, the next command only repeats the run.
        drop(cache.insert(&key, &text));
    }
    Ok(value)
}
