//! A seeded random number generator whose output does not depend on the platform or on library
//! versions.
//!
//! [`reseed_thread`] changes the further output of all generators at once. A simulation has its own
//! thread, so this reseeds one run, without a list of its streams.

use std::cell::Cell;

thread_local! {
    /// Mixed into every output of a generator on this thread. It is 0 until the thread is reseeded.
    static RESEED_KEY: Cell<u64> = const { Cell::new(0) };
}

/// Makes the further output of all existing and new generators on this thread depend on `seed`.
pub fn reseed_thread(seed: u64) {
    RESEED_KEY.set(xxhash_rust::xxh3::xxh3_64_with_seed(b"reseed", seed).max(1));
}

/// Returns a value that [`reseed_thread`] changes, or 0 if it was not called. Code that has another
/// generator or buffers random bytes must take it into account.
pub fn reseed_key() -> u64 {
    RESEED_KEY.get()
}

/// Calls `derive` as if the thread had not been reseeded. Use it for a value that is derived from
/// the seed more than once and must not change, such as the id of an object.
pub fn without_reseeding<T>(derive: impl FnOnce() -> T) -> T {
    let key = RESEED_KEY.replace(0);
    let value = derive();
    RESEED_KEY.set(key);
    value
}

/// The SplitMix64 generator (Steele, Lea, Flood 2014). Not cryptographically secure.
#[derive(Clone, Debug)]
pub struct SeededRandom(u64);

impl SeededRandom {
    /// Creates an independent stream for each `purpose` of the same seed.
    pub fn new(seed: u64, purpose: &str) -> Self {
        Self(xxhash_rust::xxh3::xxh3_64_with_seed(purpose.as_bytes(), seed))
    }

    /// Creates a stream with this initial state.
    pub fn from_state(state: u64) -> Self {
        Self(state)
    }

    /// Derives an independent stream from this one.
    pub fn branch(&mut self) -> Self {
        // Hash the output; reusing the state would give the same sequence with an offset.
        Self(xxhash_rust::xxh3::xxh3_64(&self.next().to_le_bytes()))
    }

    /// Returns the next 64 random bits.
    #[allow(clippy::should_implement_trait)] // the stream is infinite
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0 ^ reseed_key();
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// Returns a uniform value in `[0, 1)`.
    pub fn unit(&mut self) -> f64 {
        const UNIT: f64 = (1_u64 << 53) as f64;
        (self.next() >> 11) as f64 / UNIT
    }

    pub fn chance(&mut self, probability: f64) -> bool {
        self.unit() < probability
    }

    /// Returns a value in `0..end`, or 0 if `end` is 0.
    pub fn below(&mut self, end: u64) -> u64 {
        self.next() % end.max(1)
    }

    pub fn coin(&mut self) -> bool {
        self.next() >> 63 == 1
    }

    /// Returns a uniform value in `low..=high`.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        let span = u128::from(high - low) + 1;
        low + ((u128::from(self.next()) * span) >> 64) as u64
    }

    /// Returns a random element of `all`, which must not be empty.
    pub fn choose<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.between(0, all.len() as u64 - 1) as usize]
    }

    /// Returns a random subset that includes each element with probability 1/2. It is non-empty
    /// unless `all` is empty.
    pub fn swarm<T: Copy>(&mut self, all: &[T]) -> Vec<T> {
        let some: Vec<T> = all.iter().copied().filter(|_| self.coin()).collect();
        if some.is_empty() && !all.is_empty() { vec![self.choose(all)] } else { some }
    }
}
