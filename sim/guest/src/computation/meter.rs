//! Measures the real CPU time of threads that neither block nor poll, from the watchdog's samples.
//! Nothing here may affect the simulation.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::processes::ThreadId;

#[derive(Default)]
pub(crate) struct ComputationMeter {
    bursts: BTreeMap<ThreadId, CpuBurst>,
    /// The thread that was sampled last, and the CPU time of its process then.
    previous: Option<(ThreadId, Duration)>,
}

/// The state of a sandbox while one of its threads is running.
#[derive(Clone, Copy)]
pub(crate) struct CpuSample {
    /// The real CPU time of the thread's process, in user mode.
    pub(crate) user_time: Duration,
    /// The guest's monotonic time.
    pub(crate) now_ns: u64,
    /// The number of bytes written to each of the process's logged pipes.
    pub(crate) log_bytes: [u64; 4],
    pub(crate) fast_polls_left: u64,
}

/// A period in which a thread has not blocked, polled or loaded code.
pub(crate) struct CpuBurst {
    pub(crate) began_ns: u64,
    pub(crate) cpu_time: Duration,
    pub(crate) longest_segment: BurstSegment,
    /// The address at which the thread was last interrupted.
    pub(crate) address: Option<u64>,
    /// The description of an address of this burst, once one was needed.
    pub(crate) place: Option<String>,
    segment: BurstSegment,
    fast_polls_left: u64,
}

/// The part of a burst between two writes to the log.
#[derive(Clone, Copy)]
pub(crate) struct BurstSegment {
    pub(crate) began_ns: u64,
    pub(crate) log_bytes: [u64; 4],
    pub(crate) cpu_time: Duration,
}

impl ComputationMeter {
    /// Adds a sample of a running thread, and returns its burst.
    pub(crate) fn sample(&mut self, thread: ThreadId, sample: CpuSample) -> &mut CpuBurst {
        let previous = self.previous.replace((thread, sample.user_time));
        let burst = self.bursts.entry(thread).or_insert_with(|| CpuBurst::new(sample));
        // The count is also zero while the fast path is disabled.
        if (1..burst.fast_polls_left).contains(&sample.fast_polls_left) {
            *burst = CpuBurst::new(sample);
        } else if let Some((_, before)) = previous.filter(|(sampled, _)| *sampled == thread) {
            burst.extend(sample, sample.user_time.saturating_sub(before));
        }
        burst
    }

    pub(crate) fn burst(&mut self, thread: ThreadId) -> Option<&mut CpuBurst> {
        self.bursts.get_mut(&thread)
    }

    pub(crate) fn end_burst(&mut self, thread: ThreadId) {
        self.bursts.remove(&thread);
        self.previous.take_if(|(sampled, _)| *sampled == thread);
    }
}

impl CpuBurst {
    fn new(sample: CpuSample) -> Self {
        let segment = BurstSegment::new(sample);
        Self {
            began_ns: sample.now_ns,
            cpu_time: Duration::ZERO,
            longest_segment: segment,
            address: None,
            place: None,
            segment,
            fast_polls_left: sample.fast_polls_left,
        }
    }

    fn extend(&mut self, sample: CpuSample, time: Duration) {
        if sample.log_bytes != self.segment.log_bytes {
            self.segment = BurstSegment::new(sample);
        }
        self.cpu_time += time;
        self.segment.cpu_time += time;
        self.fast_polls_left = sample.fast_polls_left;
        if self.segment.cpu_time > self.longest_segment.cpu_time {
            self.longest_segment = self.segment;
        }
    }
}

impl BurstSegment {
    fn new(sample: CpuSample) -> Self {
        Self { began_ns: sample.now_ns, log_bytes: sample.log_bytes, cpu_time: Duration::ZERO }
    }
}
