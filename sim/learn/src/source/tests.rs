//! Tests of the parsers. curl and Bash are the oracle for commands.

use std::io::Write as _;

use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;

const FILE: &str = "a b\nc";

fn curl(script: &str) -> Result<Vec<SourceRequest>, String> {
    parse_curl(script, &mut |_| Ok(FILE.to_owned()))
}

fn one(script: &str) -> SourceRequest {
    let mut requests = curl(script).unwrap();
    assert_eq!(requests.len(), 1, "{script}");
    requests.remove(0)
}

/// Runs a command with Bash, and returns the request that curl sends to `HOST`.
#[allow(clippy::disallowed_types)]
fn sent_by_curl(command: &str) -> ExampleRequest {
    use std::io::Read as _;
    const RESPONSE: &[u8] = b"HTTP/1.1 204 No Content\r\n\r\n";
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("f.txt"), FILE).unwrap();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    // If curl does not connect, the shell does, so that `accept` returns.
    let script = command.replace("HOST", &address.to_string());
    let script = format!("{script}\n: >/dev/tcp/127.0.0.1/{}", address.port());
    let mut bash = std::process::Command::new("bash");
    bash.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    bash.args(["-c", &script]).current_dir(directory.path());
    let null = std::process::Stdio::null;
    let mut child = bash.stdin(null()).stdout(null()).stderr(null()).spawn().unwrap();
    let (mut stream, _) = listener.accept().unwrap();
    let mut received = Vec::new();
    let mut buffer = [0; 4096];
    let example = loop {
        let length = stream.read(&mut buffer).unwrap();
        received.extend_from_slice(&buffer[..length]);
        let example = parse_exchange(&received, RESPONSE);
        if length == 0 || example.is_some() {
            break example;
        }
    };
    stream.write_all(RESPONSE).unwrap();
    child.wait().unwrap();
    example.expect(command).request
}

#[test]
#[needs(CURL)]
fn commands_give_the_requests_that_curl_sends() {
    let normalized = |mut request: ExampleRequest| {
        request.headers.retain(|(_, value)| value != "*/*" && !value.starts_with("curl/"));
        let content_type = header(&request.headers, "content-type").unwrap_or_default().to_owned();
        if let Some((_, boundary)) = content_type.split_once("boundary=") {
            request.body = request.body.replace(boundary, "B");
            request.headers.iter_mut().for_each(|one| one.1 = one.1.replace(boundary, "B"));
        }
        request.headers.sort();
        ExampleRequest { response: None, ..request }
    };
    for command in [
        "curl HOST",
        r#"curl -d '{"name":"x"}' HOST/orders | cat"#,
        "curl -sSXPUT -HX-A:1 -ikLv --compressed -o /dev/null -w '%{http_code}' HOST/a?b=1#c",
        "curl --url http://HOST/a -d a=1 -d @f.txt --data-raw @f.txt --data-binary @f.txt",
        "curl HOST/a --data-urlencode 'a=b&c/é' --data-urlencode =x=y --data-urlencode z",
        r#"curl --json '{"a":' --json 1} HOST/a -H 'Accept: text/plain'"#,
        "curl -G HOST/a?b=1 -d c=2 -d d=3 > /dev/null 2>&1",
        "curl HOST/a -d '' -H 'Content-Type:'",
        r#"curl HOST/a -F a=1 -F 'b="x y"' -F c=@f.txt -F 'd=<f.txt' --form-string e=@f.txt"#,
        "curl -u ann:pw -b 'a=1; b=2' -A agent -e http://a/b -I HOST/a",
        "curl -b jar -c jar http://ann:p%40w@HOST/a -X DELETE # comment",
        "curl 'http://HOST/a?b\\[0\\]=1' \\\n  -H 'content-type: application/json' \\\n  \
         --data-raw $'{\"a\":\"it\\'s\\u0021\\\\n\\x41\\101\\t\"}'",
        r#"curl HOST/a -d "a\"b\$c\d\\ $ e"f\ g"#,
    ] {
        let parsed = one(&command.replace("HOST", "127.0.0.1:1")).request;
        assert_eq!(normalized(parsed), normalized(sent_by_curl(command)), "{command}");
    }
}

#[test]
fn variables_become_placeholders_outside_single_quotes() {
    let command = r#"$ curl "$URL/a/${id}" -H "X-A: $T_1" -d '$B' --data-urlencode "c=$C/" | jq ."#;
    let ExampleRequest { path, headers, body, .. } = one(command).request;
    assert_eq!((&*path, &*body), ("/a/${id}", "$B&c=${C}%2F"));
    assert_eq!(header(&headers, "x-a"), Some("${T_1}"));
}

#[test]
fn curl_can_follow_a_keyword_or_a_wrapper() {
    let script = "for i in 1; do curl x/a; done\nif time /usr/bin/curl x/b; then echo curl x; fi
docker compose exec api curl x/c\n(curl x/d)\napt-get install curl jq\nfor it in curl jq; do wget x; done
sudo -E timeout 5 curl x/e\ndocker compose exec api apk add curl jq\nsudo -u postgres psql
command curl x/f\ndocker run curlimages/curl curl x/g\nCURL=/usr/bin/curl\nhash curl jq
if [ -x /usr/bin/curl ]; then command -v curl; fi\nUse curl to create an order";
    let paths = Vec::from_iter(curl(script).unwrap().into_iter().map(|it| it.request.path));
    assert_eq!(paths, ["/a", "/b", "/c", "/d", "/e", "/f", "/g"]);
    assert!(curl("curl x\nwget --post-data a=b x").unwrap_err().contains("`wget`"));
    assert!(curl("curl x\ntime http DELETE x/1").unwrap_err().contains("`http`"));
}

#[test]
fn script_has_one_request_for_each_curl_command() {
    let script = "# Log in\nT=$(curl -d a x/login | jq -r .t)\n\n$ curl x/a && curl x/b; echo ok";
    let paths = Vec::from_iter(curl(script).unwrap().into_iter().map(|one| one.request.path));
    assert_eq!(paths, ["/login", "/a", "/b"]);
}

#[test]
fn origins_are_normalized() {
    for (url, host, port) in [
        ("0.0.0.0:8000/a", "localhost", 8000),
        ("'[::1]'", "localhost", 80),
        ("https://API.example.com?a=http://b", "api.example.com", 443),
        ("localhost:$PORT/a", "localhost", 0),
    ] {
        let origin = one(&format!("curl {url}")).origin;
        assert_eq!((&*origin.host, origin.port), (host, port), "{url}");
    }
    let origin = one("curl -H 'Host: a.test' localhost").origin;
    assert_eq!((origin.virtual_host.as_deref(), origin.loopback_name), (Some("a.test"), None));
    assert_eq!(one("curl 127.0.0.1:8000").origin.loopback_name.as_deref(), Some("127.0.0.1"));
}

#[test]
fn errors_name_the_problem_and_quote_no_value() {
    for (command, problem) in [
        ("curl -sT hunter2 x", "`-T`"),
        ("curl --proxy-user=hunter2 x", "`--proxy-user`"),
        ("curl -H Authorization: hunter2 x", "2 URLs"),
        ("curl -d 'hunter2 x", "quote"),
        ("curl -d $(cat hunter2) x", "expansions"),
        ("curl x/<hunter2>", "`<`"),
        ("curl x\n -d hunter2", "starts with an option"),
        ("curl ftp://hunter2", "expected a URL"),
    ] {
        let error = curl(command).unwrap_err();
        assert!(error.contains(problem) && !error.contains("hunter2"), "{command}: {error}");
    }
}

#[test]
fn har_keeps_the_requests_to_the_application() {
    let entry = |method: &str, url: &str, status: u16, content: Value| {
        let headers = [(":path", "/"), ("Referer", "https://www.a.test/"), ("cookie", "a=1")];
        let headers = headers.into_iter().chain([("cookie", "b=2"), ("sec-ch-ua", "c")]);
        let headers = headers.map(|(name, value)| json!({"name": name, "value": value}));
        let cookies = json!([{"name": "Set-Cookie", "value": "a=1\nb=2"}]);
        json!({
            "request": {"method": method, "url": url, "headers": Vec::from_iter(headers)},
            "response": {"status": status, "headers": cookies, "content": content},
        })
    };
    let encoded = json!({"mimeType": "application/json", "encoding": "base64", "text": "W10="});
    let entries = [
        entry("POST", "https://analytics.test/a", 200, json!({})),
        entry("POST", "https://analytics.test/b", 200, json!({})),
        entry("GET", "https://www.a.test/", 200, json!({"mimeType": "text/html"})),
        entry("GET", "https://api.a.test/a.png", 200, json!({"mimeType": "image/png"})),
        entry("OPTIONS", "https://api.a.test/orders", 204, json!({})),
        entry("POST", "https://api.a.test/blocked", 0, json!({})),
        entry("POST", "https://api.a.test/orders", 201, json!({})),
        entry("GET", "https://api.a.test/orders", 304, encoded),
    ];
    let (requests, omitted) = parse_har(&json!({"log": {"entries": entries}}).to_string()).unwrap();
    assert_eq!(Vec::from_iter(omitted.iter().map(|it| &it.request)), ["POST /blocked"]);
    let [write, read] = &requests[..] else { panic!("{requests:?}") };
    assert_eq!((&*write.origin.host, &*write.request.path), ("api.a.test", "/orders"));
    let values = Vec::from_iter(write.request.headers.iter().map(|(_, value)| value.as_str()));
    assert_eq!(values, ["https://www.a.test/", "a=1; b=2"]);
    let response = read.request.response.as_ref().unwrap();
    assert_eq!((response.status, &*response.body, response.headers.len()), (200, "[]", 3));
    assert_eq!(parse_har(r#"{"openapi": "3.1.0"}"#), None);
}

#[test]
fn chunked_and_compressed_bodies_are_decoded() {
    let request = b"POST /a HTTP/1.1\r\nHost: api:8000\r\nTransfer-Encoding: chunked\r\n\r\n\
                    2\r\nab\r\n1\r\nc\r\n0\r\n\r\n";
    let head = b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 OK\r\nContent-Encoding: gzip\r\n\r\n";
    let mut encoder = flate2::write::GzEncoder::new(head.to_vec(), flate2::Compression::fast());
    encoder.write_all(b"[1]").unwrap();
    let response = encoder.finish().unwrap();
    let SourceRequest { origin, request: parsed } = parse_exchange(request, &response).unwrap();
    assert_eq!((&*origin.host, origin.port, &*parsed.body), ("api", 8000, "abc"));
    let expected = crate::ExampleResponse { status: 201, headers: Vec::new(), body: "[1]".into() };
    assert_eq!(parsed.response, Some(expected));
    assert_eq!(parse_exchange(&request[..request.len() - 6], &response), None);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn quoted_word_is_read_back(word in r#"[ -~\n\r\té😀]{0,12}|['"\\$`{}a ]{1,12}"#) {
        let escaped = |special: &str| {
            let escape = |c: char| special.contains(c).then_some('\\').into_iter().chain([c]);
            String::from_iter(word.chars().flat_map(escape))
        };
        let octal = String::from_iter(word.bytes().map(|byte| format!("\\{byte:03o}")));
        for quoted in [
            format!("'{}'", word.replace('\'', r"'\''")),
            format!("\"{}\"", escaped("\"\\$`")),
            format!("$'{}'", escaped("'\\")),
            format!("$'{octal}'"),
        ] {
            prop_assert_eq!(shell::split(&quoted), Ok(vec![vec![word.clone()]]));
        }
    }

    #[test]
    fn any_command_is_parsed_without_a_panic(
        text in r#"( -[a-zA-Zé]| --data-urlencode| \$'|\\[xuU0]|://|[ -~é\n]){0,16}"#,
    ) {
        drop(curl(&format!("curl x {text}")));
        drop(SourceRequest::new("GET", &text, Vec::new(), String::new()));
    }

    #[test]
    fn any_message_is_parsed_without_a_panic(
        rest in "(Transfer-Encoding: chunked|Content-Length: |\r\n|\r\n\r\n|[0-9f]{1,16}|é){0,12}",
    ) {
        let request = format!("POST / HTTP/1.1\r\nHost: a\r\n{rest}");
        drop(parse_exchange(request.as_bytes(), format!("HTTP/1.1 200 OK\r\n{rest}").as_bytes()));
        let entry = json!({"request": {"method": "GET", "url": rest}, "response": {"status": 200}});
        drop(parse_har(&json!({"log": {"entries": [entry, rest]}}).to_string()));
    }
}
