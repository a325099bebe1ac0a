//! Generates the book's syscall page from the table.

use std::collections::BTreeMap;
use std::path::Path;

use super::row::{Support, SyscallRow};
use super::rule::{Action, Mode, Rule};
use super::table::ROWS;
use crate::sandbox::STOP_NS;

const INTRODUCTION: &str = "\
<!-- Generated from sim/guest/src/syscalls/table.rs by `cargo xtask docs`. -->

# Syscalls

This page lists every Linux syscall of x86-64 and arm64, and how Squall handles it for a [guest](guests.md).

- **Supported:** works as in Docker.
- **Partially supported:** works, with the stated limitation.
- **Unsupported:** works in Docker, but fails in a guest. The report names the call, and the run may be inconclusive.
- **Absent:** fails as on an older kernel. The C library does not depend on it.
- **Denied:** fails, as it does in Docker by default.

The tables also state how each syscall is handled:

- An **intercepted** syscall is a scheduling point. It takes virtual time, appears in the trace, and may be emulated.
- An **observed** syscall is inspected and then runs on the kernel, unless it is unsupported or denied. It takes no virtual time and does not affect the schedule.
- A **native** syscall runs on the kernel, and takes no virtual time.

Where several cases are listed, the first that applies is used. If none applies, the syscall is native.
If the host can lose power, all writes are also observed.
On x86-64, Squall patches call sites in glibc, musl and Go in memory, so that socket reads and polls that do not block
take a *fast path* without a ptrace stop.
";

fn describe_rule(rule: &Rule, cost_ns: u64) -> String {
    let action = match rule.action {
        Action::Allow => "native".to_owned(),
        Action::Observe => "observed".to_owned(),
        Action::Intercept if cost_ns == STOP_NS => "intercepted".to_owned(),
        Action::Intercept => format!("intercepted ({} µs)", cost_ns as f64 / 1e3),
        Action::Fail(libc::EPERM) => "`EPERM`".to_owned(),
        Action::Fail(libc::EINVAL) => "`EINVAL`".to_owned(),
        Action::Fail(libc::ENOSYS) => "`ENOSYS`".to_owned(),
        Action::Fail(errno) => format!("errno {errno}"),
    };
    let mode = rule.mode.map_or("", |mode| match mode {
        Mode::FileWrites => "for a file, soon after an open for writing",
        Mode::CodePatching => "if the CPU cannot trap `cpuid`",
        Mode::DiskFault => "during a disk fault",
        Mode::ProcessLimit => "at the `processes` limit",
        Mode::SyncFd => "for a file with `O_SYNC` or `O_DSYNC`",
        Mode::UdpError => "for a UDP socket with a pending error",
    });
    let parts = [&action, rule.condition.1, mode].into_iter().filter(|part| !part.is_empty());
    Vec::from_iter(parts).join(" ")
}

fn describe_rules(row: &SyscallRow) -> String {
    let rules = Vec::from_iter(row.rules.iter().map(|rule| describe_rule(rule, row.cost_ns)));
    if rules.is_empty() { "native".to_owned() } else { rules.join("; ") }
}

/// Returns a table of the rows that `describe` accepts, grouped by their description.
fn table(columns: &[&str], describe: impl Fn(&SyscallRow) -> Option<String>) -> String {
    let mut groups: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for row in ROWS {
        if let Some(description) = describe(row) {
            groups.entry(description).or_default().push(format!("`{}`", row.name));
        }
    }
    let mut text =
        format!("| Syscalls | {} |\n|---|{}\n", columns.join(" | "), "---|".repeat(columns.len()));
    for (description, mut names) in groups {
        names.sort();
        text += &format!("| {} | {description} |\n", names.join(" "));
    }
    text
}

fn page() -> String {
    let level =
        |level| table(&["Handling"], |it| (it.support == level).then(|| describe_rules(it)));
    let [full, absent, denied] = [Support::Full, Support::Absent, Support::Denied].map(level);
    let partial = table(&["Handling", "Limitation"], |row| match row.support {
        Support::Partial(text) => Some(format!("{} | {text}", describe_rules(row))),
        _ => None,
    });
    let unsupported = table(&["Limitation"], |row| match row.support {
        Support::Unsupported(text) => Some(text.to_owned()),
        _ => None,
    });
    let denied_by_default = table(&["Limitation"], |row| match row.support {
        Support::DeniedByDefault(text) => Some(text.to_owned()),
        _ => None,
    });
    let stop_us = STOP_NS / 1_000;
    format!(
        "{INTRODUCTION}
## Supported

An intercepted syscall takes {stop_us} µs unless another time is given. [File data](cpu.md#file-operations) takes additional time. See also the general [limitations](limits.md).

{full}
## Partially supported

{partial}
## Unsupported

These work in Docker, some only in recent versions, but fail with `ENOSYS` in a guest. A run that uses one has a note that names the program and the syscall.
Many programs fall back to another syscall, so the call alone does not change the verdict.
A run that fails is [inconclusive](verdicts.md#reasons-for-an-inconclusive-run), unless the same scenario without faults makes the call too, and works.

{unsupported}
## Absent

These fail as on an older kernel, as does any number that is not on this page.
They are not reported, because the C library makes these calls routinely and falls back by itself.

{absent}
## Denied

Docker's default seccomp profile denies these too. `cap_add`, `privileged` and `security_opt` do not enable them in a guest.

{denied}
The following fail with `ENOSYS`, where Docker's default profile returns `EPERM`. Runtimes such as Node.js probe them at every start, so a report
mentions one only if the system does not start, or serves no request.

Under the default profile, the report has a note and the verdict does not change. Otherwise the call may work in production, so a run that fails is inconclusive.
This applies to a privileged container, to a Compose service whose `security_opt` selects another seccomp profile or none,
and to a Kubernetes container whose `seccompProfile` is not `RuntimeDefault`.

{denied_by_default}"
    )
}

#[test]
fn syscall_page_is_current() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/src/syscalls.md");
    squall_testing::assert_snapshot(&path, &page());
}
