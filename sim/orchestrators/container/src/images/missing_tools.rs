//! Detects commands that use a tool that the image lacks, such as `curl` in a health check, or
//! `bash`. Such a container never becomes healthy, or never starts.
//!
//! Only certain cases are reported: official images and the minimal variants of others.

use super::{file_name, is_script, plain, shell};

/// Tools that are detected anywhere in a command.
const TOOLS: [&str; 3] = ["bash", "curl", "wget"];

/// Tools that are detected only in command position, because their names also occur as arguments,
/// as in `redis-cli ping`.
const FIRST: [&str; 11] = [
    "dig",
    "jq",
    "nc",
    "ncat",
    "netcat",
    "nslookup",
    "pg_isready",
    "ping",
    "psql",
    "redis-cli",
    "telnet",
];

/// Substrings that show that a shell command installs the tools it uses or checks whether they
/// exist.
const GUARDS: [&str; 7] = ["apk add", "apt ", "apt-get ", "command -v ", "dnf ", "which ", "||"];

/// Images based on BusyBox, which provides `wget`.
const BUSYBOX: [&str; 4] = ["alpine", "busybox", "prom/alertmanager", "prom/prometheus"];

/// Images based on minimal Debian, or on `scratch`.
const BARE: [&str; 8] =
    ["debian", "haproxy", "memcached", "postgres", "redis", "scratch", "ubuntu", "valkey/valkey"];

/// Official images whose Alpine variant has no `bash`. The others include it for their entrypoint
/// scripts.
const WITHOUT_BASH: [&str; 15] = [
    "alpine",
    "busybox",
    "caddy",
    "golang",
    "haproxy",
    "httpd",
    "memcached",
    "nginx",
    "node",
    "php",
    "python",
    "redis",
    "ruby",
    "rust",
    "valkey/valkey",
];

/// Returns a tool that the command needs and the image is known to lack. `installed` is the text of
/// the Dockerfile's `RUN` instructions.
pub fn find_missing_tool(image: &str, installed: &str, command: &[String]) -> Option<&'static str> {
    let is_end = |c: char| c.is_whitespace() || ";|&()".contains(c);
    let words = || command.iter().flat_map(|part| part.split(is_end));
    // A shebang line matters only if the script is executed directly.
    let names = |word: &str, tool: &str| file_name(word) == tool && !word.starts_with("#!");
    let anywhere = TOOLS.into_iter().filter(|tool| words().any(|word| names(word, tool)));
    let first = first_words(command);
    let at_first = FIRST.into_iter().filter(|tool| first.iter().any(|word| names(word, tool)));
    let mut wanted = anywhere.chain(at_first);
    wanted.find(|tool| !is_installed(installed, tool) && !may_have(image, tool))
}

/// Returns an error message and a help line if the command would fail because the image lacks a
/// tool.
pub fn missing_tool(image: &str, installed: &str, command: &[String]) -> Option<(String, String)> {
    if GUARDS.iter().any(|word| command.iter().any(|part| part.contains(word))) {
        return None;
    }
    let first = first_words(command);
    let mut tools = TOOLS.into_iter().chain(FIRST);
    let tool = tools.find(|tool| {
        let is_begun = first.iter().any(|word| file_name(word) == *tool);
        is_begun && !is_installed(installed, tool) && !may_have(image, tool)
    })?;
    let help = "use an image that has it, or install it in a Dockerfile";
    Some((format!("{image} has no `{tool}`"), help.to_owned()))
}

/// Returns an error message and a help line if a container would loop forever on `nslookup`. Since
/// 1.29, BusyBox `nslookup` fails unless a name resolves in every search domain of the pod or, if
/// it contains a dot, resolves as written.
pub fn endless_nslookup(image: &str, command: &[String]) -> Option<(String, String)> {
    let tag = image.rsplit_once(':').map_or("", |(_, tag)| tag);
    let mut numbers = tag.split('.').map(|part| part.parse::<u32>().ok());
    let version = (numbers.next().flatten(), numbers.next().flatten());
    let is_new = match plain(image) {
        "busybox" => version >= (Some(1), Some(29)) || version.0.is_none(),
        "alpine" => version >= (Some(3), Some(12)) || version.0.is_none(),
        _ => false,
    };
    let mut words = command.iter().flat_map(|part| part.split([' ', '\n', ';', '`', '"']));
    let mut before = ["", ""];
    let name = words.find(|word| {
        let is_name = before[1] == "nslookup" && ["until", "!"].contains(&before[0]);
        before = [before[1], *word];
        is_name
    })?;
    let is_short = !name.contains(['.', '$']) || name.ends_with(".svc");
    (is_new && is_short).then(|| {
        let why = format!("`nslookup {name}` always fails in {image}, so this loop never exits");
        let help =
            "use the fully qualified name, NAME.NAMESPACE.svc.cluster.local, or busybox:1.28";
        (why, help.to_owned())
    })
}

/// Returns the first word of each command in a shell line, or of the single command.
fn first_words(command: &[String]) -> Vec<&str> {
    if !is_script(command) {
        return command.iter().take(1).map(String::as_str).collect();
    }
    let parts = command.iter().flat_map(|part| part.split(['\n', ';', '|', '&', '(', ')']));
    let is_before = |word: &&str| shell::COMMAND_PREFIXES.contains(word) || word.contains('=');
    parts.filter_map(|part| part.split_whitespace().find(|word| !is_before(word))).collect()
}

/// Tools, with substrings of the names of the packages that provide them.
const PACKAGES: [(&[&str], &[&str]); 5] = [
    (&["dig", "nslookup"], &["bind", "dnsutils"]),
    (&["nc", "ncat", "netcat"], &["busybox", "netcat", "nmap"]),
    (&["pg_isready", "psql"], &["postgres"]),
    (&["ping"], &["iputils", "inetutils"]),
    (&["redis-cli"], &["redis", "valkey"]),
];

/// Returns true if the `RUN` instructions in `installed` install the tool.
fn is_installed(installed: &str, tool: &str) -> bool {
    let mut packages = PACKAGES.iter().filter(|(tools, _)| tools.contains(&tool));
    installed.contains(tool)
        || packages.any(|(_, names)| names.iter().any(|name| installed.contains(name)))
}

fn may_have(image: &str, tool: &str) -> bool {
    let name = plain(image);
    let tag = image.rsplit('/').next().unwrap_or(image);
    let (is_alpine, is_slim) = (tag.contains("alpine"), tag.contains("slim"));
    let has_busybox = is_alpine || BUSYBOX.contains(&name);
    let is_bare = name == "scratch" || name.contains("distroless");
    let is_official = shell::ON_DEBIAN.contains(&name) || WITHOUT_BASH.contains(&name);
    match (tool, name) {
        ("bash", _) => !(is_bare || has_busybox && WITHOUT_BASH.contains(&name)),
        ("curl", "nginx") if !is_slim => true,
        ("curl" | "wget", "nginx") => has_busybox && tool == "wget",
        ("curl" | "wget", _) if has_busybox => tool == "wget",
        ("curl" | "wget", _) => !is_slim && !BARE.contains(&name) && !is_bare,
        ("pg_isready" | "psql", "postgres") | ("redis-cli", "redis" | "valkey/valkey") => true,
        ("pg_isready" | "psql" | "redis-cli", _) => {
            !(is_bare || is_official || BUSYBOX.contains(&name))
        }
        ("dig" | "jq" | "ncat" | "netcat", _) => !(is_bare || is_official),
        _ => has_busybox || !(is_bare || is_official),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tools_known_to_be_absent_from_image_are_reported() {
        for (image, installed, line, missing) in [
            ("haproxy:2.9", "", "curl -f http://localhost/", Some("curl")),
            ("postgres:16", "", "pg_isready", None),
            ("postgres:16-alpine", "", "wget -q http://x", None),
            ("nginx:1.27", "", "curl -f http://localhost/", None),
            ("nginx:1.27", "", "wget -q http://localhost/", Some("wget")),
            ("nginx:alpine", "", "wget -q http://localhost/", None),
            ("nginx:alpine-slim", "", "curl http://localhost/", Some("curl")),
            ("python:3.12-slim", "", "/usr/bin/curl localhost", Some("curl")),
            ("python:3.12", "", "curl localhost", None),
            ("node:20-alpine", "apk add curl", "curl localhost", None),
            ("node:20-alpine", "apk add git", "curl localhost", Some("curl")),
            ("gcr.io/distroless/java21", "", "wget localhost", Some("wget")),
            ("mine/api", "", "curl localhost", None),
            ("redis:alpine", "", "bash -c ping", Some("bash")),
            ("postgres:16-alpine", "", "bash -c pg_isready", None),
            ("python:3.12-slim", "", "bash /x", None),
            ("postgres:16", "", "nc -z localhost 5432", Some("nc")),
            ("postgres:16-alpine", "", "until nc -z db 1; do sleep 1; done", None),
            ("redis:7", "", "redis-cli ping | grep PONG", None),
            ("redis:7", "", "if ! ping -c 1 db", Some("ping")),
            ("debian:12", "apt-get install postgresql-15", "pg_isready", None),
            ("debian:12", "apt-get install netcat-openbsd", "nc -z db 1", None),
            ("debian:12", "apt-get install jq", "pg_isready", Some("pg_isready")),
            ("mine/api", "", "ping db", None),
        ] {
            let whole = ["sh", "-c", &format!("{line}||exit 1")].map(str::to_owned);
            assert_eq!(find_missing_tool(image, installed, &whole), missing, "{image}: {line}");
        }
    }

    #[test]
    fn busybox_nslookup_needs_fully_qualified_names() {
        for (image, line, is_in_vain) in [
            ("busybox", "until nslookup db; do sleep 1; done", true),
            ("busybox:1.36.1", "while ! nslookup db.default.svc; do sleep 1; done", true),
            ("busybox:1.28", "until nslookup db; do sleep 1; done", false),
            ("alpine:3.19", "until nslookup db; do sleep 1; done", true),
            ("busybox", "until nslookup db.default.svc.cluster.local; do sleep 1; done", false),
            ("busybox", "until nslookup $HOST; do sleep 1; done", false),
            ("busybox", "nslookup db; true", false),
            ("corp/tools", "until nslookup db; do sleep 1; done", false),
        ] {
            let command = ["sh", "-c", line].map(str::to_owned);
            assert_eq!(endless_nslookup(image, &command).is_some(), is_in_vain, "{image}: {line}");
        }
    }

    #[test]
    fn missing_tool_is_reported_unless_command_installs_or_checks_for_it() {
        for (image, line, missing) in [
            ("busybox", "until curl -s http://api; do sleep 1; done", true),
            ("busybox:1.36", "until pg_isready -h db; do sleep 1; done", true),
            ("postgres:16", "until pg_isready -h db; do sleep 1; done", false),
            ("busybox", "until wget -q http://api; do sleep 1; done", false),
            ("alpine:3", "apk add curl && curl http://api", false),
            ("alpine:3", "curl http://api || true", false),
            ("alpine:3", "echo no curl", false),
            ("corp/tools", "curl http://api", false),
        ] {
            let command = ["sh", "-c", line].map(str::to_owned);
            assert_eq!(missing_tool(image, "", &command).is_some(), missing, "{image}: {line}");
        }
    }
}
