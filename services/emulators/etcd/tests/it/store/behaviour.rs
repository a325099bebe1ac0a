//! Checks that the store's responses and resulting state match the model's.

use proptest::prelude::*;
use squall_etcd::command::ReplicatedAction;
use squall_etcd::store::{self, EtcdStore};

use super::generate::{Step, actions, config, range, steps};
use super::model::Model;

proptest! {
    #![proptest_config(config())]

    #[test]
    fn store_responds_to_random_requests_like_a_reference_model(steps in steps(60)) {
        let mut store = EtcdStore::new();
        let mut model = Model::new();
        for step in &steps {
            match step {
                Step::Do(action) => {
                    let before = store.snapshot();
                    let reply = store.apply(action);
                    prop_assert_eq!(&reply, &model.apply(action), "{:?}", action);
                    if reply.is_err() {
                        prop_assert_eq!(store.snapshot(), before, "a failed action modified the store");
                    }
                }
                Step::Range(range) => {
                    prop_assert_eq!(store.range(range), model.range(range), "{:?}", range);
                }
                Step::ReadTxn(txn) => {
                    prop_assert!(store::is_read_only(txn));
                    prop_assert_eq!(store.read_txn(txn), model.read_txn(txn), "{:?}", txn);
                }
            }
            prop_assert_eq!(store.revision(), model.revision());
            prop_assert_eq!(store.compacted(), model.compacted.max(0));
            let leases: Vec<_> = store.leases().map(|(id, l)| (id, l.ttl_s, l.keys.clone())).collect();
            let expected: Vec<_> = model
                .leases
                .iter()
                .map(|(&id, &ttl_s)| (id, ttl_s, model.keys_of(id)))
                .collect();
            prop_assert_eq!(leases, expected);
        }
    }

    #[test]
    fn reads_at_past_revisions_agree_with_a_reference_model(actions in actions(60), reads in proptest::collection::vec(range(), 20)) {
        let mut store = EtcdStore::new();
        let mut model = Model::new();
        for action in &actions {
            prop_assert_eq!(store.apply(action), model.apply(action));
        }
        for revision in -1..=model.revision() + 2 {
            for read in &reads {
                let read = etcd_client::proto::PbRangeRequest { revision, ..read.clone() };
                prop_assert_eq!(store.range(&read), model.range(&read), "{:?}", read);
            }
        }
    }

    #[test]
    fn same_commands_produce_identical_snapshots(actions in actions(80)) {
        let [mut one, mut other] = [EtcdStore::new(), EtcdStore::new()];
        for action in &actions {
            prop_assert_eq!(one.apply(action), other.apply(action));
        }
        prop_assert_eq!(one.snapshot(), other.snapshot());
        prop_assert_eq!(one.hash(), other.hash());
        prop_assert_eq!(one.hash_kv(0), other.hash_kv(0));
    }

    /// The `HashKV` of a revision does not change with later writes.
    #[test]
    fn later_writes_do_not_change_the_hash_of_an_earlier_revision(actions in actions(60)) {
        let mut store = EtcdStore::new();
        let mut hashes = Vec::new();
        for action in actions.iter().filter(|action| !matches!(action, ReplicatedAction::Compact(_))) {
            let _refused = store.apply(action);
            hashes.push((store.revision(), store.hash_kv(0).unwrap()));
        }
        for (revision, hash) in hashes {
            prop_assert_eq!(store.hash_kv(revision).unwrap(), hash);
        }
    }
}
