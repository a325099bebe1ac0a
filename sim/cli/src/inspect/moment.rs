//! The value of `--at`.

use std::str::FromStr;
use std::time::Duration;

use crate::exit::{CommandExit, inconclusive};
use crate::options::duration;

/// A virtual time in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moment {
    /// The time since the start of the run.
    Time(Duration),
    /// This long before the selected failure.
    BeforeFailure(Duration),
}

impl Moment {
    /// Returns the time since the start of the run. Prints any error.
    pub(super) fn resolve(self, failure_us: Option<u64>) -> Result<Duration, CommandExit> {
        match (self, failure_us) {
            (Self::Time(time), _) => Ok(time),
            (Self::BeforeFailure(offset), Some(at_us)) => {
                Ok(Duration::from_micros(at_us).saturating_sub(offset))
            }
            (Self::BeforeFailure(_), None) => Err(inconclusive(
                "error: the run has no failure\n  help: select a time with `--at 25s`",
            )),
        }
    }
}

impl FromStr for Moment {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let moment = match text.strip_prefix("failure") {
            Some("") => Some(Self::BeforeFailure(Duration::ZERO)),
            Some(rest) => {
                rest.strip_prefix('-').and_then(|it| duration(it).ok()).map(Self::BeforeFailure)
            }
            None => duration(text).ok().map(Self::Time),
        };
        moment.ok_or_else(|| {
            "expected a time such as 25.5s, `failure`, or an offset such as `failure-2s`".to_owned()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_offsets_from_the_failure_are_parsed() {
        let ms = Duration::from_millis;
        assert_eq!("62.5s".parse::<Moment>(), Ok(Moment::Time(ms(62_500))));
        assert_eq!("25s".parse::<Moment>(), Ok(Moment::Time(ms(25_000))));
        assert_eq!("failure".parse::<Moment>(), Ok(Moment::BeforeFailure(ms(0))));
        assert_eq!("failure-2s".parse::<Moment>(), Ok(Moment::BeforeFailure(ms(2_000))));
        for text in ["failure+2s", "failure-", "failures", "soon"] {
            assert!(text.parse::<Moment>().is_err(), "{text}");
        }
    }
}
