//! Randomness from the operating system, which the simulator can intercept.

/// Fills `bytes` with random data.
pub(crate) fn fill(bytes: &mut [u8]) {
    getrandom::fill(bytes).expect("getrandom(2) does not fail once the system has started");
}

/// Returns a random number below `bound`, which must not be 0. Modulo bias is negligible here.
pub(crate) fn below(bound: usize) -> usize {
    let mut bytes = [0; 8];
    fill(&mut bytes);
    (u64::from_le_bytes(bytes) % bound as u64) as usize
}
