//! Runs systems modelled on common Kubernetes tutorials.

use crate::reference_systems::assert_expected_results;

#[test]
fn guestbook_and_init_container_tutorials_pass() {
    assert_expected_results(
        "tutorials",
        &["guestbook/guestbook", "init-containers/wait-for-db"],
        5,
    );
}
