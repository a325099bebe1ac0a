//! Checks that WAL records round-trip, and that torn, corrupt or misplaced ones are rejected.

use proptest::collection::vec;
use proptest::prelude::*;
use rusqlite::types::Value;

use super::*;
use crate::scram::ScramVerifier;
use crate::stored::StoredValue;

fn value() -> impl Strategy<Value = StoredValue> {
    let value = prop_oneof![
        Just(Value::Null),
        any::<i64>().prop_map(Value::Integer),
        any::<f64>().prop_filter("SQLite cannot store NaN", |f| !f.is_nan()).prop_map(Value::Real),
        ".{0,20}".prop_map(Value::Text),
        vec(any::<u8>(), 0..20).prop_map(Value::Blob),
    ];
    value.prop_map(StoredValue)
}

fn change() -> impl Strategy<Value = TransactionChange> {
    let row = (("[a-z]{1,8}", any::<i64>()), proptest::option::of(vec(value(), 0..4)));
    prop_oneof![
        ".{0,60}".prop_map(TransactionChange::Schema),
        vec(row, 0..5).prop_map(|rows| TransactionChange::Rows(rows.into_iter().collect())),
    ]
}

fn sequence() -> impl Strategy<Value = Sequence> {
    (any::<i64>(), any::<bool>()).prop_map(|(last, called)| Sequence { last, called, logged: None })
}

fn role() -> impl Strategy<Value = PgRole> {
    (any::<u32>(), any::<bool>(), any::<[bool; 3]>()).prop_map(|(oid, password, flags)| PgRole {
        oid,
        verifier: password.then(|| ScramVerifier::new("x", "secret")),
        login: flags[0],
        superuser: flags[1],
        replication: flags[2],
    })
}

fn entry() -> impl Strategy<Value = WalEntry> {
    let sequences = vec(("[a-z]{1,8}", proptest::option::of(sequence())), 0..3);
    prop_oneof![
        (any::<u32>(), vec(change(), 0..4), sequences).prop_map(
            |(database, changes, sequences)| WalEntry::Commit { database, changes, sequences }
        ),
        (".{0,20}", proptest::option::of(role()))
            .prop_map(|(name, role)| WalEntry::Role { name, role }),
        (".{0,20}", proptest::option::of(any::<u32>()))
            .prop_map(|(name, oid)| WalEntry::Database { name, oid }),
        (any::<u64>(), any::<bool>())
            .prop_map(|(redo, shutdown)| WalEntry::Checkpoint { redo: Lsn(redo), shutdown }),
        (any::<u32>(), any::<u32>())
            .prop_map(|(timeline, previous)| WalEntry::EndOfRecovery { timeline, previous }),
    ]
}

fn record() -> impl Strategy<Value = WalRecord> {
    (any::<u64>(), any::<u64>(), any::<i64>(), entry()).prop_map(
        |(lsn, durable, time_us, entry)| WalRecord {
            lsn: Lsn(lsn),
            durable: Lsn(durable),
            time_us,
            entry,
        },
    )
}

proptest! {
    #[test]
    fn wal_record_is_unchanged_after_encoding_and_decoding(record in record()) {
        let bytes = record.encode();
        prop_assert_eq!(bytes.len() % ALIGNMENT, 0);
        let (again, length) = WalRecord::decode(&bytes, record.lsn).unwrap();
        prop_assert_eq!((again, length), (record, bytes.len()));
    }

    #[test]
    fn torn_record_is_rejected(record in record(), cut in any::<proptest::sample::Index>(), zeros in 0..64usize) {
        let bytes = record.encode();
        let mut torn = bytes[..cut.index(bytes.len())].to_vec();
        prop_assert!(WalRecord::decode(&torn, record.lsn).is_err());
        // After a crash, a file can be longer than the data written to it; the rest is zeros.
        torn.resize(torn.len() + zeros, 0);
        if torn.len() < bytes.len() || torn[..bytes.len()] != bytes[..] {
            prop_assert!(WalRecord::decode(&torn, record.lsn).is_err());
        }
    }

    #[test]
    fn bit_flip_is_detected(record in record(), place in any::<proptest::sample::Index>(), bit in 0..8u8) {
        let mut bytes = record.encode();
        let place = place.index(bytes.len());
        bytes[place] ^= 1 << bit;
        prop_assert!(WalRecord::decode(&bytes, record.lsn).is_err());
    }

    #[test]
    fn record_at_wrong_lsn_is_rejected(record in record(), by in 1..1000u64) {
        let at = Lsn(record.lsn.0.wrapping_add(by));
        prop_assert!(WalRecord::decode(&record.encode(), at).is_err());
    }

    #[test]
    fn arbitrary_bytes_do_not_panic(bytes in vec(any::<u8>(), 0..200)) {
        let _ = WalRecord::decode(&bytes, Lsn(0));
        let _ = WalEntry::deserialize(&mut &bytes[..]);
    }
}
