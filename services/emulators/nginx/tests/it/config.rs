//! Tests of `load`: error messages and locations, and the reported program info.

use std::sync::Arc;

use squall_host::launch::ServiceTopology;

use crate::common::{self, load};

/// Loads an `http` block and returns its errors as text.
fn load_errors(http: &str) -> String {
    match load(&format!("events {{}}\nhttp {{\n{http}\n}}\n")) {
        Ok(_) => String::new(),
        Err(diagnostics) => diagnostics.to_string(),
    }
}

#[test]
fn config_errors_include_message_and_line() {
    for (http, expected) in [
        (
            "prox_pass x;",
            "nginx.conf:3: unknown directive \"prox_pass\"\n    help: did you mean `proxy_pass`?",
        ),
        (
            "server { listen 80; return 200 $hots; }",
            "nginx.conf:3: unknown \"hots\" variable\n    help: did you mean `host`?",
        ),
        (
            "map $host $shop_host { default a; } server { return 200 $shophost; }",
            "nginx.conf:3: unknown \"shophost\" variable\n    help: did you mean `shop_host`?",
        ),
        ("server { listen 80 ssl; }", "the nginx emulator does not support \"listen ssl\""),
        ("fastcgi_pass x;", "the nginx emulator does not support \"fastcgi_pass\""),
        ("proxy_pass http://a;", "\"proxy_pass\" directive is not allowed here"),
        ("server { listen; }", "invalid number of arguments in \"listen\" directive"),
        ("proxy_read_timeout 1x;", "invalid value \"1x\" in \"proxy_read_timeout\" directive"),
        (
            "proxy_read_timeout 1s; proxy_read_timeout 2s;",
            "\"proxy_read_timeout\" directive is duplicate",
        ),
        ("server { location / { } location / { } }", "duplicate location \"/\""),
        ("upstream a { server b:80; } upstream a { server b:80; }", "duplicate upstream \"a\""),
        ("upstream a { }", "no servers are inside upstream \"a\""),
        ("upstream a { server b:0; }", "invalid port in upstream \"b:0\""),
        (
            "upstream a { server unix:/x; }",
            "the nginx emulator does not support \"server unix:/x\"",
        ),
        ("upstream a { server b wieght=2; }", "invalid parameter \"wieght=2\""),
        ("sendfile on; sendfile off;", "\"sendfile\" directive is duplicate"),
        ("resolver 127.0.0.1 ipv4=on;", "host not found in resolver \"ipv4=on\""),
        ("upstream a { server b fail_timeout=500ms; }", "invalid parameter \"fail_timeout=500ms\""),
        ("upstream a { server b resolve; }", "to be in shared memory"),
        ("upstream a { zone z 1m; server b resolve; }", "no resolver defined to resolve b"),
        (
            "upstream a { server 1.2.3.4; } server { location / { proxy_pass http://a:81; } }",
            "upstream \"a\" may not have port 81",
        ),
        ("server { location ~ x { proxy_pass http://a/b; } }", "cannot have URI part"),
        ("server { location / { proxy_pass ftp://a; } }", "invalid URL prefix"),
        (
            "server { location / { proxy_pass https://a; } }",
            "the nginx emulator does not support \"proxy_pass https://\"",
        ),
        ("server { location ~ (?!a)b { } }", "look-around"),
        ("server { return 200 $nowhere; }", "unknown \"nowhere\" variable"),
        ("access_log /dev/stdout later; log_format later x;", "unknown log format \"later\""),
        ("server { listen 80; listen 80; }", "a duplicate listen 0.0.0.0:80"),
        (
            "server { listen 80 default_server; } server { listen 80 default_server; }",
            "a duplicate default server for 0.0.0.0:80",
        ),
        ("server { if (-f x) { return 200; } }", "the nginx emulator does not support \"if -f\""),
        (
            "server { if ($uri) { add_header a b; } }",
            "\"add_header\" directive is not allowed here",
        ),
        ("include /etc/nginx/none.conf;", "nginx.conf:3: cannot include \"/etc/nginx/none.conf\""),
        ("server { set $host x; }", "the duplicate \"host\" variable"),
        (
            "root /x$document_root;",
            "the $document_root variable cannot be used in the \"root\" directive",
        ),
        (
            "server { location / { alias ${realpath_root}/x; } }",
            "the $realpath_root variable cannot be used in the \"alias\" directive",
        ),
        (
            "sendfile on tcp_nopush on;",
            "invalid number of arguments in \"sendfile\" directive\n    help: is a \";\" missing before \"tcp_nopush\"?",
        ),
        (
            "server_names_hash_max_size 512 keepalive_timeout 5;",
            "invalid number of arguments in \"server_names_hash_max_size\" directive",
        ),
        (
            "error_log stderr warn sendfile on;",
            "invalid number of arguments in \"error_log\" directive",
        ),
        ("proxy_buffers 8;", "invalid number of arguments in \"proxy_buffers\" directive"),
        ("gzip yes;", "invalid value \"yes\" in \"gzip\" directive"),
        (
            "upstream a { least_conn server b; server c; }",
            "invalid number of arguments in \"least_conn\" directive",
        ),
        (
            "upstream a { zone a 64k server b; server c; }",
            "invalid number of arguments in \"zone\" directive",
        ),
        ("upstream A { server b; } upstream a { server b; }", "duplicate upstream \"a\""),
        ("access_log off sendfile on;", "invalid value \"sendfile\" in \"access_log\" directive"),
        ("server { listen 80 backlog=many; }", "invalid value \"backlog=many\""),
        ("server { listen 0; }", "invalid port in \"0\""),
        (
            "server { listen 80 bind; } server { listen 80 backlog=9; }",
            "duplicate listen options for 0.0.0.0:80",
        ),
        (
            "server { location / { proxy_redirect default; proxy_pass http://127.0.0.1; } }",
            "should be placed after the \"proxy_pass\" directive",
        ),
        (
            "proxy_buffer_size 128k; server { }",
            "\"proxy_busy_buffers_size\" must be less than the size of all \"proxy_buffers\"",
        ),
        ("gzip_comp_level 10;", "invalid value \"10\" in \"gzip_comp_level\" directive"),
        ("error_log stderr everything;", "invalid value \"everything\" in \"error_log\" directive"),
        ("sendfile on { }", "\"sendfile\" is not terminated by \";\""),
        ("map $uri $a { default b; default c; }", "conflicting parameter \"default\""),
        ("server { return $uri; }", "invalid return code \"$uri\""),
        ("server { if ($uri = a b) { break; } }", "invalid condition \"($uri = a b)\""),
        ("server { if ($uri =) { break; } }", "invalid condition \"($uri =)\""),
        ("server { if (a = a) { break; } }", "invalid condition \"(a = a)\""),
        ("server { location / {", "unexpected end of file"),
        ("resolver 127.0.0.1 ipv6=on;", "the nginx emulator does not support \"resolver ipv6=on\""),
        (
            "server { set $to https://a; location / { proxy_pass $to; } }",
            "the nginx emulator does not support \"proxy_pass https://\"",
        ),
        (
            "map $uri $to { default https://a; } server { location / { proxy_pass $to/x; } }",
            "the nginx emulator does not support \"proxy_pass https://\"",
        ),
        (
            "server { location / { content_by_lua_block { ngx.say({}) } } }",
            "the nginx emulator does not support \"content_by_lua_block\"",
        ),
        ("server { listen 80 so_keepalive=often; }", "invalid so_keepalive value: \"often\""),
    ] {
        let found = load_errors(http);
        assert!(found.contains(expected), "{http}\n  said: {found}");
        assert!(found.contains("nginx.conf:"), "{found}");
    }
}

#[test]
fn nginx_config_warnings_are_reported() {
    let conf = "events {} http {\nupstream a { server b; keepalive 2; least_conn; } }";
    let warnings = load(conf).unwrap().info.warnings;
    assert!(warnings[0].to_string().starts_with("nginx.conf:2: load balancing method redefined"));
}

#[test]
fn ignorable_tls_and_tuning_settings_are_accepted() {
    let http = "ssl_protocols TLSv1.2; ssl_session_cache shared:a:1m; index a; index b; \
                access_log off; access_log off; open_file_cache max=9 inactive=5s; gzip_types a b c; \
                sendfile On; server { if ($uri = \"\") { break; } if ( $uri ) { break; } autoindex off; satisfy all; http2 on; }";
    assert_eq!(load_errors(http), "");
}

#[test]
fn listen_http2_is_accepted_except_on_old_images() {
    let conf = "events {} http { server { listen 80 http2; } }";
    assert!(load(conf).is_ok());
    let mut launch = common::launch(conf);
    launch.topology =
        Arc::new(ServiceTopology { base: "nginx:1.24".to_owned(), ..ServiceTopology::default() });
    let old = squall_nginx::load(&launch).map(drop).unwrap_err();
    assert!(old.all_unsupported(), "{old}");
}

#[test]
fn upstream_names_are_case_insensitive() {
    let conf = "events {} http { upstream Up { server 1.2.3.4; } \
                server { location / { proxy_pass http://uP; } } }";
    let facts = load(conf).unwrap().info;
    assert!(facts.names_required.is_empty(), "{facts:?}");
}

#[test]
fn all_config_errors_are_reported_together() {
    let found = load_errors("foo 1;\nserver {\n  bar;\n  listen 80 baz;\n}");
    for place in ["nginx.conf:3: ", "nginx.conf:5: ", "nginx.conf:6: "] {
        assert!(found.contains(place), "{found}");
    }
}

#[test]
fn one_config_error_does_not_cause_further_errors() {
    for (text, only) in [
        ("events {} stream { }", "does not support \"stream\""),
        ("events {} htpp { }", "unknown directive \"htpp\""),
        (
            "events {} http { upstream a { server unix:/x; } }",
            "does not support \"server unix:/x\"",
        ),
        (
            "events {} http { geo $a { default 1; } server { return 200 $a; } }",
            "does not support \"geo\"",
        ),
    ] {
        let output = load(text).unwrap_err();
        assert_eq!(output.0.len(), 1, "{output}");
        assert!(output.0[0].message.contains(only), "{output}");
        // Real nginx accepts all of these except the misspelt one.
        assert_eq!(output.all_unsupported(), !text.contains("htpp"), "{output}");
    }
}

#[test]
fn missing_sections_files_and_invalid_options_are_errors() {
    let missing = load("").unwrap_err().to_string();
    assert!(missing.contains("no \"events\" section in configuration"), "{missing}");
    assert!(missing.contains("no \"http\" section in configuration"), "{missing}");
    let mut launch = common::launch("events {} http {}");
    launch.args = vec!["-c".to_owned(), "/other.conf".to_owned()];
    let absent = squall_nginx::load(&launch).unwrap_err().to_string();
    assert!(absent.contains("/other.conf"), "{absent}");
    launch.args = vec!["--wrong".to_owned()];
    let wrong = squall_nginx::load(&launch).unwrap_err().to_string();
    assert!(wrong.contains("invalid option: \"--wrong\""), "{wrong}");
}

#[test]
fn parsed_config_lists_listeners_hostnames_and_ignored_directives() {
    let loaded = load(
        "user nginx;\nworker_processes auto;\nevents { multi_accept on; }\nhttp {\n sendfile on;\n \
         upstream up { server backend1:5000; server 10.0.0.7; server backend2:5000 backup; }\n \
         server { listen 80; listen [::]:80; location / { proxy_pass http://up; } }\n \
         server { listen 127.0.0.1:8080; location / { proxy_pass http://other; } }\n}",
    )
    .unwrap();
    let facts = loaded.info;
    let listens: Vec<String> =
        facts.listens.iter().map(|(address, _)| address.to_string()).collect();
    assert_eq!(listens, ["0.0.0.0:80", "127.0.0.1:8080"]);
    let names: Vec<String> = facts
        .names_required
        .iter()
        .map(|(name, origin)| format!("{name} {}", origin.as_ref().unwrap()))
        .collect();
    assert_eq!(names, ["backend1 nginx.conf:6", "backend2 nginx.conf:6", "other nginx.conf:8"]);
    let without: Vec<String> = facts
        .without_effect
        .iter()
        .map(|(name, origin)| format!("{name} {}", origin.line))
        .collect();
    assert_eq!(without, ["worker_processes 2", "multi_accept 3", "listen [::]:80 for IPv6 7"]);
}

#[tokio::test]
async fn unresolvable_upstream_name_fails_startup() {
    let conf = "events {} http { upstream up {\nserver no-such-name.invalid:5000; } }";
    let loaded = load(conf).unwrap();
    let running = loaded.start(squall_host::Host::real(), squall_host::Shutdown::never());
    let error = tokio::time::timeout(common::TEST_TIMEOUT, running).await.unwrap().unwrap_err();
    assert_eq!(
        error.to_string(),
        "host not found in upstream \"no-such-name.invalid:5000\" in nginx.conf:2"
    );
}

#[tokio::test]
async fn address_in_use_fails_startup() {
    let port = squall_testing::free_port();
    let address = std::net::SocketAddr::from(([127, 0, 0, 1], port));
    let _taken = squall_host::Host::real().net.listen(address).unwrap();
    let loaded = load(&format!("events {{}} http {{ server {{ listen {address}; }} }}")).unwrap();
    let running = loaded.start(squall_host::Host::real(), squall_host::Shutdown::never());
    let error = tokio::time::timeout(common::TEST_TIMEOUT, running).await.unwrap().unwrap_err();
    assert_eq!(error.to_string(), format!("bind() to {address} failed"));
}

#[test]
fn errors_in_included_files_use_their_own_location() {
    let mut files = std::collections::BTreeMap::new();
    for (path, shown_as, content) in [
        (
            "/etc/nginx/nginx.conf",
            "nginx.conf",
            "events {} http { include mime.types; include conf.d/*.conf; }",
        ),
        ("/etc/nginx/conf.d/a.conf", "a.conf", "\nserver { listen 81; }"),
        ("/etc/nginx/conf.d/b.conf", "b.conf", "\n\nwrong;"),
        ("/etc/nginx/conf.d/c.txt", "c.txt", "not read"),
    ] {
        let file =
            squall_host::launch::MountedFile { shown_as: shown_as.into(), content: content.into() };
        files.insert(path.to_owned(), file);
    }
    let mut launch = common::launch("");
    launch.files = squall_host::Files::mounted(files.clone());
    let error = squall_nginx::load(&launch).unwrap_err().to_string();
    assert!(error.starts_with("b.conf:3: unknown directive \"wrong\""), "{error}");
    files.remove("/etc/nginx/conf.d/b.conf");
    launch.files = squall_host::Files::mounted(files);
    assert_eq!(squall_nginx::load(&launch).unwrap().info.listens.len(), 1);
}
