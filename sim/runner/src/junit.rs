//! Reads the results of tests from the JUnit XML that a command wrote to files or to its standard
//! output.

mod case;

use std::ops::Range;

use roxmltree::{Document, Node};
use squall_host::command::WrittenFile;
use squall_record::TestTimes;
use squall_record::untrusted::plain_text;

use crate::journal::micros;
pub(crate) use case::{TestFailure, TestOutcome};

/// The start of both root elements, `testsuite` and `testsuites`.
const START_TAG: &str = "<testsuite";
const END_TAG: &str = "</testsuite";

/// Durations are rounded to milliseconds, so their sum can exceed the real one by this much per test.
const ROUNDING_US: u64 = 1_000;

/// The tests of one execution of a command.
#[derive(Debug, Default)]
pub(crate) struct TestReport {
    pub(crate) tests: Vec<TestResult>,
    /// The reason why `tests` does not show that the suite passed.
    pub(crate) problem: Option<String>,
}

#[derive(Debug)]
pub(crate) struct TestResult {
    /// The name of its property.
    pub(crate) name: String,
    pub(crate) outcome: TestOutcome,
    pub(crate) times: TestTimes,
}

impl TestReport {
    /// Reads the reports of a command that ran during `period_us`. `files` is `None` if the platform
    /// cannot observe them.
    pub(crate) fn read(
        args: &[String],
        files: Option<Vec<WrittenFile>>,
        stdout: &str,
        period_us: Range<u64>,
    ) -> Self {
        let line = args.join(" ").to_lowercase();
        let mut is_expected = files.is_some() && line.contains("junit") && line.contains(".xml");
        let (mut report, mut has_xml) = (Self::default(), false);
        for WrittenFile { path, text, age } in files.unwrap_or_default() {
            // A framework may create its report long before it writes to it.
            is_expected |= text.trim().is_empty() || text.trim_end().ends_with("?>");
            let written_us = period_us.end.saturating_sub(micros(age)).max(period_us.start);
            has_xml |= report.add(&path, &text, period_us.start..written_us);
        }
        if !has_xml && let Some(text) = embedded_xml(stdout) {
            has_xml = report.add("the standard output", &text, period_us);
        }
        let has_run = report.tests.iter().any(|it| !matches!(it.outcome, TestOutcome::Skipped));
        if has_xml && !has_run {
            report.problem.get_or_insert_with(|| "its JUnit XML has no test that ran".to_owned());
        } else if is_expected && !has_xml {
            report.problem = Some("it wrote no JUnit XML; check the command's output".to_owned());
        }
        report
    }

    pub(crate) fn failed(&self) -> impl Iterator<Item = &TestResult> {
        self.tests.iter().filter(|test| matches!(test.outcome, TestOutcome::Failed(_)))
    }

    /// Adds the tests of a document that was complete at the end of `period_us`. Returns false if it
    /// is not JUnit XML.
    fn add(&mut self, source: &str, text: &str, period_us: Range<u64>) -> bool {
        if !text.contains(START_TAG) {
            return false;
        }
        // Frameworks copy control characters from messages, although XML forbids them.
        let lines = Vec::from_iter(text.lines().map(plain_text));
        let text = lines.join("\n").replace(|it: char| it < ' ' && !"\n\t".contains(it), "");
        match Document::parse(&text) {
            Ok(document) if case::is_suite(document.root_element()) => {
                self.add_cases(&case::all(&document), period_us);
            }
            Ok(_) => return false,
            Err(error) => {
                let problem =
                    format!("the JUnit XML in {source} is incomplete or invalid: {error}");
                self.problem.get_or_insert(problem);
            }
        }
        true
    }

    /// Tests ran one after the other until the report was written, unless their durations exceed the
    /// period.
    fn add_cases(&mut self, cases: &[Node<'_, '_>], Range { start, end }: Range<u64>) {
        let mut remaining_us = cases.iter().map(case::duration_us).fold(0, u64::saturating_add);
        let is_parallel = remaining_us > end - start + ROUNDING_US * cases.len() as u64;
        for node in cases {
            let started_us = end.saturating_sub(remaining_us).max(start);
            remaining_us = remaining_us.saturating_sub(case::duration_us(node));
            let ended_us = end.saturating_sub(remaining_us).max(start);
            let times = if is_parallel {
                TestTimes { started_us: start, ended_us: start..=end }
            } else {
                TestTimes { started_us, ended_us: ended_us..=ended_us }
            };
            self.tests.push(TestResult {
                name: case::name(*node),
                outcome: case::outcome(*node),
                times,
            });
        }
    }
}

/// Returns the reports in a command's output as one document.
fn embedded_xml(stdout: &str) -> Option<String> {
    let last_tag = stdout.rfind(END_TAG);
    let start = stdout.find(START_TAG).or(last_tag)?;
    let end = last_tag.filter(|tag| *tag >= start);
    let end = end.and_then(|tag| Some(tag + stdout[tag..].find('>')? + 1));
    // Only the start of a document may have a declaration.
    let reports = stdout[start..end.unwrap_or(stdout.len())].replace("<?xml ", "<?declaration ");
    Some(format!("<testsuites>{reports}</testsuites>"))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const PASSED: &str = r#"<?xml version="1.0"?><testsuite><testcase name="a"/></testsuite>"#;

    fn read(command: &str, files: &[&str], stdout: &str) -> TestReport {
        let age = Duration::from_secs(1);
        let file = |text: &&str| WrittenFile { path: "r.xml".into(), text: (*text).into(), age };
        let files = Some(files.iter().map(file).collect());
        TestReport::read(&[command.to_owned()], files, stdout, 0..10_000_000)
    }

    #[test]
    fn junit_dialects_give_names_outcomes_and_messages() {
        let pytest = r#"<testsuites><testsuite name="pytest">
<testcase classname="test_a" name="test_x"><failure message="assert 500 == 201">def test_x():
&gt;       assert status == 201
E       assert 500 == 201</failure></testcase>
<testcase classname="test_a" name="test_y"><error message="no database"/></testcase>
<testcase classname="test_a" name="test_z"><skipped message="slow"/></testcase></testsuite></testsuites>"#;
        let node = "<testsuites><testsuite name='orders'><testsuite name='refund'>
<testcase classname='test' name='once'><failure message='\u{1b}[31mtwice'/></testcase>
<testcase classname='test' name='later'><skipped type='todo'/><failure/></testcase>
</testsuite></testsuite></testsuites>";
        let jest = "<testsuite name='cart'><testcase classname='cart sums' name='cart sums'>
<failure>Error: wrong sum\n    at cart.js:3:1</failure></testcase></testsuite>";
        let go = "<testsuite name='shop'>
<testcase classname='shop' name='TestA'><failure message='Failed'/></testcase>
<testcase classname='shop' name='TestA/b'><failure message='Failed'>=== RUN TestA/b
    a_test.go:9: lost\n--- FAIL: TestA/b (0.00s)</failure></testcase></testsuite>";
        let maven =
            "<testsuite name='a.T'><testcase classname='a.T' name='t'><flakyFailure/></testcase>
<testcase classname='a.T' name='u'><failure message='no'/><rerunFailure/></testcase></testsuite>";
        let nextest = "<testsuite name='shop'><testcase classname='shop' name='pays'>
<failure message='panicked at a.rs:1:2'>panicked at a.rs:1:2:\nunpaid</failure></testcase></testsuite>";
        let report = read("", &[pytest, node, jest, go, maven, nextest, "<project/>"], "");
        let rows = report.tests.iter().map(|TestResult { name, outcome, .. }| match outcome {
            TestOutcome::Passed(detail) => format!("{name}: {detail}"),
            TestOutcome::Skipped => format!("{name}: skipped"),
            TestOutcome::Failed(failure) => format!("{name} FAILS {}", failure.identity),
        });
        let expected = [
            "test test_a::test_x FAILS assert status == 201",
            "test test_a::test_y FAILS no database",
            "test test_a::test_z: skipped",
            "test orders::refund::once FAILS twice",
            "test orders::refund::later: skipped",
            "test cart sums FAILS Error: wrong sum",
            "test shop::TestA/b FAILS a_test.go:9: lost",
            "test a.T::t: passed in attempt 2",
            "test a.T::u FAILS no",
            "test shop::pays FAILS panicked at a.rs:1:2: unpaid",
        ];
        assert_eq!(Vec::from_iter(rows), expected);
        assert_eq!(report.problem, None);
    }

    #[test]
    fn missing_truncated_or_empty_junit_report_is_a_problem() {
        let (head, tail) = PASSED.split_at(PASSED.len() - 20);
        for (command, files, stdout) in [
            ("make", &[""][..], ""),
            ("pytest --junitxml=r.xml", &[], ""),
            ("make", &[PASSED, head], ""),
            ("make", &["<testsuites/>"], ""),
            ("make", &[], head),
            ("make", &[], tail),
        ] {
            assert!(read(command, files, stdout).problem.is_some(), "{files:?} {stdout}");
        }
        assert_eq!(read("make", &["<project/>"], "ok").problem, None);
        let printed = read("make", &[], &format!("1 < 2\n{PASSED}\n{PASSED}\ndone"));
        assert_eq!((printed.tests.len(), printed.problem), (2, None));
    }

    #[test]
    fn test_times_count_back_from_the_last_write_unless_tests_overlap() {
        for (seconds, started_us, ended_us) in
            [(2, 5_000_000, 7_000_000..=7_000_000), (8, 0, 0..=9_000_000)]
        {
            let case = format!("<testcase name='a' time='{seconds}'/>");
            let xml = format!("<testsuite>{case}{case}</testsuite>");
            assert_eq!(read("", &[&xml], "").tests[0].times, TestTimes { started_us, ended_us });
        }
    }
}
