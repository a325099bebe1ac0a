//! The list of injected bugs, with the scenario and seed that detects each.

/// An injected bug and its recorded detection result.
pub(crate) struct InjectedBug {
    /// `SERVICE/behaviour`, as passed to `InjectedBugs::has`.
    pub(crate) name: &'static str,
    /// The incorrect behaviour.
    pub(crate) description: &'static str,
    /// The scenario in `tests/injected-bugs` that should detect the bug.
    pub(crate) scenario: &'static str,
    /// The first seed in 0..200 that detects the bug, the check that fails, and the size of the
    /// shrunk scenario.
    pub(crate) found: Option<(u64, &'static str, &'static str)>,
}

const fn bug(
    name: &'static str,
    description: &'static str,
    scenario: &'static str,
    found: Option<(u64, &'static str, &'static str)>,
) -> InjectedBug {
    InjectedBug { name, description, scenario, found }
}

pub(crate) const BUGS: &[InjectedBug] = &[
    bug(
        "patroni/promotes-without-the-lock",
        "a replica that loses the race for the leader key is promoted anyway",
        "group",
        Some((0, "`postgres/one-primary`", "3 → 1 step, 195 s → 63 s")),
    ),
    bug(
        "haproxy/never-rechecks",
        "health checks stop once a server is down",
        "databases",
        Some((0, "database database1 in \"both databases serve\"", "5 → 2 steps, 27 s → 3.8 s")),
    ),
    bug(
        "haproxy/rise-off-by-one",
        "a server is marked up after `rise` - 1 successful checks",
        "flicker",
        Some((0, "success in \"database2 flapping\"", "6 → 3 steps, 9 s → 1.9 s")),
    ),
    bug(
        "haproxy/fall-off-by-one",
        "a server is marked down after `fall` - 1 failed checks",
        "blips",
        Some((0, "success in \"partition healed\"", "2 → 1 step, 6.3 s → 1.2 s")),
    ),
    bug(
        "haproxy/check-ignores-timeout",
        "a connected health check waits one hour for the response",
        "databases",
        Some((0, "success in \"only database2 serves\"", "5 → 1 step, 27 s → 2.2 s")),
    ),
    bug(
        "haproxy/forgets-failed-server",
        "a redispatch may choose the server that has just failed",
        "databases",
        Some((0, "success in \"database2 killed\"", "5 → 1 step, 27 s → 0.1 s")),
    ),
    bug(
        "haproxy/keeps-weight-of-down",
        "a server's weight is not restored when it is marked up",
        "databases",
        Some((0, "database database1 in \"both databases serve\"", "5 → 2 steps, 27 s → 3.8 s")),
    ),
    bug(
        "haproxy/loses-wake-ups",
        "a freed connection slot does not wake a queued client",
        "writes",
        Some((0, "`recovers`", "5 → 1 step, 14 s → 4 s")),
    ),
    bug(
        "haproxy/leaks-places",
        "a slot leaks if the client disconnects during the server connect",
        "writes",
        Some((11, "`recovers`", "5 → 2 steps, 14 s → 6.2 s")),
    ),
    bug(
        "nginx/never-forgives",
        "`fail_timeout` treats milliseconds as seconds",
        "backends",
        Some((0, "`recovers`", "6 → 2 steps, 26 s → 12.7 s")),
    ),
    bug(
        "nginx/repeats-sent-posts",
        "a POST that was already sent is retried on the next server",
        "backends",
        Some((0, "`counter`", "6 → 1 step, 26 s → 2.8 s")),
    ),
    bug(
        "nginx/pool-returns-broken",
        "keep-alive connections are not checked before reuse",
        "deaths",
        Some((0, "`balanced-after-recovery`", "6 → 4 steps, 24 s → 14 s")),
    ),
    bug(
        "nginx/no-read-timeout",
        "`proxy_read_timeout` treats milliseconds as seconds",
        "backends",
        Some((0, "max latency in \"backend2 paused\"", "6 → 1 step, 26 s → 4 s")),
    ),
    bug(
        "nginx/ends-cut-bodies",
        "a truncated upstream body is forwarded as complete",
        "backends",
        None,
    ),
    bug(
        "postgres/answers-before-commit",
        "COMMIT is acknowledged 20 ms before it is applied",
        "writes",
        Some((0, "`counter`", "5 → 0 steps, 14 s → 0.1 s")),
    ),
    bug(
        "postgres/rollback-keeps-lock",
        "a rollback does not release its locks",
        "turns",
        Some((10, "`recovers`", "2 → 2 steps, 8 s → 4.7 s")),
    ),
    bug(
        "postgres/leaks-slots",
        "an abrupt client disconnect leaks its connection slot",
        "writes",
        Some((0, "`recovers`", "5 → 0 steps, 14 s → 3 s, minimal")),
    ),
    bug(
        "postgres/shows-uncommitted",
        "reads see uncommitted data of other transactions",
        "deaths",
        Some((25, "`monotonic-reads`", "6 → 2 steps, 24 s → 3 s")),
    ),
    bug(
        "users-api/no-query-deadline",
        "the query timeout treats milliseconds as seconds",
        "writes",
        Some((0, "`recovers`", "5 → 2 steps, 14 s → 6.1 s")),
    ),
    bug(
        "users-api/errors-are-200",
        "a database error is returned with status 200",
        "databases",
        Some((0, "`no-empty-success`", "5 → 1 step, 27 s → 3 s")),
    ),
    bug(
        "users-api/repeats-inserts",
        "a transaction with an indeterminate outcome is retried",
        "writes",
        Some((1, "`counter`", "5 → 2 steps, 14 s → 1.9 s")),
    ),
    bug(
        "users-api/cuts-off-at-stop",
        "in-flight requests are aborted on shutdown",
        "backends",
        Some((
            0,
            "failed in \"graceful stop of backend1 with a slow database\"",
            "6 → 2 steps, 26 s → 1.5 s",
        )),
    ),
];
