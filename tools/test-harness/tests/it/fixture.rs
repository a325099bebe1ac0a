//! The tests that the child process runs. In the parent process, their needs are met and they pass.

use squall_test_harness::Need;

pub(crate) const CHILD: &str = "HARNESS_CHILD";

const INSTALLED: Need = Need::debian("installed", || true);
const FIRST: Need = Need::debian("first", is_parent);
const SECOND: Need = Need::debian("second", is_parent);
const NAMESPACES: Need = Need::permission("namespaces", is_parent);
const CPU: Need = Need::machine("another CPU", is_parent);

fn is_parent() -> bool {
    std::env::var_os(CHILD).is_none()
}

#[test]
#[needs(INSTALLED)]
fn passes() {
    assert_eq!(std::thread::current().name(), Some("fixture::passes"));
}

#[test]
fn fails() {
    assert!(is_parent(), "expected failure");
}

#[test]
#[ignore = "tests the attribute"]
fn ignored() {}

#[test]
#[needs(FIRST, INSTALLED, SECOND)]
fn needs_packages() {
    fails();
}

#[test]
#[needs(NAMESPACES, FIRST)]
fn needs_permission() {
    fails();
}

#[test]
#[needs(CPU)]
fn needs_cpu() {
    fails();
}
