//! Every built-in check. The tables of the book's page "Verdicts" are generated from these rows.

use squall_record::{Invariant, PropertyKind, Signature, THE_SYSTEM_STARTS, WriteRule};

use super::{CheckResult, Run, control, crashes, deployment, exits, recovery};

const RESPONDS_AS_EXPECTED: &str = " responds as expected";

/// Returns the name of the check of a client's step.
pub fn response_check_name(client: &str, step: &str) -> String {
    format!("{client}: {step}{RESPONDS_AS_EXPECTED}")
}

/// Returns true if records omit the check of a failure when it passes.
pub fn is_listed_only_on_failure(failure: &Signature) -> bool {
    let text = failure.to_string();
    text.contains(RESPONDS_AS_EXPECTED)
        || text.contains(deployment::KEEPS_WORKING)
        || WriteRule::ALL.iter().any(|rule| text.ends_with(&rule.check_name("")))
        || CHECKS.iter().any(|row| failure.is_of(row.name))
}

/// A check that a scenario does not declare. Its value is the index of its row in [`CHECKS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Check {
    SystemStarts,
    NoCrash,
    NoOomKill,
    NoUnexpectedExit,
    RequestsKeepWorking,
    ServicesRecover,
    NodesServe,
    DrainCompletes,
    SystemServes,
    ChecksCanFail,
    EveryStepIsDone,
    SetupCompletes,
    FlowsComplete,
    ClientsEnd,
    ValuesAreRead,
    NamesAreKnown,
    OperationsComplete,
    MessagesAreValid,
    AssertionsAreCollected,
    ShellOpens,
}

pub struct CheckRow {
    pub check: Check,
    /// The name in reports and in `expected.failures`.
    pub name: &'static str,
    /// When the check does not pass, in Markdown.
    pub condition: &'static str,
    pub effect: CheckEffect,
    /// `None` if the runner or the platform records the result during the run.
    pub(super) evaluate: Option<fn(&Run<'_>) -> CheckResult>,
}

/// What a check that does not pass means for the verdict. The texts are Markdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckEffect {
    Fails { setting: &'static str },
    Inconclusive { remedy: &'static str },
}

pub static CHECKS: [CheckRow; 20] = [
    CheckRow {
        check: Check::SystemStarts,
        name: THE_SYSTEM_STARTS,
        condition: "the system is not up within `system.startup_timeout`, or `docker compose up --wait` would fail",
        effect: CheckEffect::Fails { setting: "raise `system.startup_timeout`" },
        evaluate: None,
    },
    CheckRow {
        check: Check::NoCrash,
        name: "no-crash",
        condition: "a process dies of SIGSEGV, SIGABRT, SIGBUS, SIGILL, SIGFPE or SIGTRAP (rule 2)",
        effect: CheckEffect::Fails { setting: "`default_properties: {no-crash: false}`" },
        evaluate: Some(crashes::no_crash),
    },
    CheckRow {
        check: Check::NoOomKill,
        name: "no-oom-kill",
        condition: "a process is killed at its memory limit (rule 2)",
        effect: CheckEffect::Fails { setting: "`default_properties: {no-oom-kill: false}`" },
        evaluate: Some(crashes::no_oom_kill),
    },
    CheckRow {
        check: Check::NoUnexpectedExit,
        name: "no-unexpected-exit",
        condition: "a container exits with an error even without faults (rule 4), or exits in spite of `never` (rule 6)",
        effect: CheckEffect::Fails { setting: "`exits`" },
        evaluate: Some(exits::no_unexpected_exit),
    },
    CheckRow {
        check: Check::RequestsKeepWorking,
        name: "requests-keep-working",
        condition: "a request has an error during or after a deployment that a [redeploy](deployments.md#the-rule) does not excuse (rule 4); a failure is named after its request, as in `POST /orders keeps working`",
        effect: CheckEffect::Fails {
            setting: "on with `--from`, or `default_properties: {requests-keep-working: true}`",
        },
        evaluate: Some(deployment::requests_keep_working),
    },
    CheckRow {
        check: Check::ServicesRecover,
        name: "services-recover",
        condition: "the system does not become quiet after healing (rule 3); the check has no answer if an exempt client or service also stops working without faults (rule 4)",
        effect: CheckEffect::Fails { setting: "`recovery` and `exits`" },
        evaluate: Some(recovery::services_recover),
    },
    CheckRow {
        check: Check::NodesServe,
        name: "nodes-serve",
        condition: "after the quiet period, a [generated workload](database.md) cannot read from a node, or write to any, for `recovery.within`; after a disk fault it has no answer instead",
        effect: CheckEffect::Fails { setting: "`default_properties: {nodes-serve: false}`" },
        evaluate: None,
    },
    CheckRow {
        check: Check::DrainCompletes,
        name: "drain-completes",
        condition: "a drain still cannot evict a pod after the last phase, the longest grace period and 120 s more (rule 3)",
        effect: CheckEffect::Fails { setting: "a longer `recovery.within`" },
        evaluate: None,
    },
    CheckRow {
        check: Check::SystemServes,
        name: "system-serves",
        condition: "no request succeeds in either the run or the baseline (rule 4), or a generated scenario finds no port for HTTP",
        effect: CheckEffect::Inconclusive {
            remedy: "Correct the URL, or the service: the report has the last response and its log. List a status that is normal in the client's `ignore_status`.",
        },
        evaluate: Some(control::system_serves),
    },
    CheckRow {
        check: Check::ChecksCanFail,
        name: "checks-can-fail",
        condition: "the declared checks also pass in the negative control (rule 5)",
        effect: CheckEffect::Inconclusive {
            remedy: "Make the tests fail on errors, or add a request that needs these services. Otherwise set `negative_control`.",
        },
        evaluate: Some(control::checks_can_fail),
    },
    CheckRow {
        check: Check::EveryStepIsDone,
        name: "every-step-is-done",
        condition: "a written step fails, does not end, is skipped, or matches no running container, failpoint, packet, connection, file, name or request",
        effect: CheckEffect::Inconclusive {
            remedy: "Correct its target or its time. `allow_ineffective_faults: true` allows steps that match nothing.",
        },
        evaluate: None,
    },
    CheckRow {
        check: Check::SetupCompletes,
        name: "setup-completes",
        condition: "a setup command, or the setup of a workload, does not succeed within `system.startup_timeout`",
        effect: CheckEffect::Inconclusive { remedy: "Correct the command, or raise the timeout." },
        evaluate: None,
    },
    CheckRow {
        check: Check::FlowsComplete,
        name: "flows-complete",
        condition: "a client with several steps or with `expect` completes no iteration, or a client is redirected unexpectedly or loses its login",
        effect: CheckEffect::Inconclusive { remedy: "Correct the step that the report names." },
        evaluate: None,
    },
    CheckRow {
        check: Check::ClientsEnd,
        name: "clients-end",
        condition: "a client is still running long after its load has ended",
        effect: CheckEffect::Inconclusive { remedy: "Lower its `timeout` or `retries`." },
        evaluate: None,
    },
    CheckRow {
        check: Check::ValuesAreRead,
        name: "values-are-read",
        condition: "a client's `value` matches none of its responses",
        effect: CheckEffect::Inconclusive { remedy: "Correct `value`." },
        evaluate: None,
    },
    CheckRow {
        check: Check::NamesAreKnown,
        name: "names-are-known",
        condition: "an expected share names a backend or database that no response can have",
        effect: CheckEffect::Inconclusive { remedy: "Correct the name." },
        evaluate: None,
    },
    CheckRow {
        check: Check::OperationsComplete,
        name: "operations-complete",
        condition: "a generated workload completes no write, or no call of one function, or has one client for a lock",
        effect: CheckEffect::Inconclusive { remedy: "Correct the client, or raise `concurrency`." },
        evaluate: None,
    },
    CheckRow {
        check: Check::MessagesAreValid,
        name: "messages-are-valid",
        condition: "a program prints an invalid operation or SDK message",
        effect: CheckEffect::Inconclusive { remedy: "Correct the line that the report quotes." },
        evaluate: None,
    },
    CheckRow {
        check: Check::AssertionsAreCollected,
        name: "assertions-are-collected",
        condition: "the platform cannot collect the SDK assertions of main processes",
        effect: CheckEffect::Inconclusive { remedy: "Run the scenario in the simulation." },
        evaluate: None,
    },
    CheckRow {
        check: Check::ShellOpens,
        name: "the-shell-opens",
        condition: "`squall inspect` cannot open its shell",
        effect: CheckEffect::Inconclusive { remedy: "Choose a time at which the container runs." },
        evaluate: None,
    },
];

const _: () = {
    let mut index = 0;
    while index < CHECKS.len() {
        assert!(CHECKS[index].check as usize == index, "the rows must be in the order of `Check`");
        index += 1;
    }
};

impl Check {
    pub fn name(self) -> &'static str {
        CHECKS[self as usize].name
    }

    /// Returns a result of this check. `passed` is `None` if it has no answer.
    pub fn result(self, passed: Option<bool>, detail: String) -> Invariant {
        Invariant { name: self.name().to_owned(), passed, detail, ..Invariant::default() }
    }

    /// Returns a result that makes the run inconclusive, unless it fails.
    pub fn no_answer(self, why: String) -> Invariant {
        self.result(None, why)
    }
}

impl CheckRow {
    /// Returns the row of a result, or `None` for a declared check. A property may have any name.
    pub(super) fn of(result: &Invariant) -> Option<&'static Self> {
        let is_builtin = result.property.as_ref().is_none_or(|it| it.kind == PropertyKind::Default);
        let is_of_request =
            result.property.is_some() && result.name.ends_with(deployment::KEEPS_WORKING);
        let name = if is_of_request { Check::RequestsKeepWorking.name() } else { &result.name };
        CHECKS.iter().find(|row| is_builtin && row.name == name)
    }
}
