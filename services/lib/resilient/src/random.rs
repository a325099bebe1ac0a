//! A random generator for jitter, seeded by the operating system once per process.

use rand::rngs::{StdRng, SysRng};
use rand::{RngExt as _, SeedableRng};

/// A pseudo-random generator. Not for cryptography.
#[derive(Debug)]
pub struct RandomGenerator(StdRng);

impl RandomGenerator {
    /// Creates a generator seeded by the operating system. In simulation the seed is deterministic.
    ///
    /// # Panics
    ///
    /// Panics if the operating system provides no entropy.
    pub fn from_os() -> Self {
        // This fails only on kernels without getrandom(2), which are unsupported.
        let seed = StdRng::try_from_rng(&mut SysRng);
        Self(seed.unwrap_or_else(|error| panic!("cannot read random bytes from the OS: {error}")))
    }

    /// Creates a deterministic generator, for tests.
    pub fn from_seed(seed: u64) -> Self {
        Self(StdRng::seed_from_u64(seed))
    }

    /// Returns a uniform random number in `[0, 1)`.
    pub fn unit(&mut self) -> f64 {
        self.0.random()
    }

    pub fn bits(&mut self) -> u64 {
        self.0.random()
    }
}
