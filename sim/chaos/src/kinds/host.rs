//! StressChaos (CPU contention), TimeChaos (wall clock offset) and DNSChaos (failed or random
//! lookups).

use serde::Deserialize;
use squall_fault::clock::ClockSkew;
use squall_fault::cpu::CpuLoad;
use squall_fault::dns::{DnsEffect, DnsRule};
use squall_fault::{Fault, HostFault};
use squall_yaml::{BoundedInteger, Located, unsupported};

use super::ChaosKind;
use crate::document::DocumentContext;
use crate::quantity::SignedGoDuration;
use crate::select::PodSelection;

#[derive(Deserialize)]
pub(crate) struct StressChaos {
    stressors: Stressors,
    #[serde(default, rename = "stressngStressors")]
    _stressng: NoStressNg,
}

#[derive(Deserialize)]
struct Stressors {
    cpu: Cpu,
    #[serde(default, rename = "memory")]
    _memory: NoMemory,
}

#[derive(Deserialize)]
struct Cpu {
    /// Number of busy loops. More than 1000 is probably a typo.
    workers: BoundedInteger<1, 1000>,
    /// CPU load per worker, in percent. Default: 100, as in stress-ng.
    load: Option<BoundedInteger<0, 100>>,
    #[serde(default, rename = "options")]
    _options: NoStressNg,
}

unsupported! {
    NoStressNg = "stress-ng options are not simulated", "write `stressors: {cpu: {workers: 1, load: 100}}`";
    NoMemory = "memory stress is not simulated", "remove it; use a `kill` step to simulate an OOM kill";
}

impl ChaosKind for StressChaos {
    fn fault(self, _: &PodSelection, _: &mut DocumentContext) -> Option<Fault> {
        let cpu = self.stressors.cpu;
        Some(Fault::Host(HostFault::Stress(vec![CpuLoad {
            workers: cpu.workers.0,
            load: f64::from(cpu.load.map_or(100, |load| load.0)) / 100.0,
        }])))
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct TimeChaos {
    time_offset: Located<SignedGoDuration>,
    #[serde(default, rename = "clockIds")]
    _clock_ids: Vec<Clock>,
}

/// The clocks that TimeChaos can shift. Only the wall clock is supported.
#[derive(Deserialize)]
enum Clock {
    #[serde(rename = "CLOCK_REALTIME")]
    Wall,
}

impl ChaosKind for TimeChaos {
    fn fault(self, _: &PodSelection, context: &mut DocumentContext) -> Option<Fault> {
        let SignedGoDuration(offset_ns) = *self.time_offset;
        if offset_ns == 0 {
            let line = self.time_offset.line;
            context.error(line, "`timeOffset` must not be zero", "write for example -10m");
        }
        Some(Fault::Host(HostFault::Clock(ClockSkew { offset_ns, drift_ppm: 0.0 })))
    }
}

#[derive(Deserialize)]
pub(crate) struct DnsChaos {
    action: DnsEffect,
    #[serde(default)]
    patterns: Vec<Located<String>>,
}

impl ChaosKind for DnsChaos {
    fn fault(self, _: &PodSelection, context: &mut DocumentContext) -> Option<Fault> {
        for pattern in &self.patterns {
            let star = pattern.find('*');
            if star.is_some_and(|at| at + 1 < pattern.len()) {
                let message =
                    format!("invalid pattern `{}`: * must be the last character", pattern.value);
                context.error(pattern.line, message, "write for example `chaos-mesh.*`");
            }
        }
        let patterns = self.patterns.into_iter();
        Some(Fault::Host(HostFault::Dns(vec![DnsRule {
            patterns: patterns.map(|pattern| pattern.value).collect(),
            effect: self.action,
            hit: Default::default(),
        }])))
    }
}
