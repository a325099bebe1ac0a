//! Tests the reference system's backoff formula and its edge cases.

use std::time::Duration;

use proptest::prelude::*;
use squall_resilient::{Backoff, RandomGenerator};

const REFERENCE: Backoff = Backoff {
    base: Duration::from_millis(150),
    cap: Duration::from_secs(2),
    jitter: 3.0,
    tries: 6,
};

fn delays(backoff: &Backoff, seed: u64) -> Vec<Duration> {
    let mut random = RandomGenerator::from_seed(seed);
    (1..).map_while(|tried| backoff.delay(tried, &mut random)).collect()
}

#[test]
fn sum_of_five_backoff_delays_stays_within_bounds_and_averages_seven_seconds() {
    let runs = 20_000;
    let totals: Vec<_> = (0..runs)
        .map(|seed| delays(&REFERENCE, seed))
        .inspect(|delays| assert_eq!(delays.len(), 5))
        .map(|delays| delays.iter().sum::<Duration>().as_secs_f64())
        .collect();
    let least = totals.iter().copied().fold(f64::MAX, f64::min);
    let most = totals.iter().copied().fold(0.0, f64::max);
    let mean = totals.iter().sum::<f64>() / f64::from(u32::try_from(runs).unwrap());
    assert!((0.75..1.8).contains(&least), "{least}");
    assert!((12.5..13.5).contains(&most), "{most}");
    assert!((7.05..7.20).contains(&mean), "{mean}");
}

#[test]
fn each_delay_is_within_its_bounds() {
    // Each delay is the base plus a random part of three times 150, 300, 600, 1200 and 2000 ms.
    for seed in 0..2_000 {
        for (delay, spread_ms) in delays(&REFERENCE, seed).iter().zip([450, 900, 1800, 3600, 6000])
        {
            assert!(*delay >= REFERENCE.base);
            assert!(*delay < REFERENCE.base + Duration::from_millis(spread_ms));
        }
    }
}

#[test]
fn the_same_seed_gives_the_same_delays() {
    assert_eq!(delays(&REFERENCE, 7), delays(&REFERENCE, 7));
    assert_ne!(delays(&REFERENCE, 7), delays(&REFERENCE, 8));
}

proptest! {
    #[test]
    fn delay_never_overflows_or_falls_below_base(
        base in any::<Duration>(),
        cap in any::<Duration>(),
        jitter in any::<f64>(),
        tried in 0..u32::MAX,
        seed: u64,
    ) {
        let backoff = Backoff { base, cap, jitter, tries: u32::MAX };
        let delay = backoff.delay(tried, &mut RandomGenerator::from_seed(seed)).unwrap();
        prop_assert!(delay >= base);
        if jitter <= 0.0 || jitter.is_nan() {
            prop_assert_eq!(delay, base);
        }
        if (0.0..=1.0).contains(&jitter) {
            // Allow for rounding, since an `f64` is less precise than a `Duration`.
            prop_assert!(delay <= base.saturating_add(cap).saturating_add(cap / 1_000_000_000));
        }
        prop_assert_eq!(backoff.delay(u32::MAX, &mut RandomGenerator::from_seed(seed)), None);
    }
}
