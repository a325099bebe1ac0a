//! The needs that tests can declare.
//!
//! `cc` and the programs of `debian:bookworm-slim` need no declaration. Add each new package to
//! `TEST_PROGRAMS` or `SLOW_TEST_PROGRAMS` in `xtask/src/check/table.rs`.

use crate::Need;
use crate::probe::{self, exists, in_path, in_system_path, python_has, succeeds};

/// The current user can run guests.
pub const GUESTS: Need = Need::permission("permission to run guests", probe::allows_guests);
/// An unprivileged user can run guests.
pub const ROOTLESS_GUESTS: Need =
    Need::permission("permission to run rootless guests", probe::allows_rootless_guests);
/// The current user can create the sandbox for Helm and Kustomize.
pub const USER_NAMESPACES: Need = Need::permission("user namespaces", || {
    succeeds("unshare --user --map-root-user --ipc --mount --net true")
});

pub const RDRAND: Need =
    Need::machine("a CPU that has RDRAND", || succeeds("grep -qw rdrand /proc/cpuinfo"));
pub const ROOT: Need = Need::machine("root privileges", probe::is_root);
/// The machine that runs cross-compiled tests may have no Rust toolchain.
pub const RUSTC: Need = Need::machine("rustc", || in_path("rustc"));

pub const ALERTMANAGER: Need =
    Need::debian("prometheus-alertmanager", || in_system_path("prometheus-alertmanager"));
pub const BUSYBOX: Need =
    Need::debian("busybox-static", || succeeds("test -x /bin/busybox && ! ldd /bin/busybox"));
pub const CURL: Need = Need::debian("curl", || in_system_path("curl"));
pub const ETCD: Need = Need::debian("etcd-server", || in_system_path("etcd"));
pub const EXPRESS: Need = Need::debian("node-express", || exists("/usr/share/nodejs/express"));
pub const FASTAPI: Need = Need::debian("python3-fastapi", || python_has("fastapi"));
pub const FLASK: Need = Need::debian("python3-flask", || python_has("flask"));
pub const FUSER: Need = Need::debian("psmisc", || in_system_path("fuser"));
pub const GO: Need = Need::debian("golang-go", || in_path("go"));
pub const GRPCIO: Need = Need::debian("python3-grpcio", || python_has("grpc"));
pub const HAPROXY: Need = Need::debian("haproxy", || in_system_path("haproxy"));
pub const IPROUTE: Need = Need::debian("iproute2", || succeeds("command -v ip && command -v ss"));
pub const JDK: Need = Need::debian("default-jdk-headless", || in_system_path("javac"));
pub const NGINX: Need = Need::debian("nginx-light", || in_system_path("nginx"));
pub const NGINX_STREAM: Need =
    Need::debian("libnginx-mod-stream", || exists("/usr/lib/nginx/modules/ngx_stream_module.so"));
pub const NODE: Need = Need::debian("nodejs", || in_system_path("node"));
pub const OPENSSL: Need = Need::debian("openssl", || in_system_path("openssl"));
pub const PATRONI: Need = Need::debian("patroni", || in_system_path("patroni"));
pub const PERL_THREADS: Need = Need::debian("perl", || succeeds("perl -Mthreads -e 1"));
pub const PHP_FPM: Need = Need::debian("php-fpm", || succeeds("ls /usr/sbin/php-fpm*"));
pub const POSTGRES: Need =
    Need::debian("postgresql-15", || exists("/usr/lib/postgresql/15/bin/initdb"));
pub const POSTGRES_EXPORTER: Need =
    Need::debian("prometheus-postgres-exporter", || in_system_path("prometheus-postgres-exporter"));
pub const PROMETHEUS: Need = Need::debian("prometheus", || in_system_path("prometheus"));
pub const PSYCOPG: Need = Need::debian("python3-psycopg2", || python_has("psycopg2"));
pub const PYTEST: Need = Need::debian("python3-pytest", || python_has("pytest"));
pub const PYTHON: Need =
    Need::debian("python3", || succeeds("/usr/bin/python3 -c 'import ctypes, sqlite3, venv'"));
pub const PYTHON_ETCD: Need = Need::debian("python3-etcd", || python_has("etcd"));
pub const PYTHON_KUBERNETES: Need = Need::debian("python3-kubernetes", || python_has("kubernetes"));
pub const REDIS: Need = Need::debian("redis-server", || in_system_path("redis-server"));
pub const REGISTRY: Need = Need::debian("docker-registry", || exists("/usr/bin/docker-registry"));
pub const UVICORN: Need = Need::debian("python3-uvicorn", || python_has("uvicorn"));

pub const HELM: Need = Need::conda("kubernetes-helm", || in_path("helm"));
pub const K6: Need = Need::conda("k6", || in_path("k6"));
pub const KUSTOMIZE: Need = Need::conda("kustomize", || in_path("kustomize"));
pub const TRAEFIK: Need = Need::conda("traefik", || in_path("traefik"));
