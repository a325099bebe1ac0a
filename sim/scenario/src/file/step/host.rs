//! The `stress`, `clock` and `dns` steps.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_fault::clock::ClockSkew;
use squall_fault::cpu::CpuLoad;
use squall_fault::{HostFault, dns};
use squall_yaml::{InvalidValue, scalar};

use super::StepAction;
use crate::file::values::{NonEmptyList, RawNames, located, non_default};
use crate::units::{Drift, Offset, Share};

/// CPU stress: busy loops on the target's host.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(in crate::file) struct RawStressFault {
    /// Number of busy loops, from 1 to 1000.
    cpu: BusyLoops,
    /// Percentage of a core that each loop uses. Default: 100%.
    load: Option<Share>,
    /// Services, containers, pods or roles whose hosts are stressed.
    target: RawNames,
}

#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(in crate::file) struct BusyLoops(pub(in crate::file) u32);

/// Maximum number of busy loops. A larger value is probably a typo.
const LOOPS_MAX: u32 = 1_000;

scalar!(
    BusyLoops,
    "a number of loops",
    ["2"],
    |text| {
        let count = text.trim().parse().ok();
        let count = count.filter(|count| (1..=LOOPS_MAX).contains(count));
        count.map(Self).ok_or_else(|| {
            let help = format!("write a whole number from 1 to {LOOPS_MAX}");
            InvalidValue::new(format!("invalid busy loop count `{text}`"), help)
        })
    },
    |loops| loops.0
);

impl RawStressFault {
    pub(super) fn into_action(self) -> StepAction {
        let stressor = CpuLoad { workers: self.cpu.0, load: self.load.map_or(1.0, |load| load.0) };
        StepAction::on_hosts(HostFault::Stress(vec![stressor]), self.target.0)
    }

    pub(super) fn new(target: RawNames, stressor: &CpuLoad) -> Self {
        Self {
            cpu: BusyLoops(stressor.workers),
            load: non_default(1.0, stressor.load, Share),
            target,
        }
    }
}

/// Clock skew. Set `offset`, `drift` or both.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(in crate::file) struct RawClockFault {
    /// Offset of the wall clock, such as `200ms` or `-5m`. Default: 0.
    offset: Option<Offset>,
    /// Rate error of the clock, such as `100ppm` (fast) or `-50ppm` (slow). Default: 0ppm.
    drift: Option<Drift>,
    /// Services, containers, pods or roles whose clocks are skewed.
    target: RawNames,
}

impl RawClockFault {
    pub(super) fn into_action(self) -> Result<StepAction, InvalidValue> {
        if self.offset.is_none() && self.drift.is_none() {
            let help = "write `offset: -5m` or `drift: 100ppm`";
            return Err(InvalidValue::new("`clock` needs `offset` or `drift`", help));
        }
        let skew = ClockSkew {
            offset_ns: self.offset.map_or(0, |offset| offset.0),
            drift_ppm: self.drift.map_or(0.0, |drift| drift.0),
        };
        Ok(StepAction::on_hosts(HostFault::Clock(skew), self.target.0))
    }

    pub(super) fn new(target: RawNames, skew: ClockSkew) -> Self {
        Self {
            offset: Some(Offset(skew.offset_ns)),
            drift: non_default(0.0, skew.drift_ppm, Drift),
            target,
        }
    }
}

/// A DNS fault: lookups fail or return wrong addresses.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(in crate::file) struct RawDnsFault {
    /// The response to affected lookups: `error`, `random`, or `unresponsive` for a host that accepts
    /// connections and never responds.
    respond: dns::DnsEffect,
    /// Affected DNS names. Each may end in `*`. Default: all names.
    names: Option<RawNames>,
    /// Services, containers, pods or roles whose lookups are affected.
    target: RawNames,
}

impl RawDnsFault {
    pub(super) fn into_action(self) -> Result<StepAction, InvalidValue> {
        let patterns = self.names.map(RawNames::texts).unwrap_or_default();
        let is_valid = |one: &&String| one.find('*').is_none_or(|at| at + 1 == one.len());
        if let Some(bad) = patterns.iter().find(|one| !is_valid(one)) {
            let message = format!("invalid pattern `{bad}`: * must be the last character");
            return Err(InvalidValue::new(message, "write for example `postgres*`"));
        }
        let rule = dns::DnsRule { patterns, effect: self.respond, hit: Default::default() };
        Ok(StepAction::on_hosts(HostFault::Dns(vec![rule]), self.target.0))
    }

    pub(super) fn new(target: RawNames, rule: &dns::DnsRule) -> Self {
        Self { respond: rule.effect, names: NonEmptyList::new(located(&rule.patterns)), target }
    }
}
