//! Tests which values are collected, and where they are masked.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::names::is_secret_name;
use super::*;
use crate::file::client::BodyTemplate;
use crate::file::write::write;

fn from_variables(variables: &[(&str, &str)]) -> Secrets {
    let mut collector = SecretCollector::default();
    variables.iter().for_each(|(name, value)| collector.scan_variable(name, value));
    Secrets::new(collector, BTreeSet::new())
}

/// Writes the files and collects the secrets of the first.
fn from_files(files: &[(&str, &str)]) -> Secrets {
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = directory.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    Secrets::of_file(&directory.path().join(files[0].0), &Default::default())
}

#[test]
fn secret_names_are_recognized() {
    let secret = "PGPASSWORD db_pass2 SECRET_KEY_BASE apiKey GITHUB_TOKEN --requirepass \
        Authorization MYSQL_PWD SLACK_WEBHOOK_URL EMAIL_HOST_PASSWORD SECRETKEY MASTERKEY \
        MINIO_ACCESSKEY API_KEYS APP_SECRETS API_KEY_PROD DB_PASS_PROD PRIVATE_KEY_BASE64";
    let other = "PWD key topologyKey secretName POSTGRES_PASSWORD_FILE MAX_TOKENS proxy_pass \
        POSTGRES_HOST_AUTH_METHOD TOKEN_SERVICE_HOST KEYCLOAK_ADMIN TOKEN_PORT_80_TCP_ADDR MONKEY \
        PASSWORD_RESET_ROUTE CSRF_TOKEN_REQUIRED CACHE_KEY_PROD keys";
    secret.split(' ').for_each(|name| assert!(is_secret_name(name), "{name}"));
    other.split(' ').for_each(|name| assert!(!is_secret_name(name), "{name}"));
}

#[test]
fn key_path_and_invalid_value_of_a_diagnostic_are_masked() {
    let text = "s3cr3t-t0ken: [prefix-s3cr3t-t0ken]";
    let errors =
        squall_yaml::read::<BTreeMap<String, Vec<std::net::IpAddr>>>("f", text).unwrap_err();
    let value = "prefix-s3cr3t-t0ken".to_owned();
    assert_eq!(errors.0[0].kind, DiagnosticKind::InvalidValue { value });
    assert_eq!(errors.0[0].path.to_string(), "s3cr3t-t0ken[0]");
    let errors = from_variables(&[("API_TOKEN", "s3cr3t-t0ken")]).masked_errors(errors);
    assert!(!format!("{errors:?}").contains("s3cr3t"), "{errors:?}");
}

#[test]
fn encoded_and_truncated_secrets_are_masked() {
    let value = "p@ss \"w/rd\"&42";
    let secrets = from_variables(&[("PW", value)]);
    let basic = ["a", "ab", "abc"].map(|user| STANDARD.encode(format!("{user}:{value}")));
    let others = [
        value,
        "p@ss \u{1b}[1m\"w/rd\"&42",
        "p%40ss%20%22w%2Frd%22%2642",
        "p%40ss+%22w%2Frd%22%2642",
        r#"p@ss \"w/rd\"&42"#,
        r#"p@ss \"w/rd\"\u002642"#,
        "p@ss \"w/",
    ];
    for text in basic.iter().map(String::as_str).chain(others) {
        assert_eq!(secrets.masked(&format!("é {text}")), "é ${PW}", "{text}");
    }
}

#[test]
fn secrets_with_unicode_escapes_are_masked() {
    let secrets = from_variables(&[("PW", "Zq8é/+\"😀4Rt7")]);
    for (encoder, text) in [
        ("Python", r#"Zq8\u00e9/+\"\ud83d\ude004Rt7"#),
        ("PHP", r#"Zq8\u00e9\/+\"\ud83d\ude004Rt7"#),
        (".NET", r"Zq8\u00E9/\u002B\u0022\uD83D\uDE004Rt7"),
    ] {
        assert_eq!(secrets.masked(text), "${PW}", "{encoder}");
    }
}

#[test]
fn short_password_is_not_masked_within_a_word() {
    let secrets = from_variables(&[("A_PASSWORD", "order"), ("B_PASSWORD", "port1")]);
    for text in [
        "reorder the orders",
        "order_id",
        "my_order",
        "report1",
        "port12",
        "the border…",
        "disorde…",
    ] {
        assert_eq!(secrets.masked(text), text);
    }
    assert_eq!(secrets.masked("AUTH port1; -porder"), "AUTH ${B_PASSWORD}; -p${A_PASSWORD}");
}

#[test]
fn trivial_secrets_are_masked_only_in_password_positions() {
    let secrets = from_variables(&[
        ("A_PASSWORD", "postgres"),
        ("A_USER", "shop"),
        ("B_PASSWORD", "shop"),
        ("C_PASSWORD", "postgres123"),
        ("D_PASSWORD", "data_2024"),
    ]);
    for text in ["user \"postgres\"", "shop-postgres-1 uses postgres", "/var/lib/postgresql/data"] {
        assert_eq!(secrets.masked(text), text);
    }
    for text in [
        "postgres://postgres:#@postgres/postgres",
        "PGPASSWORD=# psql -U postgres",
        r##"{"user": "postgres", "password": "#"}"##,
        "ALTER ROLE postgres PASSWORD '#'",
        "mysql -p# postgres",
        "curl -u postgres:# postgres",
    ] {
        let masked = secrets.masked(&text.replace('#', "postgres"));
        assert_eq!(masked, text.replace('#', "${A_PASSWORD}"));
    }
    assert_eq!(secrets.masked("amqp://shop:shop@shop"), "amqp://shop:${B_PASSWORD}@shop");
}

#[test]
fn secrets_of_an_invalid_compose_project_are_collected() {
    let compose = "services:
  api:
    image: api
    env_file: settings
    environment: ['DB_PASSWORD=${PLAIN}', 'URL=mysql://me:value%2D2@db']
    command: [redis-server, --requirepass, value-3]
    volumes: [./tls.pem:/tls.pem]
    ports: [invalid]
secrets: {a: {file: a}, b: {environment: OTHER}}";
    let key = "-----BEGIN EC PRIVATE KEY-----\nvalue+7+0123456789\n-----END EC PRIVATE KEY-----";
    let secrets = from_files(&[
        ("compose.yaml", compose),
        (".env", "PLAIN=value-1\nOTHER=value-4\nMODE=visible-0"),
        ("settings", "API_KEY='value-5'"),
        ("a", "value-6\n"),
        ("tls.pem", key),
    ]);
    let text = "visible-0 value-1 value-2 value-3 value-4 value-5 value-6 value+7+0123456789";
    assert_eq!(secrets.masked(text), "visible-0 ${DB_PASSWORD} *** *** ${b} ${API_KEY} ${a} ***");
}

#[test]
fn kubernetes_secrets_and_variables_are_collected() {
    let manifests = format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: s}}\ndata: {{a: {}}}\n\
         stringData: {{b: value-2}}\n---\napiVersion: v1\nkind: Pod\nmetadata: {{name: p}}\n\
         spec: {{containers: [{{name: c, env: [{{name: TOKEN, value: value-3}}]}}]}}",
        STANDARD.encode("value-1")
    );
    let secrets = from_files(&[("app.yaml", &manifests)]);
    assert_eq!(secrets.masked("value-1 value-2 value-3"), "${a} ${b} ${TOKEN}");
}

#[test]
fn lists_urls_and_multi_line_values_are_masked_but_ordinary_words_are_not() {
    let variables = "API_KEYS=value-1,value-2\nDB=postgres://app:value/3@db/app\n\
        TLS_KEY=\"value-4\nvalue-5\"\nCART_COOKIE=cart\nSESSION_COOKIE=session\n\
        PAGE=http://web:8080/users/@me";
    let secrets = from_files(&[("compose.yaml", "services: {a: {image: a}}"), (".env", variables)]);
    assert_eq!(secrets.masked("value-2 value/3 value-5"), "${API_KEYS} *** ${TLS_KEY}");
    let text = "new session for a cart at web:8080/users/";
    assert_eq!(secrets.masked(text), text);
}

#[test]
fn passwords_in_connection_strings_and_response_bodies_are_masked() {
    let variables = "DB=Server=db;Uid=sa;Pwd=value-1;Port=1";
    let secrets = from_files(&[("compose.yaml", "services: {a: {image: a}}"), (".env", variables)]);
    assert_eq!(secrets.masked("value-1"), "***");
    let mut body = r#"{"access_token":"value-2","id":1}"#.to_owned();
    super::mask_body_credentials([&mut body]);
    assert_eq!(body, r#"{"access_token":"***","id":1}"#);
}

#[test]
fn secret_that_is_not_utf8_is_masked() {
    let directory = tempfile::tempdir().unwrap();
    let compose = directory.path().join("compose.yaml");
    std::fs::write(&compose, "services: {a: {image: a}}\nsecrets: {key: {file: k}}").unwrap();
    std::fs::write(directory.path().join("k"), b"opensesame\xff\n").unwrap();
    let secrets = Secrets::of_file(&compose, &Default::default());
    assert_eq!(secrets.masked("opensesame\u{fffd}"), "${key}");
}

#[test]
fn values_in_mounted_files_and_config_maps_are_masked() {
    let compose = "services: {a: {image: a, volumes: ['./conf:/conf']}}";
    for (name, text) in [
        ("a.json", r#"{"upstream": {"api_key": "opensesame", "mode": "visible"}}"#),
        ("a.json", r#"{"api_keys": ["opensesame"], "tls_key": "/etc/visible"}"#),
        ("a.json", r#"{"secrets": {"stripe": "opensesame", "provider": "visible"}}"#),
        ("a.json", r#"{"credentials": {"user": "visible", "stripe": "opensesame"}}"#),
        ("a.json", r#"[{"name": "API_KEY", "value": "opensesame"}]"#),
        ("a.xml", r#"<property name="password" value="opensesame"/>"#),
        ("a.yaml", "db:\n  password: >-\n    opensesame\n  mode: visible"),
        ("a.toml", "[db]\npassword = 'opensesame' # visible"),
        ("a.ini", "[db]\npassword = opensesame ; visible"),
        ("a.xml", "<db><password>opensesame</password><mode>visible</mode></db>"),
        ("a.env", "TOKEN=opensesame\nMODE=visible"),
        ("a.sql", "CREATE ROLE visible PASSWORD 'opensesame';"),
        ("a.sh", "redis-cli -a opensesame get visible"),
        ("redis.conf", "# the password visible\nrequirepass opensesame"),
        ("nats.conf", "users: [{password: opensesame, mode: visible}]"),
        ("nginx.conf", "proxy_set_header X-Api-Key opensesame;\nreturn 401 'token visible';"),
    ] {
        let mounted = from_files(&[("compose.yaml", compose), (&format!("conf/a/{name}"), text)]);
        let map =
            serde_json::json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {name: text}});
        for secrets in [mounted, from_files(&[("app.yaml", &map.to_string())])] {
            let masked = secrets.masked("opensesame /etc/visible");
            assert!(!masked.contains("sesame") && masked.ends_with(" /etc/visible"), "{text}");
        }
    }
}

#[test]
fn mounted_file_does_not_make_a_secret_public() {
    let compose = "services: {a: {image: a, volumes: ['./conf:/conf']}}\nsecrets: {s: {file: s}}";
    for (name, text) in [
        ("conf/userlist.txt", r#""app_user" "opensesame""#),
        ("conf/.pgpass", "db:5432:app:app_user:opensesame"),
        ("conf/a.yaml", "name: opensesame"),
        ("conf/a.env", "DB_USER=opensesame"),
        ("conf/a.conf", "url http://opensesame:x@a"),
    ] {
        let secrets = from_files(&[("compose.yaml", compose), ("s", "opensesame"), (name, text)]);
        assert_eq!(secrets.masked("got opensesame"), "got ${s}", "{name}");
    }
}

#[test]
fn ordinary_values_in_a_mounted_directory_are_not_masked() {
    let locale = r#"{"invalid_credentials": "Invalid credentials", "old_token": "Token expired"}"#;
    let secrets = from_files(&[
        ("compose.yaml", "services: {a: {image: a, volumes: ['.:/app']}}"),
        ("package.json", r#"{"dependencies": {"cookie": "1.0.2", "jsonwebtoken": "^9.0.1"}}"#),
        ("en.json", locale),
        ("en.properties", "wrong_password=Wrong password"),
        ("fixtures.json", r#"{"owner": "507f1f77bcf86cd799439011", "cart_cookie": "cart"}"#),
        ("npm-shrinkwrap.json", r#"{"integrity": "sha512-Zq8Lm2Vx9Rt4Kp7W"}"#),
        ("client.json", r#"{"Authorization": "Bearer opensesame"}"#),
    ]);
    let text = "1.0.2 ^9.0.1 Invalid credentials Token expired Wrong password cart \
        507f1f77bcf86cd799439011 sha512-Zq8Lm2Vx9Rt4Kp7W";
    assert_eq!(secrets.masked(text), text);
    assert_eq!(secrets.masked("opensesame"), "${Authorization}");
}

#[test]
fn mounts_are_scanned_once_and_within_one_limit() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    std::fs::create_dir(root.join("d")).unwrap();
    std::fs::write(root.join("d/a.conf"), "password opensesame").unwrap();
    std::os::unix::fs::symlink("d", root.join("link")).unwrap();
    let scan = |scanned_bytes: usize, paths: &[&str]| {
        let mut collector = SecretCollector::default();
        collector.scanned_bytes += scanned_bytes;
        for path in paths {
            collector.scan_mount(&Default::default(), &format!("{}/{path}", root.display()));
        }
        (collector.values.len(), collector.scanned_bytes)
    };
    assert_eq!(scan(0, &["d"]).0, 1);
    assert_eq!(scan(0, &["d", "d/", "d/.", "link"]), scan(0, &["d"]));
    assert_eq!(scan(mounted::TOTAL_MAX_BYTES - 1, &["d", "d/a.conf"]).0, 0);
}

#[test]
fn passwords_in_commands_are_masked() {
    for command in [
        "redis-cli -h visible -a opensesame ping",
        "redis-cli -a 'opensesame' ping && ls -a visible",
        "redis-cli config set requirepass opensesame",
        "redis-cli AUTH visible opensesame",
        "redis-cli AUTH opensesame 2>visible",
        "redis-server --requirepass opensesame",
        "/usr/bin/mysql -popensesame visible",
        "curl -u visible:opensesame localhost",
        "rabbitmqctl add_user visible opensesame",
        "tool --password opensesame visible",
        "PGPASSWORD=opensesame psql visible",
    ] {
        let quoted = serde_json::Value::from(command);
        for setting in [
            format!("command: {quoted}"),
            format!("command: [sh, -c, {quoted}]"),
            format!("healthcheck: {{test: [CMD-SHELL, {quoted}]}}"),
        ] {
            let compose = format!("services: {{a: {{image: a, {setting}}}}}");
            let secrets = from_files(&[("compose.yaml", &compose)]);
            assert_eq!(secrets.masked("opensesame visible"), "*** visible", "{setting}");
        }
    }
}

#[test]
fn values_without_a_secret_name_are_masked_by_their_form() {
    let compose = "services: {a: {image: a, volumes: ['./a.json:/a.json'], \
        environment: {A: sk_live_4eC39HqLyjWD}, command: [tool, -k, 5f0c1d7e9a3b8c2d]}}";
    let json = r#"{"a": "Zq8Lm2Vx9Rt4Kp7W", "order_id": "7a1b2c3d4e5f"}"#;
    let variables = "B=h7Tq2Wn9Xc4Lb8Rv\nC=datacenter1\nD=replica01\nE=300000ms";
    let secrets = from_files(&[("compose.yaml", compose), ("a.json", json), (".env", variables)]);
    let text = "sk_live_4eC39HqLyjWD 5f0c1d7e9a3b8c2d Zq8Lm2Vx9Rt4Kp7W h7Tq2Wn9Xc4Lb8Rv";
    assert_eq!(secrets.masked(text), "sk_live_*** *** *** ***");
    let text = "7a1b2c3d4e5f datacenter1 replica01 300000ms";
    assert_eq!(secrets.masked(text), text);
}

#[test]
fn ordinary_values_are_not_tokens() {
    let text = "maxInFlightRequestsPerConnection 1h30m15s 1700000000000 utf8mb4_general_ci \
        ECDHE-RSA-AES128-GCM-SHA256 2024-01-01T00:00:00Z db.c1a2b3d4e5f6.example.com \
        /data/5f0c1d7e9a3b sha256:5f0c1d7e9a3b8c2d5f0c1d7e9a3b 5f0c1d7e-9a3b-4c2d-8f0c-1d7e9a3b8c2d";
    assert_eq!(forms::tokens(text).next(), None);
}

#[test]
fn long_values_of_environment_files_and_secrets_are_masked_whatever_their_names() {
    let secret = "example-pepper-value|correct horse battery|correcthorsebattery|Tr0ub4dor&3xyz\
        |5f0c1d7e-9a3b-4c2d-8f0c-1d7e9a3b8c2d|83749201837492018374|/Zq8Lm2Vx9Rt4Kp7W+a=\
        |admin:examplebasicpw|4821-9930-1187-5524|https://a.example/b?sig=ab%2Bcd%2Fef12gh%3D";
    let readable = "production|notifications|1700000000000|2024-01-01T00:00:00Z|10.20.30.40:5432\
        |/var/lib/Shop/data|db.internal:5432,db2.internal:5432|config.settings.local|ann@example.com\
        |http://api:8000/v1/orders?limit=10|orders-worker";
    let compose =
        "services: {orders-worker: {image: a, env_file: a}}\nsecrets: {s: {file: s.json}}";
    for value in secret.split('|').chain(readable.split('|')) {
        let variable = format!("VALUE='{value}'");
        let json = serde_json::json!({"VALUE": value}).to_string();
        for file in [(".env", variable.as_str()), ("a", &variable), ("s.json", &json)] {
            let masked = from_files(&[("compose.yaml", compose), file]).masked(value);
            let is_masked = masked == "${VALUE}" || masked.ends_with("***");
            assert_eq!(is_masked, secret.contains(value), "{file:?}: {masked}");
        }
    }
}

#[test]
fn only_the_credentials_of_a_url_or_data_source_name_are_masked() {
    let compose = "services: {a: {image: a}}";
    for template in [
        "app:#@tcp(db)/app",
        "app:#@unix(/run/db.sock)/app?parseTime=true",
        "app:#@/app",
        "app:#@db:3306/app",
        "https://hooks.example/services/#?format=json",
    ] {
        let value = template.replace('#', "opensesameopensesame");
        let secrets = from_files(&[("compose.yaml", compose), (".env", &format!("A={value}"))]);
        assert_eq!(secrets.masked(&value), template.replace('#', "***"));
    }
    let secrets = from_variables(&[("A", "app:p@ss/w0rd@tcp(db)/app"), ("B", "a:tag1@sha256:ab")]);
    assert_eq!(secrets.masked("p@ss/w0rd tag1"), "*** tag1");
}

#[test]
fn start_of_a_long_value_is_masked_only_before_an_ellipsis() {
    let variables = "QUEUE=incoming-orders-eu";
    let secrets = from_files(&[("compose.yaml", "services: {a: {image: a}}"), (".env", variables)]);
    assert_eq!(secrets.masked("incoming-or… incoming-orders"), "${QUEUE}… incoming-orders");
}

#[test]
fn quoted_phrases_in_mounted_files_are_masked_as_programs_print_them() {
    for mount in ["./conf:/conf", "./conf/a.yaml:/a.yaml"] {
        let compose = format!("services: {{a: {{image: a, volumes: ['{mount}']}}}}");
        let secrets =
            from_files(&[("compose.yaml", &compose), ("conf/a.yaml", "password: 'it''s a pw'")]);
        for text in ["it's a pw", "it''s a pw", r"it\'s a pw", r"it'\''s a pw", "it&#x27;s a pw"] {
            assert_eq!(secrets.masked(text), "${password}", "{mount}");
        }
    }
}

/// Plans a scenario with these keys, for a service `a`.
fn plan(keys: &str, dotenv: &str) -> (crate::ScenarioPlan, tempfile::TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let compose = "services: {a: {image: a, ports: ['80:80']}}";
    std::fs::write(directory.path().join("c.yaml"), compose).unwrap();
    std::fs::write(directory.path().join(".env"), dotenv).unwrap();
    let text = format!("scenario: s\nsystem: {{compose: c.yaml}}\n{keys}");
    let scenario = crate::Scenario::read("s.yaml".into(), &text).unwrap();
    let programs = crate::ProgramRegistry::for_real_platform();
    (crate::ScenarioPlan::new(scenario, directory.path(), &programs).unwrap(), directory)
}

#[test]
fn credentials_of_a_request_become_variables() {
    let client = |keys: &str| {
        let keys = keys.replace("URL", "url: 'http://localhost/a");
        let clients = format!("clients: [{{name: c, rate: 1/s, flow: [{{post: {{{keys}}}}}]}}]");
        clients + "\nphases: [{phase: p, for: 1s}]"
    };
    let (project, _directory) = plan(&client("URL'"), "MINE=hunter-0\nPASS=other");
    // The value of each `«NAME=VALUE»` is replaced, and all other text is unchanged.
    for template in [
        "URL', headers: {X-Api-Key: '«API_KEY=a1»', Authorization: 'Bearer «MINE=hunter-0»'}",
        "URL', headers: {X-Shop: '«SHOP=Zq8Lm2Vx9Rt4Kp7W»', X-Shop-Id: Zq8Lm2Vx9Rt4Kp7X}",
        "URL', headers: {Cookie: 'theme=dark; sid=«SID_COOKIE=a1»; b=${id}'}",
        "URL', auth: {user: ann, pass: '«PASSWORD=a b»'}",
        "URL', auth: {user: '«API_KEY=a1»', pass: ''}",
        "URL?key=«KEY=hunter%2B1»&page=2&access_token=«ACCESS_TOKEN=a1»'",
        "URL', form: {pass: '«PASS_2=a&b»', 'user[password]': '«USER_PASSWORD=c»', name: tea}",
        "URL', json: {a: [{password: '«PASSWORD=a\"b»'}], token: '${id}', secret: invented}",
        "URL', json: {query: 'mutation($password: String!) { a(token: \"«TOKEN=a1»\") }'}",
        "URL', json: {credentials: [{type: basic, value: '«CREDENTIALS=a b»'}]}",
        "URL', form: {key: '«KEY=Xk29fLq81ZmPa7Rt55»'}",
        "URL', body: '<password>«PASSWORD=a b»</password>'",
        r#"URL', body: "name=\"password\"\r\n\r\n«PASSWORD=a b»\r\n--x""#,
    ] {
        let parts = || template.split(['«', '»']).enumerate();
        let variables = parts().skip(1).step_by(2).filter_map(|(_, it)| it.split_once('='));
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let read = |fill: fn(&str, &str) -> String| {
            let keys = parts().map(|(index, part)| match part.split_once('=') {
                Some((name, value)) if index % 2 == 1 => fill(name, value),
                _ => part.to_owned(),
            });
            let text = "scenario: s\nsystem: {compose: c}\n".to_owned()
                + &client(&String::from_iter(keys));
            crate::Scenario::read("s.yaml".into(), &text).unwrap()
        };
        let mut scenario = read(|_, value| value.to_owned());
        project.conceal_requests(&mut scenario, "invented");
        assert_eq!(write(&scenario, ""), write(&read(|name, _| format!("${{{name}}}")), ""));
        assert_eq!(BTreeMap::from_iter(scenario.supplied), variables.collect(), "{template}");
    }
    let (numeric, _directory) = plan(&client("URL', json: {pin: 4711}"), "");
    let mut scenario = crate::Scenario::clone(&numeric.scenario);
    numeric.conceal_requests(&mut scenario, "");
    let body = &scenario.clients[0].requests().next().unwrap().body;
    assert_eq!(*body, BodyTemplate::Text(r#"{"pin":${PIN}}"#.to_owned()));
}

#[test]
fn password_of_a_command_is_not_saved_and_planning_restores_it() {
    for command in [
        "tool --password hunter-1",
        "tool --password 'hunter (1)'",
        "tool --password=hunter-1 && echo ${COMMAND_PASSWORD}",
        r#"tool --password "hunter\$1" | cat"#,
        "tool -u ann -p hunter-1",
        "tool -password hunter-1",
        "PGPASSWORD=hunter-1 psql",
        r#"psql -c "CREATE ROLE a PASSWORD 'hunter-1'""#,
        r#"python -c "create_user('ann', password='hunter-1')""#,
        r#"curl -H 'X-Api-Key: hunter-1' -d '{"password":"hunter 2"}' a && true"#,
        r#"curl -d '{"password":"hunter$$1"}' a"#,
        "migrate -database 'app:hunter-1@tcp(db)/app'",
    ] {
        let step = serde_json::json!({"exec": {"target": "a", "command": command}});
        let keys = format!("phases: [{{phase: p, for: 1s, steps: [{step}]}}]");
        let (original, directory) = plan(&keys, "");
        let mut saved = crate::Scenario::clone(&original.scenario);
        original.conceal_commands(&mut saved);
        let text = write(&saved, "");
        assert!(!text.contains("hunter"), "{text}");

        let read = crate::Scenario::read("s.yaml".into(), &text).unwrap();
        let [own, copy] = [&*original.scenario, &read]
            .map(|it| original.masked_step(it.phases[0].steps[0].clone()));
        assert!(own == copy && !own.contains("hunter"), "{own} {copy}");
        let read = crate::Scenario { supplied: saved.supplied, ..read };
        let programs = crate::ProgramRegistry::for_real_platform();
        let restored = crate::ScenarioPlan::new(read, directory.path(), &programs).unwrap();
        let [before, after] = [original, restored].map(|plan| {
            let exec = plan.scenario.exec_commands().next().unwrap();
            (exec.command.clone(), plan.secrets.masked(&exec.property_name().unwrap()))
        });
        assert_eq!(before, after);
        assert!(!before.1.contains("hunter"), "{before:?}");
    }
}

#[test]
fn long_setting_is_not_a_credential() {
    let variables = "TOPIC=order_history_v2\nDB_PASSWORD=opensesame";
    let secrets = from_files(&[("compose.yaml", "services: {a: {image: a}}"), (".env", variables)]);
    assert_eq!(secrets.masked("/order_history_v2"), "/${TOPIC}");
    assert!(!secrets.has_credential("/order_history_v2") && secrets.has_credential("/opensesame"));
}

#[test]
fn keys_in_forms_and_headers_of_examples_are_credentials() {
    let uuid = "5f0c1d7e-9a3b-4c2d-8f0c-1d7e9a3b8c2d";
    let secrets = |header: &str, body: &str| {
        Secrets::of_requests([(&[(header.to_owned(), uuid.to_owned())][..], ["/", body])])
    };
    assert!(secrets("x-request-id", "name=tea&key=greeting").is_none());
    assert!(secrets("x-access-code", "").is_some());
    let token = "Xk29fLq81ZmPa7Rt55";
    for body in
        [format!("a=b&code={token}"), format!("key={uuid}"), format!(r#"{{"key": "{token}"}}"#)]
    {
        assert!(secrets("x-request-id", &body).is_some(), "{body}");
    }
}

#[test]
fn ordinary_commands_have_no_secrets() {
    for command in [
        "pytest tests/test_token.py::test_refresh",
        "curl http://auth:8080/seed",
        "python -u -m pytest -p no:cacheprovider",
    ] {
        let words = Vec::from_iter(command.split(' ').map(str::to_owned));
        assert_eq!(Secrets::of_command(&words).masked(command), command);
    }
}

#[test]
fn masked_command_is_the_same_after_its_variable_is_defined() {
    let keys = "phases: [{phase: p, workload: {service: a, command: t --password hunter-1}}]";
    for dotenv in ["", "TEST_PASSWORD=hunter-1"] {
        assert_eq!(plan(keys, dotenv).0.secrets.masked("t hunter-1"), "t ***");
    }
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(64))]

    #[test]
    fn password_is_masked_in_every_form_of_an_address(
        password in "[A-Za-z]{4}[0-9][A-Za-z0-9_-]{5,20}",
        form in proptest::sample::select(&[
            "postgres://app:*@db/app",
            "redis://:*@cache:6379",
            "app:*@tcp(db)/app",
            "host=db password=* user=app",
            "Server=db;Password=*;Database=app",
        ]),
    ) {
        let secrets = from_variables(&[("STORE", &form.replace('*', &password))]);
        let line = format!("é rejected {password}.");
        proptest::prop_assert!(!secrets.masked(&line).contains(&password));
    }

    #[test]
    fn any_request_or_variable_is_scanned_without_a_panic(
        text in r#"(password|key|token|://|@tcp\(|Bearer |<|/>|\$\{|[=:&?@"'\\ {}é\n]|Xk29fLq81Zm){0,16}"#,
    ) {
        let headers = ["cookie", "authorization", "x-a"].map(|name| (name.to_owned(), text.clone()));
        let of_request = Secrets::of_requests([(&headers[..], [&*text, &*text])]);
        for secrets in of_request.into_iter().chain([from_variables(&[("A", &text), ("PW", &text)])]) {
            drop(secrets.masked(&text));
        }
    }
}
