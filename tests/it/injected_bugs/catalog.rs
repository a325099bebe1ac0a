//! The list of injected bugs, with the scenario that detects each.

/// An injected bug and the check that detects it.
pub(crate) struct InjectedBug {
    /// `SERVICE/behaviour`, as passed to `InjectedBugs::has`.
    pub(crate) name: &'static str,
    /// The incorrect behaviour.
    pub(crate) description: &'static str,
    /// The scenario in `tests/fixtures/injected-bugs` that should detect the bug.
    pub(crate) scenario: &'static str,
    /// The check that fails, or `None` if no scenario detects the bug.
    pub(crate) caught_by: Option<&'static str>,
}

const fn bug(
    name: &'static str,
    description: &'static str,
    scenario: &'static str,
    caught_by: Option<&'static str>,
) -> InjectedBug {
    InjectedBug { name, description, scenario, caught_by }
}

pub(crate) const BUGS: &[InjectedBug] = &[
    bug(
        "patroni/promotes-without-the-lock",
        "a replica that loses the race for the leader key is promoted anyway",
        "group",
        Some("`postgres/one-primary`"),
    ),
    bug(
        "haproxy/never-rechecks",
        "health checks stop once a server is down",
        "databases",
        Some("database database1 in \"both databases serve\""),
    ),
    bug(
        "haproxy/rise-off-by-one",
        "a server is marked up after `rise` - 1 successful checks",
        "flicker",
        Some("success in \"database2 flapping\""),
    ),
    bug(
        "haproxy/fall-off-by-one",
        "a server is marked down after `fall` - 1 failed checks",
        "blips",
        Some("success in \"partition healed\""),
    ),
    bug(
        "haproxy/check-ignores-timeout",
        "a connected health check waits one hour for the response",
        "databases",
        Some("success in \"only database2 serves\""),
    ),
    bug(
        "haproxy/forgets-failed-server",
        "a redispatch may choose the server that has just failed",
        "databases",
        Some("success in \"database2 killed\""),
    ),
    bug(
        "haproxy/keeps-weight-of-down",
        "a server's weight is not restored when it is marked up",
        "databases",
        Some("database database1 in \"both databases serve\""),
    ),
    bug(
        "haproxy/loses-wake-ups",
        "a freed connection slot does not wake a queued client",
        "writes",
        Some("`recovers`"),
    ),
    bug(
        "haproxy/leaks-places",
        "a slot leaks if the client disconnects during the server connect",
        "writes",
        Some("`recovers`"),
    ),
    bug(
        "nginx/never-forgives",
        "`fail_timeout` treats milliseconds as seconds",
        "backends",
        Some("`recovers`"),
    ),
    bug(
        "nginx/repeats-sent-posts",
        "a POST that was already sent is retried on the next server",
        "backends",
        Some("`counter`"),
    ),
    bug(
        "nginx/pool-returns-broken",
        "keep-alive connections are not checked before reuse",
        "deaths",
        Some("`balanced-after-recovery`"),
    ),
    bug(
        "nginx/no-read-timeout",
        "`proxy_read_timeout` treats milliseconds as seconds",
        "backends",
        Some("max latency in \"backend2 paused\""),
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
        Some("`counter`"),
    ),
    bug(
        "postgres/rollback-keeps-lock",
        "a rollback does not release its locks",
        "turns",
        Some("`recovers`"),
    ),
    bug(
        "postgres/leaks-slots",
        "an abrupt client disconnect leaks its connection slot",
        "writes",
        Some("`recovers`"),
    ),
    bug(
        "postgres/shows-uncommitted",
        "reads see uncommitted data of other transactions",
        "deaths",
        Some("`monotonic-reads`"),
    ),
    bug(
        "users-api/no-query-deadline",
        "the query timeout treats milliseconds as seconds",
        "writes",
        Some("`recovers`"),
    ),
    bug(
        "users-api/errors-are-200",
        "a database error is returned with status 200",
        "databases",
        Some("`no-empty-success`"),
    ),
    bug(
        "users-api/repeats-inserts",
        "a transaction with an indeterminate outcome is retried",
        "writes",
        Some("`counter`"),
    ),
    bug(
        "users-api/cuts-off-at-stop",
        "in-flight requests are aborted on shutdown",
        "backends",
        Some("failed in \"graceful stop of backend1 with a slow database\""),
    ),
];
