//! Stubs: a Compose project runs without any Squall-specific configuration.

use squall_record::{Implementation, Verdict};
use squall_tests::{plan, root, run_seed};

#[test]
fn stubs_report_their_inferred_settings() {
    let plan = plan(&root().join("tests/fixtures/app/first-try.yaml"));
    let plan = plan.unwrap_or_else(|problems| panic!("{problems}"));
    let cast = &plan.outline.containers;
    assert_eq!(
        cast.iter().map(|one| one.implementation).filter(|by| *by == Implementation::Stub).count(),
        3
    );
    let api = cast[0].assumed.join("; ");
    for part in [
        "listens on 8080 and 8081 (",
        "nginx.conf:4 connects to it; its health check uses 8081)",
        "database `shop` at db:5432 as shop (DATABASE_URL in its environment)",
        "10 connections, pooled as HikariCP does",
    ] {
        assert!(api.contains(part), "{api}");
    }
    // The run header already lists the stubs, so no warning repeats that.
    let mut warnings = plan.outline.warnings.iter();
    assert!(!warnings.any(|one| one.message.contains("stands in")));
    let summary = run_seed(&plan, 1).unwrap().summary;
    assert_eq!(summary.verdict, Verdict::Passed, "{summary:#?}");
}

#[test]
fn proxy_reaches_stubs_through_shared_unix_sockets() {
    let plan = plan(&root().join("tests/fixtures/app/sockets/scenario.yaml"));
    let plan = plan.unwrap_or_else(|problems| panic!("{problems}"));
    let summary = run_seed(&plan, 1).unwrap().summary;
    assert_eq!(summary.verdict, Verdict::Passed, "{summary:#?}");
}
