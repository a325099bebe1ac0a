//! Flips every bit and truncates at every offset: acknowledged entries survive, or the member fails
//! to start.

#![allow(clippy::unwrap_used)]

use super::*;

use squall_testing::TestDisk;

const HEAD: LogHead = LogHead {
    cluster_id: 1,
    member_id: 2,
    index: 3,
    term: 1,
    conf_state: Vec::new(),
    before_index: 3,
    before_term: 1,
};

fn entry(index: u64, term: u64, data: &str) -> Entry {
    Entry { index, term, data: data.as_bytes().to_vec(), ..Entry::default() }
}

fn state(term: u64, commit: u64) -> HardState {
    HardState { term, commit, ..HardState::default() }
}

/// Returns a log with three records, and the end offset of each.
async fn written() -> (Vec<u8>, Vec<usize>) {
    let disk = TestDisk::default();
    let log = ConsensusLog::new(Disk::new(disk.clone()), "/data");
    log.rewrite(HEAD, &[], &state(1, 3)).await.unwrap();
    let mut ends = vec![disk.file("/data/log").len()];
    for record in [vec![entry(4, 2, "a"), entry(5, 2, "b")], vec![entry(5, 3, "c")]] {
        let term = record[0].term;
        log.append(&record, &state(term, 4)).await.unwrap();
        ends.push(disk.file("/data/log").len());
    }
    (disk.file("/data/log"), ends)
}

async fn find(file: &[u8]) -> Result<StoredLog, ConsensusError> {
    let disk = TestDisk::default();
    disk.put("/data/log", file);
    let found = ConsensusLog::new(Disk::new(disk), "/data").load().await;
    found.map(|found| found.expect("there is a log"))
}

fn data(found: &StoredLog) -> String {
    let data = found.entries.iter().flat_map(|entry| &entry.data);
    data.map(|byte| char::from(*byte)).collect()
}

#[tokio::test]
async fn appended_entry_overwrites_conflicting_suffix() {
    let (file, _) = written().await;
    let found = find(&file).await.unwrap();
    assert_eq!((data(&found), found.hard_state.term), ("ac".to_owned(), 3));
    assert_eq!((found.head, found.torn), (HEAD, None));
}

#[tokio::test]
async fn torn_final_record_is_discarded() {
    let (file, ends) = written().await;
    for cut in ends[0]..file.len() {
        for zeros in [0, 100] {
            let mut torn = file[..cut].to_vec();
            torn.resize(cut + zeros, 0);
            let found = find(&torn).await.unwrap();
            // A record is valid with or without its trailing newline.
            let expected = match cut {
                _ if cut + 1 >= ends[2] => "ac",
                _ if cut + 1 >= ends[1] => "ab",
                _ => "",
            };
            assert_eq!(data(&found), expected, "cut at {cut}");
        }
    }
}

#[tokio::test]
async fn bit_flip_is_detected_or_harmless() {
    let (file, _) = written().await;
    for at in 0..file.len() {
        for bit in 0..8 {
            let mut wrong = file.clone();
            wrong[at] ^= 1 << bit;
            match find(&wrong).await {
                Ok(found) => assert_eq!(data(&found), "ac", "bit {bit} of byte {at}"),
                Err(ConsensusError::Damaged { offset, .. }) => assert!(offset <= at),
                Err(error) => panic!("{error}"),
            }
        }
    }
}

#[tokio::test]
async fn index_gap_is_reported_as_corruption() {
    let disk = TestDisk::default();
    let log = ConsensusLog::new(Disk::new(disk), "/data");
    log.rewrite(HEAD, &[], &state(1, 3)).await.unwrap();
    log.append(&[entry(5, 2, "a")], &state(2, 3)).await.unwrap();
    assert!(matches!(log.load().await, Err(ConsensusError::Damaged { member_id: 2, .. })));
}
