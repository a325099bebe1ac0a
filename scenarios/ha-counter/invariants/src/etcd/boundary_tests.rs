//! Boundary tests: cases where `<=` and `<` give different results.

use squall_check::fixtures::{assert_results, evaluate};

use super::fixtures::*;
use crate::{EtcdConsistentReads, EtcdDurable, EtcdNoEarlyExpiry, EtcdWatchComplete};

#[test]
fn etcd_checks_give_the_right_result_for_equal_times_or_revisions() {
    let reported = |more: &[(u64, u64, LineFields)]| {
        let mut log = EtcdLogBuilder::new();
        log.start("aa", 5, &[]).add(0, 0, watch(6));
        for (from_s, to_s, output) in more {
            log.add(*from_s, *to_s, output.clone());
        }
        log.record()
    };
    let (write, seen) = (put("k0", "aa-0", 6), event("k0", "aa-0", 6, 1));
    let both_go = [
        (1, 2, attach("lease-1", "aa-0", 6, 77)),
        (1, 2, attach("lease-2", "aa-1", 7, 77)),
        (3, 3, event("lease-1", "aa-0", 6, 1)),
        (3, 3, event("lease-2", "aa-1", 7, 1)),
        (4, 4, gone("lease-1", 8)),
        (4, 4, gone("lease-2", 8)),
    ];
    let resumed = [
        (1, 2, write.clone()),
        (2, 2, seen.clone()),
        (3, 3, canceled()),
        (3, 3, watch(7)),
        (4, 5, put("k0", "aa-1", 7)),
        (5, 5, event("k0", "aa-1", 7, 2)),
    ];
    let leased = [
        (1, 2, grant(77, 5)),
        (3, 3, attach("lease-1", "aa-0", 6, 77)),
        (3, 4, absent("lease-1", 7)),
    ];
    assert_results(&[
        (
            "an event comes when its write is sent",
            evaluate(&EtcdWatchComplete, &reported(&[(3, 3, seen), (3, 4, write.clone())])).passed,
            Some(true),
        ),
        (
            "an event has the revision after which the watch begins",
            evaluate(
                &EtcdWatchComplete,
                &reported(&[(1, 2, put("k0", "aa-0", 5)), (3, 3, event("k0", "aa-0", 5, 1))]),
            )
            .passed,
            Some(false),
        ),
        (
            "two keys are deleted at one revision",
            evaluate(&EtcdWatchComplete, &reported(&both_go)).passed,
            Some(true),
        ),
        (
            "a watch is resumed where it was cut",
            evaluate(&EtcdWatchComplete, &reported(&resumed)).passed,
            Some(true),
        ),
        (
            "a key is read exactly when its write completes",
            evaluate(&EtcdNoEarlyExpiry, &reported(&leased)).passed,
            Some(false),
        ),
        (
            "a read is answered when the write is sent",
            evaluate(
                &EtcdConsistentReads,
                &reported(&[(2, 3, get("k0", "aa-0", 6, 6)), (3, 4, write.clone())]),
            )
            .passed,
            Some(true),
        ),
        (
            "a write has the revision of a read before it",
            evaluate(
                &EtcdConsistentReads,
                &reported(&[(1, 2, absent("k1", 6)), (3, 4, write.clone())]),
            )
            .passed,
            Some(false),
        ),
        (
            "a read is sent when a write is answered",
            evaluate(
                &EtcdConsistentReads,
                &reported(&[(1, 3, write.clone()), (3, 4, absent("k0", 5))]),
            )
            .passed,
            Some(true),
        ),
        (
            "the last read is sent when a write is answered",
            evaluate(&EtcdDurable, &reported(&[(1, 3, write), (3, 4, finally(&[], 5))])).passed,
            Some(true),
        ),
    ]);
}
