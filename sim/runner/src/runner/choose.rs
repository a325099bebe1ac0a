//! Selects a fault's targets at the time when it starts.
//!
//! Each fault has its own random stream, derived from the run's seed and the fault's name, so
//! adding or removing a fault does not change the targets of the others.

use std::collections::BTreeMap;

use squall_fault::random::reseed_key;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Label that separates the random stream for fault target selection from other streams derived
/// from the seed. Changing it changes the targets that every seed selects.
const LABEL: &[u8] = b"whom faults befall";

/// Creates the random streams for target selection from the run's seed.
pub(super) struct TargetChooser {
    seed: u64,
    /// The number of streams created for each fault name.
    counts: BTreeMap<String, u64>,
}

impl TargetChooser {
    pub(super) fn new(seed: u64) -> Self {
        Self { seed: xxh3_64_with_seed(LABEL, seed), counts: BTreeMap::new() }
    }

    /// Returns the random stream for the next fault with this name.
    pub(super) fn stream(&mut self, name: &str) -> FaultRandom {
        let count = self.counts.entry(name.to_owned()).or_default();
        *count += 1;
        let seed = xxh3_64_with_seed(name.as_bytes(), self.seed ^ *count ^ reseed_key());
        FaultRandom { seed, outputs: 0 }
    }
}

pub(super) struct FaultRandom {
    seed: u64,
    outputs: u64,
}

impl FaultRandom {
    /// Returns the seed of this stream.
    pub(super) fn seed(&self) -> u64 {
        self.seed
    }

    /// Returns a random number less than `below`.
    pub(super) fn next_below(&mut self, below: u64) -> u64 {
        self.outputs += 1;
        let bits = xxh3_64_with_seed(&self.outputs.to_le_bytes(), self.seed);
        // Lemire's reduction: the bias is at most `below` in 2^64.
        ((u128::from(bits) * u128::from(below.max(1))) >> 64) as u64
    }
}
