//! Measures how long the simulation thread has been stalled, independently of the machine's load.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The unit of CPU times in /proc (`USER_HZ`).
const TICK: Duration = Duration::from_millis(10);
/// A sleep with wakeups is usually a wait for a running guest, but may be one for a ptrace stop that
/// never occurs. Its duration is divided by this number.
const SUPERVISION_DIVISOR: u32 = 20;

/// The time that a thread has spent computing or asleep. It excludes the time in which the thread
/// waits for a CPU or is stopped, and most of the time in which it supervises a guest.
#[derive(Default)]
pub(crate) struct StallTimer {
    total: Duration,
    previous: Option<ThreadSample>,
}

#[derive(Clone, Copy)]
struct ThreadSample {
    cpu_time: Duration,
    is_asleep: bool,
    /// How many times the thread has gone to sleep or been stopped.
    sleeps: u64,
}

/// Returns the calling thread's directory in /proc, by a path that is valid in other threads.
pub(crate) fn thread_directory() -> Option<PathBuf> {
    fs::canonicalize("/proc/thread-self").ok()
}

impl StallTimer {
    /// Adds the stalled part of the last `interval`, and returns the total. Without /proc, the whole
    /// interval counts.
    pub(crate) fn advance(&mut self, thread: Option<&PathBuf>, interval: Duration) -> Duration {
        self.add(thread.and_then(|directory| ThreadSample::read(directory)), interval)
    }

    fn add(&mut self, sample: Option<ThreadSample>, interval: Duration) -> Duration {
        self.total += match (std::mem::replace(&mut self.previous, sample), sample) {
            (_, None) => interval,
            (None, _) => Duration::ZERO,
            (Some(old), Some(new))
                if old.is_asleep && new.is_asleep && old.sleeps == new.sleeps =>
            {
                interval
            }
            (Some(old), Some(new)) => {
                let asleep = if new.is_asleep { interval } else { Duration::ZERO };
                new.cpu_time.saturating_sub(old.cpu_time).max(asleep / SUPERVISION_DIVISOR)
            }
        };
        self.total
    }
}

impl ThreadSample {
    /// See proc_pid_stat(5) and proc_pid_status(5).
    fn read(directory: &Path) -> Option<Self> {
        let stat = fs::read_to_string(directory.join("stat")).ok()?;
        let fields = Vec::from_iter(stat.rsplit_once(") ")?.1.split(' '));
        let ticks = |index: usize| fields.get(index)?.parse::<u32>().ok();
        let status = fs::read_to_string(directory.join("status")).ok()?;
        let sleeps = status.lines().find_map(|it| it.strip_prefix("voluntary_ctxt_switches:"))?;
        Some(Self {
            cpu_time: TICK * ticks(11)? + TICK * ticks(12)?,
            is_asleep: fields[0] == "S",
            sleeps: sleeps.trim().parse().ok()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the stall in seconds after samples of `(cpu_s, is_asleep, sleeps)`, 10 s apart.
    fn stall_s(samples: [(u64, bool, u64); 3]) -> u64 {
        let mut timer = StallTimer::default();
        for (cpu_s, is_asleep, sleeps) in samples {
            let sample = ThreadSample { cpu_time: Duration::from_secs(cpu_s), is_asleep, sleeps };
            timer.add(Some(sample), Duration::from_secs(10));
        }
        timer.total.as_secs()
    }

    #[test]
    fn only_computing_and_uninterrupted_sleep_count_fully() {
        assert_eq!(stall_s([(5, true, 1), (5, true, 1), (5, true, 1)]), 20, "blocked");
        assert_eq!(stall_s([(5, false, 1), (6, false, 1), (8, false, 1)]), 3, "computing");
        assert_eq!(stall_s([(5, false, 1), (5, false, 1), (5, false, 1)]), 0, "waiting for a CPU");
        assert_eq!(stall_s([(5, true, 1), (5, true, 2), (5, true, 9)]), 1, "waiting for a guest");
    }

    #[test]
    fn running_thread_is_sampled() {
        assert!(!ThreadSample::read(&thread_directory().unwrap()).unwrap().is_asleep);
    }
}
