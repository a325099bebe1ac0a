//! Interprets the test cases of a JUnit XML document. The format has no specification, so this follows
//! pytest, Jest, Node.js, the converters for Go, Maven Surefire and nextest.

use roxmltree::{Document, Node};
use squall_record::property::TEST_PREFIX;

use squall_check::symptom::error_message;

/// Number of lines of a failure's text that are retained.
const OUTPUT_LINES_MAX: usize = 30;

const LINE_BYTES_MAX: usize = 500;

/// The suite name of pytest and the class name of Node.js, which are the same for all tests.
const DEFAULT_NAMES: [&str; 2] = ["pytest", "test"];

/// The message of every failure in Go. Its text is the log of the test.
const GO_MESSAGE: &str = "Failed";

#[derive(Debug)]
pub(crate) enum TestOutcome {
    Passed,
    Skipped,
    Failed(TestFailure),
}

#[derive(Debug)]
pub(crate) struct TestFailure {
    pub(crate) message: String,
    /// The source of the failed statement if the message only adds values to it, otherwise the message.
    pub(crate) identity: String,
    pub(crate) output: String,
}

pub(super) fn is_suite(node: Node<'_, '_>) -> bool {
    node.has_tag_name("testsuite") || node.has_tag_name("testsuites")
}

/// Returns the tests, and the suites that have an error of their own. Omits a Go test that failed
/// along with one of its subtests.
pub(super) fn all<'a, 'input>(document: &'a Document<'input>) -> Vec<Node<'a, 'input>> {
    let mut cases = Vec::from_iter(document.descendants().filter(|node| {
        let is_test = node.has_tag_name("testcase");
        (is_test && node.has_attribute("name"))
            || ((is_test || is_suite(*node)) && failure(*node).is_some())
    }));
    let is_failed_in_go = |node: &Node<'_, '_>| {
        failure(*node).is_some_and(|it| it.attribute("message") == Some(GO_MESSAGE))
    };
    let failed = Vec::from_iter(cases.iter().copied().filter(is_failed_in_go).map(name));
    cases.retain(|node| {
        let prefix = name(*node) + "/";
        !is_failed_in_go(node) || !failed.iter().any(|other| other.starts_with(&prefix))
    });
    cases
}

/// Returns the name of a test's property: its suites, class and name, without repetitions.
pub(super) fn name(node: Node<'_, '_>) -> String {
    let suites = node.ancestors().skip(1).filter(|it| it.has_tag_name("testsuite"));
    let class = node.attribute("classname").into_iter();
    let mut name = node.attribute("name").unwrap_or("without a name").trim().to_owned();
    for outer in class.chain(suites.filter_map(|it| it.attribute("name"))).map(str::trim) {
        let rest = name.strip_prefix(outer);
        let is_repeated = rest.is_some_and(|it| it.is_empty() || it.starts_with([' ', '.', ':']));
        if !outer.is_empty() && !is_repeated && !DEFAULT_NAMES.contains(&outer) {
            name = format!("{outer}::{name}");
        }
    }
    format!("{TEST_PREFIX}{}", truncated(&name))
}

pub(super) fn duration_us(node: &Node<'_, '_>) -> u64 {
    let time = node.attribute("time").filter(|_| !is_suite(*node)).unwrap_or_default();
    // Surefire separates thousands.
    (time.replace(',', "").parse::<f64>().unwrap_or(0.0) * 1e6) as u64
}

pub(super) fn outcome(node: Node<'_, '_>) -> TestOutcome {
    let skipped = node.children().find(|it| it.has_tag_name("skipped"));
    // Node.js reports the failure of a test that is marked as unfinished, and ignores it.
    let is_todo = skipped.is_some_and(|it| it.attribute("type") == Some("todo"));
    if let Some(failure) = failure(node).filter(|_| !is_todo) {
        TestOutcome::Failed(describe(failure))
    } else if skipped.is_some() || node.attribute("status") == Some("notrun") {
        TestOutcome::Skipped
    } else {
        TestOutcome::Passed
    }
}

fn failure<'a, 'input>(node: Node<'a, 'input>) -> Option<Node<'a, 'input>> {
    node.children().find(|it| it.has_tag_name("failure") || it.has_tag_name("error"))
}

fn describe(failure: Node<'_, '_>) -> TestFailure {
    let text = failure.text().unwrap_or_default().trim();
    let lines = Vec::from_iter(text.lines().map(truncated));
    let summary = failure.attribute("message").unwrap_or_default().trim();
    let message = if summary == GO_MESSAGE {
        let is_status = |line: &str| ["=== ", "--- "].iter().any(|it| line.trim().starts_with(it));
        let log = Vec::from_iter(lines.iter().copied().filter(|line| !is_status(line)));
        error_message(&log.join("\n"))
    } else {
        // The text repeats a message that is incomplete or missing.
        let source = if text.starts_with(summary) { text } else { summary };
        let mut lines = source.lines().map(str::trim).filter(|line| !line.is_empty());
        let first = lines.next().unwrap_or("failed");
        match lines.next().filter(|_| first.ends_with(':')) {
            Some(second) => format!("{first} {second}"),
            None => first.to_owned(),
        }
    };
    let message = truncated(&message).to_owned();
    let is_generated = message.trim_start_matches("AssertionError: ").starts_with("assert ");
    // A statement without a string literal can report different problems: `assert ok, reason`.
    let source = statement(&lines).filter(|it| is_generated || it.contains(['"', '\'']));
    let output = lines[lines.len().saturating_sub(OUTPUT_LINES_MAX)..].join("\n");
    TestFailure { identity: source.unwrap_or_else(|| message.clone()), message, output }
}

/// Returns the last statement that pytest marks with `>` in a traceback.
fn statement(lines: &[&str]) -> Option<String> {
    let lines = &lines[lines.iter().rposition(|line| line.starts_with("> "))?..];
    let source = &lines[..lines.iter().position(|line| line.starts_with("E "))?];
    let source = Vec::from_iter(source.iter().map(|line| line.trim_matches(['>', ' ', '^'])));
    Some(source.join(" ").trim_end().to_owned())
}

fn truncated(line: &str) -> &str {
    &line[..line.floor_char_boundary(LINE_BYTES_MAX)]
}
