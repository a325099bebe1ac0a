//! Tools that images lack though commands are written with them: `curl` in health checks, and `bash`. Such a container is
//! never healthy, or never starts.
//!
//! Only what is sure is said: of official images, and of the small variants of others.

use super::{file_name, is_script, plain, shell};

/// Found anywhere in a command.
const TOOLS: [&str; 3] = ["bash", "curl", "wget"];

/// Whose names are words of other commands, too, as in `redis-cli ping`: they count at the beginning alone.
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

/// A command with one of these gets its tools itself, or does without them.
const CARES: [&str; 7] = ["apk add", "apt ", "apt-get ", "command -v ", "dnf ", "which ", "||"];

/// Built on busybox, which has a `wget`.
const BUSYBOX: [&str; 4] = ["alpine", "busybox", "prom/alertmanager", "prom/prometheus"];

/// Built on Debian's smallest image, or on nothing.
const BARE: [&str; 8] =
    ["debian", "haproxy", "memcached", "postgres", "redis", "scratch", "ubuntu", "valkey/valkey"];

/// Official images that have no `bash` where they are built on Alpine; others do, since their entry scripts are for it.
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

/// The tool that a command needs and its image surely lacks. `installed` is what a Dockerfile runs on top of the image.
pub(crate) fn lacking(image: &str, installed: &str, command: &[String]) -> Option<&'static str> {
    let is_end = |c: char| c.is_whitespace() || ";|&()".contains(c);
    let words = || command.iter().flat_map(|part| part.split(is_end));
    // The first line of a script counts only if the script is started by it.
    let names = |word: &str, tool: &str| file_name(word) == tool && !word.starts_with("#!");
    let anywhere = TOOLS.into_iter().filter(|tool| words().any(|word| names(word, tool)));
    let first = first_words(command);
    let at_first = FIRST.into_iter().filter(|tool| first.iter().any(|word| names(word, tool)));
    let mut wanted = anywhere.chain(at_first);
    wanted.find(|tool| !is_brought(installed, tool) && !may_have(image, tool))
}

/// Why a container does not get through its command, and what to do: its image surely lacks a tool.
pub(crate) fn missing_tool(
    image: &str,
    installed: &str,
    command: &[String],
) -> Option<(String, String)> {
    if CARES.iter().any(|word| command.iter().any(|part| part.contains(word))) {
        return None;
    }
    let first = first_words(command);
    let mut tools = TOOLS.into_iter().chain(FIRST);
    let tool = tools.find(|tool| {
        let is_begun = first.iter().any(|word| file_name(word) == *tool);
        is_begun && !is_brought(installed, tool) && !may_have(image, tool)
    })?;
    let help = "take an image that has it, or install it in a Dockerfile";
    Some((format!("{image} has no `{tool}`"), help.to_owned()))
}

/// Why a container of a pod waits for ever, and what to do: since version 1.29 busybox's `nslookup` fails if a name is not
/// found with each of the domains in which the pod looks, or in the first place if it has a dot.
pub(crate) fn lookup_in_vain(image: &str, command: &[String]) -> Option<(String, String)> {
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
        let why = format!("`nslookup {name}` always fails in {image}, so this never ends");
        let help = "write the whole name, NAME.NAMESPACE.svc.cluster.local, or take busybox:1.28";
        (why, help.to_owned())
    })
}

/// The first word of each command in a line, or of the only one.
fn first_words(command: &[String]) -> Vec<&str> {
    if !is_script(command) {
        return command.iter().take(1).map(String::as_str).collect();
    }
    let parts = command.iter().flat_map(|part| part.split(['\n', ';', '|', '&', '(', ')']));
    let is_before = |word: &&str| shell::BEFORE.contains(word) || word.contains('=');
    parts.filter_map(|part| part.split_whitespace().find(|word| !is_before(word))).collect()
}

/// Parts of the names of packages that have tools of other names.
const PACKAGES: [(&[&str], &[&str]); 5] = [
    (&["dig", "nslookup"], &["bind", "dnsutils"]),
    (&["nc", "ncat", "netcat"], &["busybox", "netcat", "nmap"]),
    (&["pg_isready", "psql"], &["postgres"]),
    (&["ping"], &["iputils", "inetutils"]),
    (&["redis-cli"], &["redis", "valkey"]),
];

/// Whether a Dockerfile that runs these commands puts a tool into its image.
fn is_brought(installed: &str, tool: &str) -> bool {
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
    fn what_is_surely_missing_is_told_and_nothing_else() {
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
            assert_eq!(lacking(image, installed, &whole), missing, "{image}: {line}");
        }
    }

    #[test]
    fn busybox_finds_only_whole_names_in_a_pod() {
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
            assert_eq!(lookup_in_vain(image, &command).is_some(), is_in_vain, "{image}: {line}");
        }
    }

    #[test]
    fn a_command_that_cannot_go_on_is_told_and_one_that_helps_itself_is_not() {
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
