//! Every check of the project. A timeout is several times the duration on two cores.

use std::time::Duration;

use super::needs::Need::{self, Conda, Condition, Debian, Python};
use super::needs::SQUALL;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Tier {
    /// Runs on every push, from `.ci/run`.
    Push,
    /// Takes at most two hours on two cores, after the release build.
    Nightly,
    /// Runs before a release. Takes at most two more hours, apart from `arm64`.
    Release,
}

impl Tier {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Push => "push",
            Self::Nightly => "nightly",
            Self::Release => "release",
        }
    }
}

pub(super) struct Check {
    pub(super) name: &'static str,
    pub(super) summary: &'static str,
    pub(super) tier: Tier,
    pub(super) needs: &'static [&'static [Need]],
    pub(super) timeout: Duration,
    /// A script for `bash -euo pipefail`, run in the workspace root.
    pub(super) command: &'static str,
}

impl Check {
    pub(super) fn needs(&self) -> impl Iterator<Item = Need> {
        self.needs.iter().copied().flatten().copied()
    }
}

pub(super) const CHECKS: &[Check] = &[
    Check {
        name: "format",
        summary: "The code is formatted",
        tier: Tier::Push,
        needs: &[],
        timeout: Duration::from_mins(5),
        command: "cargo fmt --all --check",
    },
    Check {
        name: "scripts",
        summary: "Ruff, mypy and ShellCheck accept the scripts that are listed here",
        tier: Tier::Push,
        needs: &[&[PYTHON, Debian("shellcheck", "shellcheck"), VENV]],
        timeout: Duration::from_mins(5),
        // Add each new script. Those of tests need no type annotations.
        command: r#"
            /usr/bin/python3 -m venv target/checks/linters
            target/checks/linters/bin/pip install --quiet 'ruff==0.17.*' 'mypy==2.5.*'
            PATH=$PATH:$PWD/target/checks/linters/bin
            typed=(xtask/bench/{commands,service}.py examples/own-checks/grpc examples/tutorials/bank)
            ruff check --no-cache "${typed[@]}" sim/cli/tests/it/{shortcuts,effects}
            mypy --disallow-untyped-defs --ignore-missing-imports --cache-dir target/checks/mypy "${typed[@]}"
            shellcheck examples/own-checks/*/*.sh sim/cli/tests/it/images/engine.sh"#,
    },
    Check {
        name: "test",
        summary: "The README's test command, with every program that a test uses",
        tier: Tier::Push,
        needs: &[TEST_PROGRAMS],
        // It only ends a run that hangs. The speed of hosted machines varies by more than a factor of two.
        timeout: Duration::from_mins(60),
        // Some tests read the metadata of all dependencies, including those of other platforms.
        command: "cargo fetch --locked; tools/test-concurrently",
    },
    Check {
        name: "first-command",
        summary: "The README's first command passes with the default features",
        tier: Tier::Nightly,
        needs: &[],
        timeout: Duration::from_mins(20),
        command: r"grep -m 1 '^\$ cargo run' README.md | cut -c 3- | bash",
    },
    Check {
        name: "lints",
        summary: "Clippy on the benchmarks and on the default features, and links in rustdoc",
        tier: Tier::Nightly,
        needs: &[],
        timeout: Duration::from_mins(30),
        command: r#"
            cargo clippy --locked --workspace --bench '*' -- -D warnings
            cargo clippy --locked -- -D warnings
            RUSTDOCFLAGS="--cfg tokio_unstable -D warnings" cargo doc --locked --workspace --no-deps"#,
    },
    Check {
        name: "slow-tests",
        summary: "The ignored tests, except those that need a running server or a download",
        tier: Tier::Nightly,
        needs: &[TEST_PROGRAMS, SLOW_TEST_PROGRAMS, PATRONI, PROMETHEUS],
        timeout: Duration::from_mins(60),
        command: "tools/test-ignored --skip on_real_postgres --skip on_real_etcd --skip porcupine:: --skip fixture_",
    },
    Check {
        name: "schema",
        summary: "Every scenario file is valid for a standard JSON Schema validator",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, YAML, Python("jsonschema", "python3-jsonschema")]],
        timeout: Duration::from_mins(5),
        command: r#""$SQUALL" schema | /usr/bin/python3 tests/real/schema.py"#,
    },
    Check {
        name: "scenarios",
        summary: "Every scenario and variant has its expected result, and the README tables show it",
        tier: Tier::Nightly,
        needs: &[&[SQUALL], PROMETHEUS],
        timeout: Duration::from_mins(45),
        // The first sweep omits the scenarios that README tables run.
        command: r#"
            in_tables=$(awk '/^<!-- table:/,/-->/' scenarios/*/README.md | grep -o 'scenarios/[^ ]*')
            "$SQUALL" sweep --table --run-timeout 20m --base --columns requests \
                $(git grep -l '^scenario:' 'scenarios/*.yaml' | grep -vF "$in_tables")
            xtask/docs.sh --check"#,
    },
    Check {
        name: "outages",
        summary: "The outages fail as declared, and pass with their fixes",
        tier: Tier::Nightly,
        needs: &[&[SQUALL], OUTAGE_PROGRAMS],
        timeout: Duration::from_mins(45),
        // `long-sweeps` runs `pika-heartbeat`, whose health check starts a hundred Erlang VMs per run.
        command: r#"
            "$SQUALL" sweep --table --run-timeout 20m --base --columns requests \
                $(ls -d examples/outages/*/ | grep -v pika-heartbeat)"#,
    },
    Check {
        name: "sweeps",
        summary: "A sample of the reference scenarios passes with new seeds each day",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, PYTHON], PROMETHEUS],
        timeout: Duration::from_mins(30),
        command: "xtask/sweep.py --minutes 5",
    },
    Check {
        name: "false-alarms",
        summary: "The scenarios that detect injected bugs pass without a bug",
        tier: Tier::Nightly,
        needs: &[&[SQUALL]],
        timeout: Duration::from_mins(20),
        command: r#""$SQUALL" sweep --table tests/fixtures/injected-bugs --seeds 0..20 --columns requests"#,
    },
    Check {
        name: "determinism",
        summary: "A trace with guests depends only on the seed, not on the run, directory or user",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, ROOT, Debian("newuidmap", "uidmap"), MONGODB], SHOP_PROGRAMS],
        timeout: Duration::from_mins(20),
        command: r#"
            sim/guest/tests/seeds/twice.sh 0..50
            tests/simulated/same-place.sh
            "$SQUALL" run sim/guest/tests/mongodb/replica-set.yaml --check-determinism"#,
    },
    Check {
        name: "races",
        summary: "Sweeps find a data race in five languages, and shrink it to one preemption",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, CC, GO, JDK, PYTHON]],
        timeout: Duration::from_mins(20),
        command: "sim/guest/tests/races/shrunk.sh",
    },
    Check {
        name: "causality",
        summary: "The causality window contains the cause of at least eight of ten failures",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, CC, PYTHON]],
        timeout: Duration::from_mins(20),
        command: "tests/simulated/causality/check.py",
    },
    Check {
        name: "inspect",
        summary: "Debuggers show a deadlock in four languages from a core file, and tshark reads a capture",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, CC, GO, JDK, PYTHON], DEBUGGERS],
        timeout: Duration::from_mins(15),
        // PyStack from conda-forge would put another `python3` first in the PATH of every check.
        command: r#"
            /usr/bin/python3 -m venv target/checks/pystack
            target/checks/pystack/bin/pip install --quiet 'pystack==1.7.*'
            PATH=$PATH:$PWD/target/checks/pystack/bin /usr/bin/python3 -B tests/real/debuggers/run.py"#,
    },
    Check {
        name: "findings",
        summary: "No harmless edit to a buggy service gives FIXED, and the real fix does",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, PYTHON, Python("pytest", "python3-pytest")]],
        timeout: Duration::from_mins(60),
        command: "tests/simulated/findings/check.py $(tools/pick-daily race retry unsynced torn)",
    },
    Check {
        name: "default-scenario",
        summary: "The default scenario finds and attributes injected bugs, and passes correct systems",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, PYTHON, REDIS]],
        timeout: Duration::from_mins(30),
        command: "tests/simulated/default-scenario.py",
    },
    Check {
        name: "own-checks",
        summary: "The fixed examples with their own checks pass all default experiments",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, GRPCIO, REDIS]],
        timeout: Duration::from_mins(30),
        command: r#"
            for scenario in examples/own-checks/*/scenario.yaml; do
                "$SQUALL" run "$scenario" --variant fixed
            done"#,
    },
    Check {
        name: "each-call",
        summary: "`--each-call` finds a retry bug in one of ten calls, over HTTP or PostgreSQL",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, PYTHON, POSTGRES, PSYCOPG]],
        timeout: Duration::from_mins(45),
        // The slow case, `postgres`, is not on the same day as `race` in `findings`.
        command: "tests/simulated/calls/check.py $(tools/pick-daily http postgres)",
    },
    Check {
        name: "lost-writes",
        summary: "A sweep finds a lost write in Redis, RabbitMQ or PostgreSQL",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, REDIS, SENTINEL, RABBITMQ, PIKA, POSTGRES, PSYCOPG]],
        timeout: Duration::from_mins(45),
        command: "tests/simulated/losses.py $(tools/pick-daily sentinel redis-cluster broker postgres-pair)",
    },
    Check {
        name: "power-loss",
        summary: "PostgreSQL and etcd lose acknowledged writes only if they do not sync",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, ETCD, POSTGRES, PSYCOPG]],
        timeout: Duration::from_mins(20),
        command: r#""$SQUALL" sweep --table tests/real/power-loss --base --columns requests"#,
    },
    Check {
        name: "real-programs",
        summary: "The reference systems pass with each emulator replaced by the real program",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, NGINX, HAPROXY, POSTGRES, ETCD], PATRONI, PROMETHEUS],
        timeout: Duration::from_mins(30),
        command: "tests/real/reference-systems.sh",
    },
    Check {
        name: "nginx",
        summary: "The emulator behaves as nginx does",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, ROOT, NGINX, PYTHON]],
        timeout: Duration::from_mins(15),
        command: "xtask/directives/compare.py nginx; services/emulators/nginx/differential/compare.py",
    },
    Check {
        name: "haproxy",
        summary: "The emulator behaves as HAProxy does",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, ROOT, HAPROXY, PYTHON]],
        timeout: Duration::from_mins(15),
        command: "
            xtask/directives/compare.py haproxy
            python3 services/emulators/haproxy/differential/compare.py
            python3 services/emulators/haproxy/differential/http_mode.py",
    },
    Check {
        name: "postgres",
        summary: "The emulator behaves as PostgreSQL does, and services work with both",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, ROOT, POSTGRES]],
        timeout: Duration::from_mins(30),
        command: r#"
            services/emulators/postgres/differential/psql.sh
            pg_virtualenv -t -i --auth=trust sh -c 'SQUALL_PG=127.0.0.1:$PGPORT tools/test-ignored on_real_postgres --test-threads=1'"#,
    },
    Check {
        name: "etcd",
        summary: "The emulator behaves as etcd does",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, CURL, ETCD, Debian("etcdctl", "etcd-client")]],
        timeout: Duration::from_mins(30),
        command: "
            sh services/emulators/etcd/differential/run.sh
            services/emulators/etcd/differential/store.sh",
    },
    Check {
        name: "patroni",
        summary: "The emulator behaves as Patroni does, and Patroni works with the etcd emulator",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, ROOT, POSTGRES, ETCD, CURL], PATRONI],
        timeout: Duration::from_mins(20),
        command: r#"
            cd services/emulators/patroni/differential
            ./rest.sh "$SQUALL_SERVICE patroni" | diff rest.patroni.txt -
            export ETCD="$SQUALL_SERVICE etcd"
            ./rest.sh patroni | diff rest.patroni.txt -
            QUESTIONS=kill.sh ./rest.sh patroni | grep 'pg1 leads'"#,
    },
    Check {
        name: "pages",
        summary: "The HTML reports and SplitDim's page work in Chromium",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, Debian("chromium", "chromium"), NODE, NPM, CURL, PYTHON, REDIS]],
        timeout: Duration::from_mins(10),
        command: "sim/report/tests/page/run.sh; services/apps/splitdim/tests/page/run.sh",
    },
    Check {
        name: "container",
        summary: "A process observes the same container as on Docker, except for listed differences",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, ROOT, PYTHON], DOCKER],
        timeout: Duration::from_mins(15),
        command: "
            unset SQUALL_ENGINES SQUALL_PULL
            docker image inspect debian:bookworm-slim >/dev/null || docker pull debian:bookworm-slim
            tests/real/container/compare.py",
    },
    Check {
        name: "docker",
        summary: "Every fault can be injected on Docker, and the main reference scenario passes there",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, ROOT], DOCKER],
        timeout: Duration::from_mins(45),
        command: r#"
            unset SQUALL_ENGINES SQUALL_PULL
            "$SQUALL" run tests/real/docker.yaml --on docker
            "$SQUALL" run scenarios/postgres-compose/kill-follower.yaml --on docker
            for image in nginx:1.27 postgres:16; do
                docker image inspect "$image" >/dev/null 2>&1 || tests/real/images/make-images "$image"
            done
            SQUALL_ON=docker cargo test --locked --workspace --test ledger first::"#,
    },
    Check {
        name: "step-fixtures",
        summary: "Tests that kill their database have the same verdicts in the simulation and on Docker",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, ROOT, PYTHON], DOCKER],
        timeout: Duration::from_mins(20),
        command: "
            unset SQUALL_ENGINES SQUALL_PULL
            tests/real/step-fixtures.py",
    },
    Check {
        name: "cpython",
        summary: "CPython's tests of sockets, threads, processes and files pass in a guest as on Docker",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, PYTHON, Debian("/etc/services", "netbase"), CPYTHON_TESTS], DOCKER],
        timeout: Duration::from_mins(30),
        command: "/usr/bin/python3 -B tests/real/conformance/run.py cpython",
    },
    Check {
        name: "libuv",
        summary: "libuv's tests pass in a guest as on Docker",
        tier: Tier::Nightly,
        needs: &[
            &[SQUALL, PYTHON, CC, Debian("cmake", "cmake"), Debian("dpkg-source", "dpkg-dev")],
            DOCKER,
        ],
        timeout: Duration::from_mins(30),
        command: "/usr/bin/python3 -B tests/real/conformance/run.py libuv",
    },
    Check {
        name: "ltp",
        summary: "Syscall tests of the Linux Test Project pass in a guest as on Docker",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, PYTHON, LTP], DOCKER],
        timeout: Duration::from_mins(30),
        command: "/usr/bin/python3 -B tests/real/conformance/run.py ltp",
    },
    Check {
        name: "packages",
        summary: "The crates, the release archive, the wheel, the npm packages and the GitHub action work",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, CURL, MICROMAMBA, VENV, YAML], RELEASE_PROGRAMS],
        timeout: Duration::from_mins(15),
        // Debian's Node.js is too old for the npm package, and guests in other checks must not get this one.
        command: r#"
            micromamba create --yes --quiet --prefix "$PWD/target/checks/node" --override-channels --channel conda-forge nodejs=26
            cargo package --locked --allow-dirty --workspace --no-verify \
                --exclude '*-example' --exclude ledger --exclude election --exclude squall-tests --exclude squall-calibrate \
                --exclude workspace-hack --exclude xtask
            xtask/release.sh
            PATH=$PWD/target/checks/node/bin:$PATH /usr/bin/python3 tests/real/packages.py
            /usr/bin/python3 tests/real/action.py"#,
    },
    Check {
        name: "wheel-tutorial",
        summary: "In a container without Rust, the wheel and one command reproduce the pytest tutorial",
        tier: Tier::Nightly,
        needs: &[&[SQUALL, Python("pip", "python3-pip")], RELEASE_PROGRAMS, DOCKER],
        timeout: Duration::from_mins(20),
        command: "xtask/release.sh; tests/real/wheel-tutorial.sh",
    },
    Check {
        name: "long-sweeps",
        summary: "More seeds of the nightly checks",
        tier: Tier::Release,
        needs: &[&[SQUALL], PROMETHEUS, OUTAGE_PROGRAMS],
        timeout: Duration::from_hours(2),
        command: r#"
            xtask/sweep.py --minutes 15 --first-seed "$(date +%s)"
            sim/guest/tests/seeds/twice.sh 50..200
            "$SQUALL" sweep --table tests/fixtures/injected-bugs --seeds 20..60 --columns requests
            "$SQUALL" sweep --table examples/outages --run-timeout 20m --base --seeds 3 --columns requests"#,
    },
    Check {
        name: "same-trace",
        summary: "A sample of the scenarios has the same trace in debug and release builds",
        tier: Tier::Release,
        needs: &[&[SQUALL], PROMETHEUS],
        timeout: Duration::from_hours(1),
        command: "tests/simulated/same-trace.sh",
    },
    Check {
        name: "servers",
        summary: "Twenty servers with default options have the same results as on Docker after a kill",
        tier: Tier::Release,
        needs: &[&[SQUALL, ROOT, PYTHON, MICROMAMBA], DOCKER],
        timeout: Duration::from_hours(1),
        command: "/usr/bin/python3 -B tests/real/servers/run.py",
    },
    Check {
        name: "tested-programs",
        summary: "The book's tested programs recover from a kill and a partition, deterministically",
        tier: Tier::Release,
        needs: &[&[SQUALL], OUTAGE_PROGRAMS, TESTED_PROGRAMS],
        timeout: Duration::from_hours(2),
        command: "tests/real/guests.sh",
    },
    Check {
        name: "frameworks",
        summary: "Services in five web frameworks survive a database kill, deterministically",
        tier: Tier::Release,
        needs: &[&[SQUALL], FRAMEWORKS],
        timeout: Duration::from_mins(30),
        command: "tests/real/frameworks.sh",
    },
    Check {
        name: "published-bugs",
        summary: "The shrunk scenarios of published bugs fail, and pass with the fixes",
        tier: Tier::Release,
        needs: &[&[SQUALL, YAML], DOCKER],
        timeout: Duration::from_hours(2),
        // `BUG_IMAGES` is a store with the substitutes of examples/databases/bugs/images.py.
        // `jetstream` uses the image, because Debian 12's nats-server has no `sync_interval`.
        command: r#"
            if [ -n "${BUG_IMAGES:-}" ]; then export SQUALL_IMAGES=$BUG_IMAGES; else unset SQUALL_ENGINES SQUALL_PULL; fi
            /usr/bin/python3 examples/databases/bugs/run.py replay
            "$SQUALL" sweep --table examples/databases/jetstream --use nats=image --base --columns requests"#,
    },
    Check {
        name: "mutations",
        summary: "The bugs of the mutation benchmark are observable, and its correct stores pass",
        tier: Tier::Release,
        needs: &[&[SQUALL, CC, YAML]],
        timeout: Duration::from_hours(1),
        command: "
            cd tests/simulated/mutations
            /usr/bin/python3 run.py prove
            /usr/bin/python3 run.py prove --held-out
            /usr/bin/python3 run.py correct",
    },
    Check {
        name: "porcupine",
        summary: "The linearizability checker agrees with Porcupine on its test data",
        tier: Tier::Release,
        needs: &[&[Debian("git", "git")]],
        timeout: Duration::from_mins(30),
        command: r#"
            export PORCUPINE_DIR=${PORCUPINE_DIR:-$PWD/target/porcupine}
            [ -d "$PORCUPINE_DIR" ] || git clone --depth 1 https://github.com/anishathalye/porcupine "$PORCUPINE_DIR"
            tools/test-ignored porcupine::"#,
    },
    Check {
        name: "outside-workspace",
        summary: "The book's Rust tutorial, the fuzz targets and all documentation examples build",
        tier: Tier::Release,
        needs: &[&[Debian("git", "git"), Debian("c++", "g++"), POSTGRES, PYTHON]],
        timeout: Duration::from_hours(2),
        command: "
            tests/real/outside-crate.py
            cargo check --manifest-path fuzz/Cargo.toml
            cargo test --locked --workspace --doc",
    },
    Check {
        name: "real-sockets",
        summary: "Services and emulators serve real clients, and the store survives SIGKILL",
        tier: Tier::Release,
        needs: &[&[SQUALL, POSTGRES, NGINX, HAPROXY, CURL, Debian("wrk", "wrk")]],
        timeout: Duration::from_mins(45),
        command: "
            tests/real/run.sh
            cargo build --locked --release --features all --example transfers
            scenarios/splitdim/real/kill-store.sh",
    },
    Check {
        name: "docker-systems",
        summary: "The other reference systems pass on Docker, and a redeploy matches the simulation",
        tier: Tier::Release,
        needs: &[&[SQUALL, ROOT, KUBECTL, PYTHON, CURL], DOCKER, JETTY],
        timeout: Duration::from_hours(2),
        command: r#"
            unset SQUALL_ENGINES SQUALL_PULL
            for name in postgres-k8s/one-of-each-killed splitdim/store-killed-1s ha-counter/counter-killed \
                weather-patroni/kill-leader; do
                "$SQUALL" run "scenarios/$name.yaml" --on docker
            done
            scenarios/postgres-k8s/images/check.sh
            xtask/startup/fit.py redeploy"#,
    },
    Check {
        name: "apiserver",
        summary: "The saved responses of the Kubernetes API server are current",
        tier: Tier::Release,
        needs: &[&[
            ETCD,
            OPENSSL,
            PYTHON,
            KUBECTL,
            Conda("kube-apiserver", "kubernetes-server=1.34"),
        ]],
        timeout: Duration::from_mins(15),
        command: "tests/real/apiserver.sh; git diff --exit-code sim/orchestrators/kubernetes/tests",
    },
    Check {
        name: "cluster-sweep",
        summary: "A sweep on a local cluster matches a local sweep, also after losing a pod or node",
        tier: Tier::Release,
        needs: &[&[SQUALL, BUSYBOX, PYTHON], CLUSTER],
        timeout: Duration::from_hours(1),
        command: "tests/real/cluster-sweep.py",
    },
    Check {
        name: "kubernetes",
        summary: "Every fault can be injected on a local cluster, and the reference systems pass there",
        tier: Tier::Release,
        needs: &[&[SQUALL], CLUSTER, DOCKER],
        timeout: Duration::from_hours(1),
        command: "unset SQUALL_ENGINES SQUALL_PULL; tests/real/cluster-systems.sh",
    },
    Check {
        name: "cluster-rules",
        summary: "Pods, budgets, rollouts and Helm hooks behave as on a local cluster",
        tier: Tier::Release,
        needs: &[&[SQUALL, HELM, PYTHON, YAML], CLUSTER, DOCKER],
        timeout: Duration::from_hours(1),
        command: "
            unset SQUALL_ENGINES SQUALL_PULL
            docker image inspect python:3.11-slim >/dev/null || docker pull python:3.11-slim ||
                tests/real/images/make-images python:3.11-slim
            docker image inspect debian:bookworm-slim >/dev/null || docker pull debian:bookworm-slim
            export KUBECONFIG=/var/lib/squall-cluster/kubeconfig
            [ -e $KUBECONFIG ] || { trap 'xtask/cluster.sh down' EXIT; xtask/cluster.sh up; }
            tests/real/container/compare.py --cluster
            tests/real/cluster-rules/run.py",
    },
    Check {
        name: "deployments",
        summary: "`apply` replaces the same containers, in the same order, as on Docker and on a local cluster",
        tier: Tier::Release,
        needs: &[&[SQUALL, PYTHON], CLUSTER, DOCKER],
        timeout: Duration::from_hours(1),
        command: "
            unset SQUALL_ENGINES SQUALL_PULL
            docker image inspect debian:bookworm-slim >/dev/null || docker pull debian:bookworm-slim
            tests/real/deployments.py docker
            export KUBECONFIG=/var/lib/squall-cluster/kubeconfig
            [ -e $KUBECONFIG ] || { trap 'xtask/cluster.sh down' EXIT; xtask/cluster.sh up; }
            tests/real/deployments.py kubernetes",
    },
    Check {
        name: "arm64",
        summary: "Trace hashes, guests and tests on arm64, under QEMU",
        tier: Tier::Release,
        needs: &[&[
            SQUALL,
            PYTHON,
            Condition {
                what: "the Rust target aarch64-unknown-linux-gnu",
                probe: r#"test -d "$(rustc --print target-libdir --target aarch64-unknown-linux-gnu)""#,
            },
            Debian("aarch64-linux-gnu-gcc", "gcc-aarch64-linux-gnu"),
            Debian("/usr/aarch64-linux-gnu/include/stdio.h", "libc6-dev-arm64-cross"),
            Debian("fakeroot", "fakeroot"),
            Debian("mke2fs", "e2fsprogs"),
            Debian("qemu-aarch64", "qemu-user"),
            Debian("qemu-system-aarch64", "qemu-system-arm"),
            Debian("xz", "xz-utils"),
        ]],
        timeout: Duration::from_hours(12),
        command: "xtask/arm64/main.sh",
    },
];

const ROOT: Need = Condition { what: "root", probe: r#"[ "$(id -u)" = 0 ]"# };
const MICROMAMBA: Need = Condition { what: "micromamba", probe: "command -v micromamba" };
const LTP: Need = Condition {
    what: "the Linux Test Project in $LTPROOT or /opt/ltp",
    probe: r#"test -d "${LTPROOT:-/opt/ltp}/testcases/bin""#,
};

const BUSYBOX: Need = Debian("/bin/busybox", "busybox-static");
const CC: Need = Debian("cc", "gcc");
const COMPOSE: Need = Conda("docker-compose", "docker-compose>=5.3");
const CPYTHON_TESTS: Need =
    Debian("/usr/lib/python3.11/test/test_os.py", "libpython3.11-testsuite");
const CURL: Need = Debian("curl", "curl");
const ETCD: Need = Debian("etcd", "etcd-server");
const FLASK: Need = Python("flask", "python3-flask");
const GO: Need = Debian("go", "golang-go");
const GRPCIO: Need = Python("grpc", "python3-grpcio");
const HAPROXY: Need = Debian("haproxy", "haproxy");
const IP: Need = Debian("ip", "iproute2");
const JDK: Need = Debian("javac", "default-jdk-headless");
const HELM: Need = Conda("helm", "kubernetes-helm");
const KUBECTL: Need = Conda("kubectl", "kubernetes-client=1.34");
const MONGODB: Need = Conda("mongod", "mongodb");
const NFT: Need = Debian("nft", "nftables");
const NGINX: Need = Debian("nginx", "nginx-light");
const NODE: Need = Debian("node", "nodejs");
const NPM: Need = Debian("npm", "npm");
const OPENSSL: Need = Debian("openssl", "openssl");
const PHP_FPM: Need = Debian("php-fpm8.2", "php-fpm");
const PIKA: Need = Python("pika", "python3-pika");
const POSTGRES: Need = Debian("/usr/lib/postgresql/15/bin/postgres", "postgresql-15");
const PSYCOPG: Need = Python("psycopg2", "python3-psycopg2");
const PUMA: Need = Debian("puma", "puma");
const PYTHON: Need = Debian("/usr/bin/python3", "python3");
const RABBITMQ: Need = Debian("rabbitmq-server", "rabbitmq-server");
const REDIS: Need = Debian("redis-server", "redis-server");
const SENTINEL: Need = Debian("redis-sentinel", "redis-sentinel");
const VENV: Need = Debian("/usr/share/doc/python3-venv", "python3-venv");
const YAML: Need = Python("yaml", "python3-yaml");

const PATRONI: &[Need] = &[Debian("patroni", "patroni"), Python("etcd", "python3-etcd")];

const PROMETHEUS: &[Need] = &[
    Debian("prometheus", "prometheus"),
    Debian("prometheus-alertmanager", "prometheus-alertmanager"),
    Debian("prometheus-postgres-exporter", "prometheus-postgres-exporter"),
];

const RELEASE_PROGRAMS: &[Need] =
    &[PYTHON, Debian("dpkg-deb", "dpkg"), Debian("readelf", "binutils")];

const DEBUGGERS: &[Need] =
    &[Debian("dlv", "delve"), Debian("gdb", "gdb"), Debian("tshark", "tshark"), VENV];

const DOCKER: &[Need] = &[
    Debian("dockerd", "docker.io"),
    COMPOSE,
    Debian("debugfs", "e2fsprogs"),
    NFT,
    Debian("tc", "iproute2"),
    Condition { what: "a running Docker daemon", probe: "docker info" },
];

/// What `xtask/cluster.sh` needs.
const CLUSTER: &[Need] = &[
    ROOT,
    IP,
    KUBECTL,
    NFT,
    OPENSSL,
    Debian("containerd", "containerd"),
    Debian("runc", "runc"),
    Condition { what: "the kernel module br_netfilter", probe: "test -d /proc/sys/net/bridge" },
    MICROMAMBA,
];

/// The compiler and libraries of `xtask/startup/programs/Jetty.java`.
const JETTY: &[Need] = &[
    JDK,
    Debian("/usr/share/java/h2.jar", "libh2-java"),
    Debian("/usr/share/java/jetty9-server.jar", "libjetty9-java"),
    Debian("/usr/share/java/spring3-context.jar", "libspring-context-java"),
];

/// The programs of `examples/backend/guests`.
const SHOP_PROGRAMS: &[Need] = &[NGINX, NODE, POSTGRES, PSYCOPG, REDIS];

/// The packages in `tools/test-harness/src/needs.rs`, except those that only ignored tests need.
const TEST_PROGRAMS: &[Need] = &[
    BUSYBOX,
    CC,
    CURL,
    ETCD,
    FLASK,
    GRPCIO,
    IP,
    NGINX,
    NODE,
    OPENSSL,
    POSTGRES,
    PYTHON,
    REDIS,
    Debian("/usr/include/stdio.h", "libc6-dev"),
    Debian("/usr/lib/nginx/modules/ngx_stream_module.so", "libnginx-mod-stream"),
    Debian("docker-registry", "docker-registry"),
    Debian("fuser", "psmisc"),
    // `perl-base` has the interpreter, but not the `threads` module.
    Debian("prove", "perl"),
    Python("pytest", "python3-pytest"),
];

const SLOW_TEST_PROGRAMS: &[Need] = &[
    COMPOSE,
    GO,
    HAPROXY,
    JDK,
    PHP_FPM,
    PSYCOPG,
    Debian("/usr/share/nodejs/express", "node-express"),
    Debian("objdump", "binutils"),
    Python("fastapi", "python3-fastapi"),
    Python("kubernetes", "python3-kubernetes"),
    Python("uvicorn", "python3-uvicorn"),
    HELM,
    Conda("k6", "k6"),
    Conda("kustomize", "kustomize"),
    Conda("traefik", "traefik"),
];

const OUTAGE_PROGRAMS: &[Need] = &[
    CURL,
    ETCD,
    FLASK,
    PIKA,
    POSTGRES,
    PSYCOPG,
    RABBITMQ,
    REDIS,
    SENTINEL,
    Debian("celery", "celery"),
    Debian("gunicorn", "gunicorn"),
    Debian("mariadbd", "mariadb-server"),
    Debian("memcached", "memcached"),
    Debian("pgbouncer", "pgbouncer"),
    Python("aiohttp", "python3-aiohttp"),
    Python("apscheduler", "python3-apscheduler"),
    Python("asyncpg", "python3-asyncpg"),
    Python("jwt", "python3-jwt"),
    Python("pymysql", "python3-pymysql"),
    Python("redis", "python3-redis"),
    Python("sqlalchemy", "python3-sqlalchemy"),
];

/// The programs of `tests/real/guests/programs` that no outage uses.
const TESTED_PROGRAMS: &[Need] = &[
    PHP_FPM,
    PUMA,
    Debian("/usr/lib/galera", "galera-4"),
    Debian("/usr/share/doc/ruby-sinatra", "ruby-sinatra"),
    Debian("/usr/share/tomcat10", "tomcat10"),
    Debian("/usr/share/zookeeper", "zookeeper"),
    Debian("dig", "dnsutils"),
    Debian("dnsmasq", "dnsmasq"),
    Debian("etcdctl", "etcd-client"),
    Debian("influxd", "influxdb"),
    Debian("ldapsearch", "ldap-utils"),
    Debian("lighttpd", "lighttpd"),
    Debian("mosquitto", "mosquitto"),
    Debian("mosquitto_pub", "mosquitto-clients"),
    Debian("named", "bind9"),
    Debian("nats-server", "nats-server"),
    Debian("rsync", "rsync"),
    Debian("slapd", "slapd"),
    Debian("unbound", "unbound"),
    Debian("varnishd", "varnish"),
    Python("django", "python3-django"),
    Python("kazoo", "python3-kazoo"),
];

/// The programs and libraries of `tests/real/frameworks`.
const FRAMEWORKS: &[Need] = &[
    JDK,
    NGINX,
    PHP_FPM,
    POSTGRES,
    PUMA,
    Debian("/usr/share/doc/erlang-mochiweb", "erlang-mochiweb"),
    Debian("/usr/share/doc/erlang-p1-pgsql", "erlang-p1-pgsql"),
    Debian("/usr/share/doc/erlang-poolboy", "erlang-poolboy"),
    Debian("/usr/share/doc/php-pgsql", "php-pgsql"),
    Debian("/usr/share/doc/ruby-activerecord", "ruby-activerecord"),
    Debian("/usr/share/doc/ruby-pg", "ruby-pg"),
    Debian("/usr/share/doc/ruby-railties", "ruby-railties"),
    Debian("/usr/share/java/HikariCP.jar", "libhikaricp-java"),
    Debian("/usr/share/java/postgresql.jar", "libpostgresql-jdbc-java"),
    Debian("elixir", "elixir"),
    Conda("lib/dotnet/sdk", "dotnet-sdk=10"),
    Conda("lib/dotnet/shared/Microsoft.AspNetCore.App", "dotnet-aspnetcore=10"),
];
