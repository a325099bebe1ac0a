//! Tests the output of a failing test under `cargo test`, and that its replay command reproduces
//! the run. Failing tests run in a child process, then again with the printed command.

use squall::record::ProcessAction;
use squall::{Host, Shutdown, Test, secs};

async fn sleep(_: Host, shutdown: Shutdown) -> std::io::Result<()> {
    shutdown.requested().await;
    Ok(())
}

/// Returns a test that fails for about one seed in eight.
fn fragile() -> Test {
    let mut test = Test::new("fragile");
    test.service("api", sleep);
    let byte = test.workload("draw", async |_: Host| {
        let mut bytes = [0];
        getrandom::fill(&mut bytes).unwrap();
        bytes[0]
    });
    test.check("the byte is large enough", move |run| {
        let byte = *run.output(&byte);
        assert!(byte >= 32, "got {byte}");
    });
    test
}

#[test]
#[ignore = "fails, for the tests below"]
fn fixture_that_fails_for_some_seeds() {
    fragile().seeds(0..100).run();
}

#[test]
#[ignore = "fails, for the tests below"]
#[cfg(feature = "proptest")]
fn fixture_that_fails_under_generated_faults() {
    use squall::strategies::{Budget, config, faults, for_all};
    let budget = Budget::new(["api", "db"], secs(4)).with("faults: [kill, pause]");
    let config = proptest::test_runner::Config { failure_persistence: None, ..config(30, 1) };
    for_all(config, faults(budget), |faults| {
        let mut test = Test::new("whatever breaks");
        test.service("api", sleep);
        test.service("db", sleep);
        test.check("the api lives", |run| {
            let mut events = run.record.events.iter();
            assert!(!events.any(|h| h.host.as_str() == "api" && h.event.is(ProcessAction::Kill)));
        });
        test.faults(faults).seeds(5);
        test
    });
}

/// Runs a failing test of this file as Cargo would, and returns its output.
fn failing(test: &str, env: &[(&str, &str)]) -> String {
    let output = squall_testing::command(std::env::current_exe().unwrap())
        .args(["--ignored", "--exact", test])
        .env("CARGO_PKG_NAME", env!("CARGO_PKG_NAME"))
        .envs(env.iter().copied())
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success(), "{text}{errors}");
    text + &errors
}

/// Returns the text between the first `before` and the next `after`.
fn between<'a>(text: &'a str, before: &str, after: &str) -> &'a str {
    let (_, rest) = text.split_once(before).unwrap_or_else(|| panic!("no {before:?} in\n{text}"));
    rest.split(after).next().unwrap()
}

#[test]
fn a_failing_test_prints_its_seed_and_the_command_that_replays_it() {
    let text = failing("replay::fixture_that_fails_for_some_seeds", &[]);
    let seed = between(&text, "fragile, seed ", "\n").to_owned();
    assert_ne!(seed, "0", "the first seeds pass, so the replay has something to leave out");
    let reported = between(&text, "the byte is large enough   got ", "\n").to_owned();
    let trace = between(&text, "SQUALL_TRACE=", " ").to_owned();
    let command = format!(
        "replay: SQUALL_SEED={seed} SQUALL_TRACE={trace} cargo test -p squall -- --exact replay::fixture_that_fails_for_some_seeds"
    );
    assert!(text.contains(&command), "{text}");
    // The panic is attributed to the test's own line.
    assert!(text.contains("panicked at sim/squall/tests/it/replay.rs:"), "{text}");

    let again = failing(
        "replay::fixture_that_fails_for_some_seeds",
        &[("SQUALL_SEED", &seed), ("SQUALL_TRACE", "00000000")],
    );
    assert!(again.contains(&format!("not reproduced: the trace is {trace}")), "{again}");
    assert!(again.contains(&format!("got {reported}\n")), "{again}");
    assert!(again.contains(&format!("SQUALL_TRACE={trace} ")), "{again}");
}

#[test]
fn seed_range_in_the_environment_overrides_the_seeds_set_in_the_test() {
    // `SQUALL_SEEDS` overrides the test's seeds.
    let text =
        failing("replay::fixture_that_fails_for_some_seeds", &[("SQUALL_SEEDS", "200..1000")]);
    let seed: u64 = between(&text, "fragile, seed ", "\n").parse().unwrap();
    assert!((200..1000).contains(&seed), "{text}");
    let text = failing("replay::fixture_that_fails_for_some_seeds", &[("SQUALL_SEED", "x")]);
    assert!(text.contains("invalid seed in SQUALL_SEED=x"), "{text}");
}

#[test]
#[cfg(feature = "proptest")]
fn failing_property_test_prints_the_shrunk_faults_and_a_replay_command() {
    let text = failing("replay::fixture_that_fails_under_generated_faults", &[]);
    for wanted in [
        "\nwhatever breaks, seed 5\n",
        "FAIL   the api lives   assertion failed: ",
        "  faults:\n    test.fault(kill(\"api\").at(",
        "replay: cargo test -p squall -- --exact replay::fixture_that_fails_under_generated_faults\n",
    ] {
        assert!(text.contains(wanted), "{wanted}\n{text}");
    }
    assert_eq!(text.matches("test.fault(").count(), 1, "{text}");
    let report = std::path::PathBuf::from(between(&text, "report: ", "\n"));
    assert!(std::fs::read_to_string(&report).unwrap().contains("the api lives"));
    // A second run produces an identical trace.
    let trace = || {
        let record = std::fs::read_to_string(report.with_extension("json")).unwrap();
        between(&record, "\"trace_hash\":\"", "\"").to_owned()
    };
    let first = trace();
    std::fs::remove_file(report.with_extension("json")).unwrap();
    failing("replay::fixture_that_fails_under_generated_faults", &[]);
    assert_eq!(trace(), first);
}
