//! Runs systems modelled on common Kubernetes tutorials.

use squall_record::Verdict;
use squall_tests::{plan, root, run_seed};

#[test]
fn guestbook_and_init_container_tutorials_pass() {
    for file in ["guestbook/guestbook.yaml", "init-containers/wait-for-db.yaml"] {
        let plan = plan(&root().join("scenarios/tutorials").join(file));
        let plan = plan.unwrap_or_else(|problems| panic!("{problems}"));
        let summary = run_seed(&plan, 1).unwrap().summary;
        assert_eq!(summary.verdict, Verdict::Passed, "{file}: {summary:#?}");
    }
}
