//! The tables of `hints`.
//!
//! Lists are separated by spaces. A path has no list indexes; `.` is the top level, and a leading
//! `*` matches any prefix.

/// The main mappings of a scenario, and how to refer to them.
pub(super) const SECTIONS: [(&str, &str); 6] = [
    ("", "at the top level"),
    ("system", "under `system`"),
    ("clients", "in an entry of `clients`"),
    ("phases", "in an entry of `phases`"),
    ("phases.steps", "in an entry of a phase's `steps`"),
    ("phases.expect", "under a phase's `expect`"),
];

pub(super) const ERROR_RATE: &str =
    "write `success: 99%` for at most 1% failures, or `failed: < 5` for a count";

pub(super) const STEP_WITHOUT_ACTION: &str = "put `at`, `when` and `for` in one mapping with the action: \
     `steps: [{kill: SERVICE, for: 3s}]`; `squall schema` lists all actions";

/// The terms of Compose, Kubernetes, k6 and Toxiproxy, and other likely mistakes: (mappings,
/// unknown keys, help).
pub(super) const SYNONYMS: &[(&str, &str, &str)] = &[
    (".", "name title", "write `scenario: NAME` as the first key"),
    (".", "version apiVersion kind", "remove it; a scenario file has no version or kind"),
    (
        ". system",
        "services volumes networks",
        "define it in the Compose file, or under `system.override`",
    ),
    (".", "stages scenarios", "write `phases: [{phase: NAME, for: 30s, load: 50/s}]`"),
    (
        ". clients",
        "duration time",
        "the phases set the duration: `phases: [{phase: NAME, for: 30s}]`",
    ),
    (
        ". phases",
        "thresholds assert asserts assertions checks slo",
        "write `expect: {success: 99%, latency: {p95: < 200ms}}` in a phase",
    ),
    (
        ". phases",
        "faults fault toxics actions events inject",
        "write `steps: [{at: 5s, kill: SERVICE}]` in a phase",
    ),
    (
        ".",
        "latency loss jitter",
        "write `network: {latency: 100ms}` for the whole run, or use a step in a phase",
    ),
    (
        ". system",
        "env env_file variables",
        "write `environment: {NAME: VALUE}` under `system`; `.env` is read automatically",
    ),
    (
        "system",
        "file files docker docker-compose docker_compose compose_file",
        "write `compose: FILE`, or a list of files",
    ),
    ("system", "k8s manifests chart kustomize", "write `kubernetes: PATH`"),
    (
        "system",
        "real stub",
        "write `use: {SERVICE: VALUE}`, where the value is `image`, `installed`, `emulator`, `stub`, `skipped` or a program",
    ),
    ("system", "replicas", "write `scale: {SERVICE: 3}`"),
    (
        "clients *.flow *.login",
        "url method path endpoint",
        "the method is the key: `get: http://localhost:8080/data`",
    ),
    (
        "clients",
        "vus concurrency connections threads workers",
        "write `users: 10` with `think_time: 1s`",
    ),
    (
        "*.flow *.login",
        "headers body json form capture expect",
        "write it inside the request: `post: {url: /orders, json: {NAME: VALUE}}`",
    ),
    ("clients", "rps qps tps", "write `rate: 50/s`"),
    ("clients", "sleep pause delay interval", "write `think_time: 1s`"),
    ("clients", "iterations count", "write `requests: 100` in a phase, instead of `for`"),
    (
        "clients",
        "stages ramp ramp_up",
        "write one phase per stage: `{phase: NAME, for: 30s, load: 50/s}`",
    ),
    (
        "clients *.get *.post *.put",
        "auth token bearer authorization",
        "write `headers: {Authorization: 'Bearer ${TOKEN}'}`, or use `login`",
    ),
    (
        "clients *.get *.post *.put",
        "data payload",
        "write `json: {NAME: VALUE}`, `form: {NAME: VALUE}` or `body: TEXT`",
    ),
    ("clients *.get *.post *.put", "params query", "write the query in the URL"),
    ("clients *.get *.post *.put", "check checks assert status", "write `expect: {status: 200}`"),
    ("phases", "name title id", "write `phase: NAME`"),
    ("phases", "duration time length", "write `for: 30s`"),
    ("phases", "rate rps target vus", "write `load: 50/s`"),
    (
        "phases.steps",
        "duration until during restart_after",
        "write `for: 10s` to undo the step after that time",
    ),
    ("phases.steps", "after time offset start_at", "write `at: 5s`, from the start of the phase"),
    (
        "phases.steps",
        "sleep wait",
        "steps run at their `at` time, not in sequence: `{at: 5s, kill: SERVICE}`",
    ),
    ("phases.steps", "action type fault toxic", "the action is the key: `kill: SERVICE`"),
    (
        "phases.steps",
        "target service container pod to from between and",
        "the target is part of the action: `kill: SERVICE`, `latency: {delay: 100ms, target: SERVICE}`",
    ),
    ("phases.steps", "name description", "remove it; only phases have names"),
    (
        "phases.steps",
        "crash down terminate delete rm",
        "write `kill: SERVICE`, `stop: SERVICE` or `delete_pod: WORKLOAD`",
    ),
    ("phases.steps", "up resume", "write `start: SERVICE` or `unpause: SERVICE`"),
    (
        "phases.steps",
        "deploy redeploy rollout",
        "write `recreate: SERVICE` or `rollout_restart: WORKLOAD`",
    ),
    (
        "phases.steps",
        "delay slow lag jitter",
        "write `latency: {delay: 100ms, jitter: 10ms, target: SERVICE}`",
    ),
    (
        "phases.steps",
        "timeout blackhole disconnect block drop",
        "write `isolate: SERVICE` or `partition: [A, B]`",
    ),
    ("phases.steps", "packet_loss", "write `loss: {percent: 10%, target: SERVICE}`"),
    ("phases.steps", "reset_peer", "write `reset: SERVICE`"),
    ("phases.steps", "throttle", "write `bandwidth: {rate: 1mbit, target: SERVICE}`"),
    ("phases.steps", "run command shell", "write `exec: {target: SERVICE, command: COMMAND}`"),
    ("phases.steps", "cpu memory", "write `stress: {cpu: 2, target: SERVICE}`"),
    (
        "*.latency *.loss *.partition *.reset *.rate *.bandwidth",
        "service services container upstream",
        "write `target: SERVICE`",
    ),
    (
        "*.latency *.loss *.partition *.reset *.rate *.bandwidth",
        "stream direction",
        "write `to: SERVICE` or `from: SERVICE` for one direction",
    ),
    (
        "*.latency *.loss *.partition *.rate *.bandwidth",
        "duration",
        "write `for: 10s` next to the step's action",
    ),
    ("phases.expect", "error_rate errors failures failure_rate http_req_failed", ERROR_RATE),
    ("phases.expect", "success_rate availability uptime ok checks", "write `success: 99%`"),
    (
        "phases.expect",
        "http_req_duration response_time duration",
        "write `latency: {p95: < 200ms}`",
    ),
    ("phases.expect", "downtime outage recovery", "write `longest_outage: < 5s`"),
    ("phases.expect", "throughput rps http_reqs", "write `requests: '>= 100'`"),
    ("phases.expect", "body json contains", "write `expect: {body: TEXT}` in the client"),
];

/// Valid entries, for errors about the shape of a value: (paths, example). `KEY` is the last key
/// of the path.
pub(super) const EXAMPLES: &[(&str, &str)] = &[
    ("system", "`system: {compose: docker-compose.yml}`"),
    ("*.environment", "`environment: {NAME: VALUE}`"),
    ("clients", "`clients: [{name: NAME, get: 'http://localhost:8080/', rate: 10/s}]`"),
    ("*.headers", "`headers: {Accept: text/html}`"),
    ("clients.body *.post.body *.put.body", "`json: {NAME: VALUE}` or `body: TEXT`"),
    ("phases", "`phases: [{phase: NAME, for: 30s}]`"),
    ("phases.steps", "`steps: [{at: 5s, kill: SERVICE}]`"),
    ("phases.expect", "`expect: {success: 99%, latency: {p95: < 200ms}}`"),
    ("phases.expect.status", "`status: [200, 201]` or `status: {2xx: 100%}`"),
    (
        "*.kill *.stop phases.steps.start *.restart *.recreate *.pause *.unpause *.isolate *.delete_pod *.rollout_restart *.power_off",
        "`KEY: SERVICE` or `{at: 5s, KEY: [A, B]}`",
    ),
    ("phases.steps.partition", "`partition: [A, B]` or `partition: {between: [A, B], and: C}`"),
    ("phases.steps.latency", "`latency: {delay: 100ms, target: SERVICE}`"),
    (
        "phases.steps.loss phases.steps.duplicate phases.steps.corrupt phases.steps.reorder",
        "`KEY: {percent: 10%, target: SERVICE}`",
    ),
    ("phases.steps.rate *.bandwidth", "`KEY: {rate: 1mbit, target: SERVICE}`"),
    ("*.scale", "`scale: {SERVICE: 3}`"),
    ("*.exec *.workload workload", "`KEY: {target: SERVICE, command: COMMAND}`"),
];
