//! Tests of configuration parsing: supported, ignored and rejected directives.

use proptest::prelude::*;
use squall_haproxy::load;

use crate::common;

const GOOD: &str = r#"
global
    log stdout format raw local0 info
    maxconn 256
    daemon
    tune.ssl.default-dh-param 2048
    stats socket /run/haproxy.sock mode 600 level admin
defaults tcp
    mode tcp
    log global
    option tcplog
    option dontlognull
    option clitcpka
    retries 3
    timeout connect 10s
    timeout client 1m
    timeout server 1m
    default-server inter 3s fastinter 1s fall 3 rise 2 on-marked-down shutdown-sessions
resolvers k8s
    parse-resolv-conf
    hold valid 5s
frontend front from tcp
    bind *:5432 name pg
    default_backend pool
backend pool
    balance roundrobin
    option pgsql-check user postgres
    option redispatch
    server-template pg 5 replicas.local:5432 check resolvers k8s init-addr none
backend strict from tcp
    option httpchk HEAD /primary
    http-check send meth GET uri /primary hdr Host db
    http-check expect status 200,300-399
    server one "one.local:5432" check port 8008 backup weight 10 slowstart 30s
listen stats
    bind 0.0.0.0:8404
    mode http
    stats enable
    stats uri /stats
    stats refresh 5s
"#;

fn load_error(text: &str) -> String {
    match load(&common::launch(text)) {
        Ok(_) => panic!("accepted: {text}"),
        Err(diagnostics) => diagnostics.to_string(),
    }
}

#[test]
fn parsed_config_lists_listeners_hostnames_and_ignored_settings() {
    let loaded = match load(&common::launch(GOOD)) {
        Ok(loaded) => loaded,
        Err(diagnostics) => panic!("{diagnostics}"),
    };
    let listens: Vec<String> = loaded.info.listens.iter().map(|(a, _)| a.to_string()).collect();
    assert_eq!(listens, ["0.0.0.0:5432", "0.0.0.0:8404"]);
    let names: Vec<&str> = loaded.info.names_required.iter().map(|(n, _)| n.as_str()).collect();
    assert_eq!(names, ["one.local"]);
    let without: Vec<String> = loaded
        .info
        .without_effect
        .iter()
        .map(|(what, origin)| format!("{origin} {what}"))
        .collect();
    assert_eq!(
        without,
        [
            "haproxy.cfg:5 daemon",
            "haproxy.cfg:6 tune.ssl.default-dh-param",
            "haproxy.cfg:7 stats socket",
            "haproxy.cfg:23 bind name",
        ]
    );
}

#[test]
fn misspelt_section_is_reported_without_follow_on_errors() {
    let text = "defaults\n mode tcp\nfrontend a\n bind :80\n default_backend b\nbakend b\n server s 1.2.3.4:1\n";
    let expected = "haproxy.cfg:6: unknown keyword 'bakend'\n    help: did you mean `backend`?";
    assert_eq!(load_error(text), expected);
}

#[test]
fn config_errors_include_file_line_and_keyword() {
    let head = "defaults\n mode tcp\n";
    for (text, expected) in [
        ("backend b\n foo bar\n", "haproxy.cfg:4: unknown keyword 'foo' in 'backend' section"),
        (
            "backend b\n server s 1.2.3.4:1 ssl\n",
            "haproxy.cfg:4: the HAProxy emulator does not support 'server … ssl'",
        ),
        (
            "backend b\n server s 1.2.3.4:1 chekc\n",
            "haproxy.cfg:4: unknown keyword 'chekc' on a 'server' line\n    help: did you mean `check`?",
        ),
        (
            "backend b\n balanec roundrobin\n",
            "haproxy.cfg:4: unknown keyword 'balanec' in 'backend' section\n    help: did you mean `balance`?",
        ),
        (
            "fronted web\n bind :1\n",
            "haproxy.cfg:3: unknown keyword 'fronted'\n    help: did you mean `frontend`?",
        ),
        (
            "backend b\n option httpcheck\n",
            "haproxy.cfg:4: unknown option 'httpcheck'\n    help: did you mean `httpchk`?",
        ),
        (
            "backend b\n timeout conect 1s\n",
            "haproxy.cfg:4: unknown timeout 'conect'\n    help: did you mean `connect`?",
        ),
        (
            "global\n maxcon 5\n",
            "haproxy.cfg:4: unknown keyword 'maxcon' in 'global' section\n    help: did you mean `maxconn`?",
        ),
        ("global\n daemon on\n", "haproxy.cfg:4: 'daemon' cannot handle unexpected argument 'on'"),
        (
            "global\n profiling.tasks x\n",
            "haproxy.cfg:4: 'profiling.tasks' expects on|off|auto, got 'x'",
        ),
        (
            "global\n tune.bufsizes 9\n",
            "haproxy.cfg:4: unknown keyword 'tune.bufsizes' in 'global' section\n    help: did you mean `tune.bufsize`?",
        ),
        (
            "backend b\n balance uri\n",
            "haproxy.cfg:4: the HAProxy emulator does not support 'balance uri'",
        ),
        ("backend b\n timeout connect 10x\n", "haproxy.cfg:4: '10x' is not a time"),
        ("backend b\n server s 1.2.3.4:99999\n", "haproxy.cfg:4: '99999' is not a port"),
        (
            "backend b\n server s 1.2.3.4:1\n server s 1.2.3.4:2\n",
            "haproxy.cfg:5: server 's' is already defined at haproxy.cfg:4",
        ),
        ("backend b\n server s db:1 resolvers r\n", "haproxy.cfg:4: unknown resolvers section 'r'"),
        ("backend b\n bind :1\n", "haproxy.cfg:4: 'bind' is not allowed in a 'backend' section"),
        (
            "backend b\n server s 1.2.3.4:1 track x/y\n",
            "the HAProxy emulator does not support 'server … track'",
        ),
        ("frontend f\n bind :1\n default_backend nope\n", "haproxy.cfg:5: unknown backend 'nope'"),
        (
            "frontend f\n bind :1\n acl a src 10.0.0.0/8\n",
            "haproxy.cfg:5: the HAProxy emulator does not support 'acl'",
        ),
        (
            "frontend f\n bind :1\n use_backend b if x\n",
            "haproxy.cfg:5: the HAProxy emulator does not support 'use_backend … if'",
        ),
        (
            "frontend f\n default_backend b\nbackend b\n server s 1.2.3.4:1\n",
            "no 'bind' line to listen on",
        ),
        (
            "frontend f\n bind :1 ssl crt x\n",
            "haproxy.cfg:4: the HAProxy emulator does not support 'bind … ssl'",
        ),
        (
            "listen a\n bind :1\nlisten b\n bind :1\n",
            "haproxy.cfg:6: 0.0.0.0:1 is already bound at haproxy.cfg:4",
        ),
        ("listen a\n bind :1\nlisten a\n bind :2\n", "haproxy.cfg:5: 'a' is already defined"),
        (
            "listen a\n bind :1\n default_backend b\n server s 1.2.3.4:1\n",
            "haproxy.cfg:5: unknown backend 'b'",
        ),
        (
            "frontend a\n bind :1\n mode http\n default_backend b\nbackend b\n server s 1.2.3.4:1\n",
            "'a' is in mode http, but its backend 'b' is in mode tcp",
        ),
        (
            "listen a\n bind :1\n mode http\n http-request deny if { src 10.0.0.1 }\n",
            "haproxy.cfg:6: the HAProxy emulator does not support 'http-request deny'",
        ),
        (
            "listen a\n bind :1\n mode http\n http-request set-header A b if api\n",
            "haproxy.cfg:6: the HAProxy emulator does not support 'http-request … if api'",
        ),
        (
            "listen a\n bind :1\n log-format %{+Q}r\n",
            "haproxy.cfg:5: 'log-format' uses variables that require mode http",
        ),
        (
            "listen a\n bind :1\n log-format %{+Q}Ta\n",
            "haproxy.cfg:5: 'log-format' uses variables that require mode http",
        ),
        (
            "listen a\n bind :1\n log-format %ci %cp\n",
            "haproxy.cfg:5: 'log-format' cannot handle unexpected argument '%cp'",
        ),
        (
            "listen a\n bind :1\n mode tcp http\n",
            "haproxy.cfg:5: 'mode' cannot handle unexpected argument 'http'",
        ),
        (
            "listen a\n bind :1\n option dontlognull x\n",
            "haproxy.cfg:5: 'option dontlognull' cannot handle unexpected argument 'x'",
        ),
        (
            "listen a\n bind :1\n option httplog clf\n",
            "haproxy.cfg:5: the HAProxy emulator does not support 'option httplog clf'",
        ),
        (
            "listen a\n bind :1\n no option forwardfor\n",
            "haproxy.cfg:5: 'no option forwardfor' is not allowed",
        ),
        (
            "listen a\n bind :1\n option forceclose\n",
            "haproxy.cfg:5: 'option forceclose' was removed from HAProxy",
        ),
        (
            "listen a\n bind :1\n log-format %[path]\n",
            "haproxy.cfg:5: '%[path]': request headers and path are available only in 'http-request' rules",
        ),
        (
            "listen a\n bind :1\n http-response set-header A %[req.hdr(b)]\n",
            "haproxy.cfg:5: '%[req.hdr(b)]': request headers and path",
        ),
        (
            "listen a\n bind :1\n http-check expect string a b\n",
            "haproxy.cfg:5: 'expect' takes a single pattern, got extra argument 'b'",
        ),
        (
            "listen a\n bind :1\n tcp-check send a b\n",
            "haproxy.cfg:5: 'tcp-check send' expects its data as a single argument",
        ),
        (
            "listen a\n bind :1\n hash-type map-based avalanche\n",
            "haproxy.cfg:5: 'hash-type map-based' takes sdbm",
        ),
        (
            "resolvers r\n nameserver a 1.2.3.4:53\n nameserver a 1.2.3.5:53\n",
            "haproxy.cfg:5: nameserver 'a' is already defined",
        ),
        (
            "listen a\n bind :1\n errorfile 503 /none.http\n",
            "haproxy.cfg:5: errorfile: error opening file '/none.http'",
        ),
        (
            "listen a\n bind :1\n mode http\n http-request set-header A %[rand]\n",
            "haproxy.cfg:6: unsupported log format variable '%[rand]'",
        ),
        ("listen a\n bind :1\n server s 'x\n", "haproxy.cfg:5: unmatched quote '"),
        (
            "peers p\n peer a 1.2.3.4:1\n",
            "haproxy.cfg:3: the HAProxy emulator does not support 'peers'",
        ),
        ("listen a\n bind :1\n option frob\n", "haproxy.cfg:5: unknown option 'frob'"),
        (
            "listen a\n bind :1\n option httpchk\n http-check expect rstatus (\n",
            "haproxy.cfg:6: '(' is not a regular expression",
        ),
    ] {
        let output = load_error(&format!("{head}{text}"));
        assert!(output.contains(expected), "{text}\n  said: {output}\n  wanted: {expected}");
    }
}

#[test]
fn haproxy_config_warnings_are_reported() {
    let text = "listen a\n bind :1\n default_backend b\n server s 1.2.3.4:1\n\
                backend b\n server s ${NOWHERE}:1\nfrontend c\n default_backend b\n";
    let warnings = load(&common::launch(text)).unwrap().info.warnings;
    let reported: Vec<String> = warnings.iter().map(ToString::to_string).collect();
    for expected in [
        "haproxy.cfg:6: the variable NOWHERE has no value",
        "haproxy.cfg:4: backend 'b' has precedence over this section's servers",
        "haproxy.cfg:1: 'a' has no 'timeout client' and no 'timeout connect'",
        "haproxy.cfg:7: frontend 'c' has no 'bind' line",
    ] {
        assert!(
            reported.iter().any(|reported| reported.contains(expected)),
            "{expected}: {reported:#?}"
        );
    }
}

#[test]
fn config_without_trailing_newline_is_rejected() {
    let output = load_error("listen a\n bind :1\n server s 1.2.3.4:1");
    assert!(output.contains("haproxy.cfg:3: HAProxy does not start"), "{output}");
}

#[test]
fn variables_defined_by_setenv_are_expanded_in_addresses() {
    let text = "global\n setenv DB one.local\n setenv PORT 81\nlisten a\n bind :${PORT}\n \
                server s ${DB}:5432\n";
    let facts = load(&common::launch(text)).unwrap().info;
    assert_eq!(facts.listens[0].0.port(), 81);
    assert_eq!(facts.names_required[0].0, "one.local");
}

#[test]
fn server_name_need_not_resolve_at_startup_if_resolvers_is_set() {
    for (resolvers, required) in [("", 1), ("resolvers r", 0)] {
        let text = format!(
            "resolvers r\n nameserver n 127.0.0.1:53\nlisten a\n bind :1\n server s db:1 {resolvers}\n"
        );
        let facts = load(&common::launch(&text)).unwrap().info;
        assert_eq!(facts.names_required.len(), required, "{resolvers:?}");
    }
}

#[test]
fn all_config_errors_are_reported_together() {
    let output = load_error("listen a\n bind :1\n foo\n bar\nglobal\n baz\n");
    assert_eq!(output.lines().count(), 3, "{output}");
}

#[test]
fn one_config_error_does_not_cause_further_errors() {
    let head = "frontend f\n bind :80\n";
    for (text, only, is_unsupported) in [
        (" acl a path /a\n default_backend b\nbackend b\n server s 1.2.3.4:1\n", "'acl'", true),
        ("resolvers r\n nameserver n unix@/x\n", "unix@/x", false),
        (" default_backend b\nbakend b\n", "'bakend'", false),
    ] {
        let output = load(&common::launch(&format!("{head}{text}"))).unwrap_err();
        assert_eq!(output.0.len(), 1, "{output}");
        assert!(output.0[0].message.contains(only), "{output}");
        assert_eq!(output.all_unsupported(), is_unsupported, "{output}");
    }
}

#[test]
fn empty_or_missing_config_is_an_error() {
    assert!(load_error("").contains("HAProxy does not start"));
    let mut launch = common::launch("");
    launch.args = vec!["-f".into(), "/missing.cfg".into()];
    let output = load(&launch).unwrap_err().to_string();
    assert!(output.contains("no such file"), "{output}");
    launch.args = Vec::new();
    let output = load(&launch).unwrap_err().to_string();
    assert!(output.contains("/usr/local/etc/haproxy/haproxy.cfg"), "{output}");
}

proptest! {
    #[test]
    fn parser_never_panics_on_arbitrary_text(text in "\\PC{0,200}") {
        let _ = load(&common::launch(&text));
    }

    /// Feeds the parser random sequences of configuration keywords.
    #[test]
    fn parser_never_panics_on_keyword_sequences(
        words in prop::collection::vec(prop::sample::select(WORDS), 0..60),
    ) {
        let _ = load(&common::launch(&words.join(" ")));
    }
}

const WORDS: &[&str] = &[
    "\n",
    "\n",
    "\n",
    "global",
    "defaults",
    "frontend",
    "backend",
    "listen",
    "resolvers",
    "from",
    "a",
    "b",
    "1",
    "0",
    "-1",
    "99999999999",
    "10s",
    "*:1",
    "[::1]:2",
    "1.2.3.4:5",
    "db:1",
    "\"$X\"",
    "bind",
    "server",
    "server-template",
    "default-server",
    "check",
    "inter",
    "fall",
    "weight",
    "maxconn",
    "init-addr",
    "none",
    "option",
    "no",
    "httpchk",
    "tcp-check",
    "pgsql-check",
    "user",
    "http-check",
    "expect",
    "!",
    "status",
    "rstring",
    "(",
    "binary",
    "4",
    "send",
    "connect",
    "comment",
    "timeout",
    "balance",
    "source",
    "hash-type",
    "map-based",
    "log",
    "stdout",
    "format",
    "raw",
    "local0",
    "log-format",
    "%ci",
    "%",
    "stats",
    "enable",
    "refresh",
    "use_backend",
    "nameserver",
    "hold",
    "mode",
    "http",
    "tcp",
    "redispatch",
    "retries",
    "1-3",
    "3-1",
    "cookie",
    "insert",
    "retry-on",
    "http-request",
    "set-header",
    "if",
    "{",
    "$X",
];
