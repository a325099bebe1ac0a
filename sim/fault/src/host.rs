//! Host identifiers, the faults that stay active on a host, and how concurrent ones combine.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::clock::ClockSkew;
use crate::cpu::CpuLoad;
use crate::{Kind, RuleHit, disk, dns, http};

/// Identifies a host within one run: a container or a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HostId(pub u32);

/// A fault on a host.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum HostFault {
    Stress(Vec<CpuLoad>),
    Disk(Vec<disk::DiskRule>),
    Clock(ClockSkew),
    /// Affects inbound HTTP requests and their responses.
    Http(Vec<http::HttpRule>),
    Dns(Vec<dns::DnsRule>),
}

impl HostFault {
    pub fn kind(&self) -> Kind {
        match self {
            Self::Stress(_) => Kind::Stress,
            Self::Disk(_) => Kind::Disk,
            Self::Clock(_) => Kind::Clock,
            Self::Http(_) => Kind::Http,
            Self::Dns(_) => Kind::Dns,
        }
    }

    pub(crate) fn strength(&self) -> u128 {
        match self {
            Self::Stress(loads) => loads.iter().map(|load| u128::from(load.workers)).sum(),
            Self::Disk(rules) => rules.iter().map(disk::DiskRule::strength).sum(),
            Self::Clock(skew) => skew.offset().as_nanos(),
            Self::Http(_) | Self::Dns(_) => 0,
        }
    }

    pub(crate) fn weaker(&self, shorter: fn(Duration) -> Vec<Duration>) -> Vec<Self> {
        let shorter = |time| shorter(time).into_iter().filter(|time| !time.is_zero()).collect();
        match self {
            Self::Stress(loads) if loads.len() == 1 => {
                loads[0].weaker().map(|load| Self::Stress(vec![load])).collect()
            }
            Self::Disk(rules) if rules.len() == 1 => {
                rules[0].weaker(shorter).into_iter().map(|rule| Self::Disk(vec![rule])).collect()
            }
            Self::Clock(skew) => skew.weaker(shorter).into_iter().map(Self::Clock).collect(),
            Self::Stress(_) | Self::Disk(_) | Self::Http(_) | Self::Dns(_) => Vec::new(),
        }
    }

    /// Returns the same fault with each rule marked as not yet matched.
    #[must_use]
    pub fn with_hits_reset(mut self) -> Self {
        match &mut self {
            Self::Stress(_) | Self::Clock(_) => {}
            Self::Disk(rules) => rules.iter_mut().for_each(|rule| rule.hit = RuleHit::default()),
            Self::Http(rules) => rules.iter_mut().for_each(|rule| rule.hit = RuleHit::default()),
            Self::Dns(rules) => rules.iter_mut().for_each(|rule| rule.hit = RuleHit::default()),
        }
        self
    }

    /// Returns the reason why the fault was ineffective, if none of its rules matched anything.
    pub fn ineffective_reason(&self) -> Option<&'static str> {
        let has_matched = match self {
            Self::Stress(_) | Self::Clock(_) => true,
            Self::Disk(rules) => rules.iter().any(|rule| rule.hit.is_set()),
            Self::Http(rules) => rules.iter().any(|rule| rule.hit.is_set()),
            Self::Dns(rules) => rules.iter().any(|rule| rule.hit.is_set()),
        };
        (!has_matched).then_some(match self {
            Self::Http(_) => "received no HTTP request that matches the fault",
            Self::Dns(_) => "made no DNS lookup that matches the fault",
            _ => "made no disk operation that matches the fault",
        })
    }

    /// Returns a fault of the same kind that has no effect.
    fn healed(&self) -> Self {
        match self {
            Self::Stress(_) => Self::Stress(Vec::new()),
            Self::Disk(_) => Self::Disk(Vec::new()),
            Self::Clock(_) => Self::Clock(ClockSkew::default()),
            Self::Http(_) => Self::Http(Vec::new()),
            Self::Dns(_) => Self::Dns(Vec::new()),
        }
    }
}

/// Combines all of a host's faults that have the same kind as `like`.
pub fn combine<'a>(like: &HostFault, faults: impl Iterator<Item = &'a HostFault>) -> HostFault {
    let mut all = like.healed();
    for fault in faults {
        match (&mut all, fault) {
            (HostFault::Stress(all), HostFault::Stress(more)) => all.extend(more),
            (HostFault::Disk(all), HostFault::Disk(more)) => all.extend_from_slice(more),
            (HostFault::Http(all), HostFault::Http(more)) => all.extend_from_slice(more),
            (HostFault::Dns(all), HostFault::Dns(more)) => all.extend_from_slice(more),
            (HostFault::Clock(all), HostFault::Clock(more)) => {
                all.offset_ns = all.offset_ns.saturating_add(more.offset_ns);
                all.drift_ppm += more.drift_ppm;
            }
            // A fault of another kind. The variants are listed so that a new one causes a compile
            // error.
            (
                HostFault::Stress(_)
                | HostFault::Disk(_)
                | HostFault::Clock(_)
                | HostFault::Http(_)
                | HostFault::Dns(_),
                _,
            ) => {}
        }
    }
    all
}

impl fmt::Display for HostFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind().name())?;
        match self {
            Self::Stress(loads) => loads.iter().try_for_each(|load| write!(f, " {load}")),
            Self::Disk(rules) => rules.iter().try_for_each(|rule| write!(f, " {rule}")),
            Self::Clock(skew) if *skew == ClockSkew::default() => Ok(()),
            Self::Clock(skew) => write!(f, " {skew}"),
            Self::Http(rules) => rules.iter().try_for_each(|rule| write!(f, " {rule}")),
            Self::Dns(rules) => rules.iter().try_for_each(|rule| write!(f, " {rule}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_clock_skews_are_summed_and_cpu_loads_are_combined() {
        let skew = |offset_ns| HostFault::Clock(ClockSkew { offset_ns, drift_ppm: 1.0 });
        let one = |workers| HostFault::Stress(vec![CpuLoad { workers, load: 1.0 }]);
        let all = [skew(5), one(1), skew(-7), one(2)];
        assert_eq!(
            combine(&skew(0), all.iter()),
            HostFault::Clock(ClockSkew { offset_ns: -2, drift_ppm: 2.0 })
        );
        let HostFault::Stress(stress) = combine(&one(3), all.iter()) else { panic!("no stress") };
        assert_eq!(stress.len(), 2);
        let names = HostFault::Dns(vec![]);
        assert_eq!(combine(&names, all.iter()), names);
    }
}
