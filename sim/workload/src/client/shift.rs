//! Shifts a client's requests in time, so that the seed determines where a fault falls between two
//! requests.
//!
//! The first request is not shifted: steps at the start of a phase may depend on it.

use std::time::Duration;

use squall_fault::SeededRandom;
use squall_scenario::timeline::{PaceStretch, PartEnd};

/// A request is not shifted closer than this to the end of its phase, because timers fire late.
const MARGIN: Duration = Duration::from_millis(3);

/// The shift of one client. The default does not shift any request.
#[derive(Clone, Debug, Default)]
pub struct ClientShift {
    /// The first output of this stream is the shift, as a fraction of the time between two requests.
    /// It is computed for each request, because reseeding the run changes it.
    random: Option<SeededRandom>,
    /// The end of each phase, relative to the start of the timeline segment.
    phase_ends: Vec<Duration>,
}

impl ClientShift {
    pub fn new(seed: u64, client: &str, segment_end: &PartEnd) -> Self {
        let phase_ends = match segment_end {
            PartEnd::On(phases) => phases.iter().map(|(_, to)| *to).collect(),
            _ => Vec::new(),
        };
        Self { random: Some(SeededRandom::new(seed, &format!("shift of {client}"))), phase_ends }
    }

    /// Returns the delay of the request that is scheduled for `at`, if requests are `interval`
    /// apart. The request stays in its phase.
    pub(super) fn delay(
        &self,
        at: Duration,
        interval: Duration,
        stretch: &PaceStretch,
    ) -> Duration {
        if at == stretch.from {
            return Duration::ZERO;
        }
        let phase_end = self.phase_ends.get(self.phase_ends.partition_point(|end| *end <= at));
        let end = phase_end.map_or(stretch.to, |end| stretch.to.min(*end));
        let fraction = self.random.clone().map_or(0.0, |mut random| random.unit());
        interval.min(end.saturating_sub(at + MARGIN)).mul_f64(fraction)
    }
}

#[cfg(test)]
mod tests {
    use squall_scenario::file::RequestPace;

    use super::*;

    #[test]
    fn shifted_request_stays_in_its_phase_and_in_order() {
        let ms = Duration::from_millis;
        let phases = PartEnd::On(vec![(ms(0), ms(1_000)), (ms(1_000), ms(2_500))]);
        for (seed, period) in (0..200).zip([ms(1), ms(20), ms(333), ms(700)].into_iter().cycle()) {
            let shift = ClientShift::new(seed, "load", &phases);
            let stretch =
                PaceStretch { from: ms(0), to: ms(2_500), pace: RequestPace::Open { period } };
            for at in (0..).map(|index| period * index).take_while(|at| *at < stretch.to) {
                let shifted = at + shift.delay(at, period, &stretch);
                assert_eq!(shifted < ms(1_000), at < ms(1_000), "{at:?} to {shifted:?}");
                assert!((at..stretch.to.min(at + period)).contains(&shifted));
            }
        }
    }
}
