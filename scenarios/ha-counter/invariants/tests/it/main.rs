//! Checks the etcd invariants on a workload log from a real etcd.
//! `services/apps/etcd-workload/tests/real.sh` writes the log file.
#![allow(clippy::unwrap_used)]

use squall_ha_counter_invariants::{
    EtcdConsistentReads, EtcdDurable, EtcdNoEarlyExpiry, EtcdWatchComplete,
};
use squall_record::Line;

#[test]
#[ignore = "needs a log file in SQUALL_ETCD_WORKLOAD_LOG"]
fn invariants_pass_on_real_etcd() {
    let path = std::env::var("SQUALL_ETCD_WORKLOAD_LOG").unwrap();
    let text = std::fs::read_to_string(path).unwrap();
    let line = |text: &str| Line { at_us: 0, host: "workload".into(), text: text.to_owned() };
    let mut record = squall_check::fixtures::record(Vec::new());
    record.log.lines = text.lines().map(line).collect();
    let invariants = [
        EtcdDurable.into(),
        EtcdConsistentReads.into(),
        EtcdNoEarlyExpiry.into(),
        EtcdWatchComplete.into(),
    ];
    let result = squall_check::check_invariants(&invariants, &record);
    for one in &result {
        println!("{}: {:?}, {} {:?}", one.name, one.passed, one.detail, one.metrics);
    }
    assert!(result.iter().all(|one| one.passed == Some(true)));
}
