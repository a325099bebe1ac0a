//! Tests the stored formats that the tests of the command do not cover.

mod schema;

use std::process::Command;

use proptest::test_runner::{Config, FileFailurePersistence};
use squall::invariant::NoFailedRequest;
use squall::strategies::{Budget, config, faults, try_for_all};
use squall::{Failure, Host, Shutdown, Test, secs};
use squall_record::FORMAT;

async fn greet(host: Host, shutdown: Shutdown) -> std::io::Result<()> {
    let listener = host.net.listen(([0, 0, 0, 0], 80).into())?;
    let app = axum::Router::new().route("/", axum::routing::get(async || "hello"));
    let stopped = async move { shutdown.requested().await };
    axum::serve(listener, app).with_graceful_shutdown(stopped).await
}

/// Runs only the saved cases of `rust/case.rs`.
#[test]
fn saved_proptest_case_of_each_format_still_fails() {
    for format in 1..=FORMAT {
        let saved =
            squall_tests::root().join(format!("tests/stored/{format}/rust/proptest-regressions/."));
        let copy = tempfile::tempdir().unwrap();
        assert!(
            Command::new("cp").arg("-R").args([&saved, copy.path()]).status().unwrap().success()
        );
        let seeds = copy.path().join("survives_generated_faults.txt").display().to_string();
        let failure_persistence = Some(Box::new(FileFailurePersistence::Direct(seeds.leak())) as _);

        // Formats 1 and 2 have only a seed. With this budget, it would no longer fail.
        let targets = if format <= 2 { vec!["api", "spare"] } else { vec!["spare"] };
        let budget = Budget::new(targets, secs(4)).with("faults: [kill, pause]");
        let config = Config { failure_persistence, ..config(0, 1) };
        let result = try_for_all(config, faults(budget), |faults| {
            let mut test = Test::new("generated faults");
            test.service("api", greet);
            test.service("spare", greet);
            test.client("load", "http://api/").rate(2).timeout(secs(1));
            test.duration(secs(5)).invariant(NoFailedRequest).seeds(1).faults(faults);
            test
        });
        assert!(matches!(result, Err(Failure::Seed(_))), "format {format}: {result:?}");
    }
}
