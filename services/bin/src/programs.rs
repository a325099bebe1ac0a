//! The registry of built-in programs.

use std::collections::BTreeMap;

use squall_host::launch::{LoadFn, ProgramLoader};

/// Expands to a program's load function, or to one that returns an error if its feature is
/// disabled.
macro_rules! built {
    ($feature:literal, $load:path) => {{
        #[cfg(feature = $feature)]
        let load: LoadFn = $load;
        #[cfg(not(feature = $feature))]
        let load: LoadFn =
            |_| Err(squall_host::Diagnostic::new(crate::missing_feature_message($feature)).into());
        load
    }};
}

/// A built-in service that can be started by name.
#[derive(Clone, Copy, Debug)]
pub struct BuiltinProgram {
    /// The program's name on the command line and in a scenario's `use`.
    pub name: &'static str,
    pub description: &'static str,
    pub usage: &'static str,
    /// Loads the program from its arguments, environment and files.
    pub load: LoadFn,
}

impl From<BuiltinProgram> for ProgramLoader {
    fn from(program: BuiltinProgram) -> Self {
        program.load.into()
    }
}

pub fn programs() -> BTreeMap<&'static str, BuiltinProgram> {
    let all = [
        BuiltinProgram {
            name: "stub",
            description: "Generic web service that replaces yours and responds to any request",
            usage: "squall-service stub\n\n\
                    Reads its port, PostgreSQL database and dependencies from the environment: PORT or\n\
                    SERVER_PORT, DATABASE_URL or DB_HOST, http://NAME:PORT, and similar.\n\
                    In a scenario, `use: {IMAGE: {stub: {port: 8080, pool: gorm}}}` overrides them.\n\n\
                    Every request gets a JSON response. GET counts the writes; all methods except\n\
                    GET, HEAD and OPTIONS write.",
            load: built!("stub", squall_stub::load),
        },
        BuiltinProgram {
            name: "counter",
            description: "A counter over HTTP, kept in etcd, in four modes",
            usage: "squall-service counter [-server-addr HOST:PORT] [-mode MODE]\n\n\
                    ETCD_ENDPOINTS             comma-separated etcd members (http://localhost:2379)\n\
                    INCREMENT_MODE             as -mode: coalesced (default), cas, lock, lock-early-release;\n\
                    \x20                          the last one is the original's and loses increments\n\
                    FETCH                      /fetch reads linearizable (default) or serializable\n\
                    LISTEN                     as -server-addr: listen address (:8080)\n\
                    MY_POD_NAME, MY_POD_NAMESPACE, MY_NODE_NAME  identity in responses (unknown)\n\
                    REQUEST_TIMEOUT_MS         request deadline (5000)\n\
                    ETCD_TIMEOUT_MS            for a call to etcd, over all members (2000)\n\
                    LOCK_TTL_S                 time until a dead holder's lock expires, in mode lock (5)\n\
                    LOG_STEPS                  on: mode lock-early-release logs each read and write (off)\n\
                    IN_FLIGHT_MAX              requests in progress; more get 503 at once (1024)\n\
                    SHUTDOWN_DELAY_MS          time to keep serving after SIGTERM (0)\n\
                    SHUTDOWN_GRACE_MS          further time to drain in-flight requests (30000)\n\
                    CONNECTIONS_MAX            maximum concurrent connections (4096)\n\n\
                    /increment returns 200: applied; 422, 503: not applied; 504, 500: indeterminate.",
            load: built!("counter", squall_counter::load),
        },
        BuiltinProgram {
            name: "nginx",
            description: "HTTP reverse proxy that reads nginx.conf",
            usage: "squall-service nginx [-c FILE] [-p PREFIX] [-g DIRECTIVES] [-t]\n\n\
                    FILE is nginx.conf, by default /etc/nginx/nginx.conf. -t only checks it.",
            load: built!("nginx", squall_nginx::load),
        },
        BuiltinProgram {
            name: "etcd",
            description: "etcd emulator: the etcd API over a real Raft implementation",
            usage: "squall-service etcd",
            load: built!("etcd", squall_etcd::load),
        },
        BuiltinProgram {
            name: "kvstore",
            description: "Versioned key-value store over HTTP, with a synced log",
            usage: "squall-service kvstore\n\
                    squall-service kvstore log dump DIR|FILE\n\
                    squall-service kvstore log verify DIR\n\
                    squall-service kvstore log replay FROM INTO [--until SEQ]\n\n\
                    LISTEN                     listen address (0.0.0.0:8081)\n\
                    KVSTORE_DATA               directory of log and snapshots (/var/lib/kvstore)\n\
                    KVSTORE_EQUAL_VALUE        the same value at a stale version: refuse (428, default)\n\
                                               or accept, like the original, which loses money\n\
                    KVSTORE_COMPACT_BYTES      a longer log is replaced by a snapshot (4194304)\n\
                    KVSTORE_KEYS_MAX           idempotency keys that are remembered (262144)\n\
                    KVSTORE_BODY_BYTES_MAX     of a request (1048576)\n\
                    KVSTORE_KEY_BYTES_MAX      of a key (1024)\n\
                    KVSTORE_PUTS_MAX           of a transaction (4096)\n\
                    KVSTORE_BATCH_BYTES_MAX    pending log bytes before writes get 503 (8388608)\n\
                    KVSTORE_REQUEST_TIMEOUT_MS for a request (10000)\n\
                    CONNECTIONS_MAX            maximum concurrent connections (4096)\n\n\
                    The log is synced before each response. `log verify` detects corruption, `log dump` prints\n\
                    the entries, `log replay` writes the store as it was after sequence SEQ to INTO.",
            load: built!("kvstore", squall_kvstore::load),
        },
        BuiltinProgram {
            name: "patroni",
            description: "Patroni emulator: manages PostgreSQL failover, reads patroni.yml",
            usage: "squall-service patroni FILE\n\n\
                    FILE is patroni.yml. PATRONI_* variables override it, as with Patroni (PATRONI_NAME,\n\
                    PATRONI_SCOPE, PATRONI_RESTAPI_LISTEN, PATRONI_ETCD3_HOSTS, …);\n\
                    PATRONI_CONFIGURATION is the whole file.\n\n\
                    It drives PostgreSQL 15 by initdb, pg_ctl, pg_basebackup, pg_rewind and\n\
                    pg_controldata, elects a leader through etcd, and serves Patroni's REST API\n\
                    (8008). Debian's patronictl works with it.",
            load: built!("patroni", squall_patroni::load),
        },
        BuiltinProgram {
            name: "haproxy",
            description: "TCP load balancer that reads haproxy.cfg",
            usage: "squall-service haproxy [-f FILE]... [-c]\n\n\
                    FILE is haproxy.cfg, by default /usr/local/etc/haproxy/haproxy.cfg. -c only checks it.",
            load: built!("haproxy", squall_haproxy::load),
        },
        BuiltinProgram {
            name: "postgres",
            description: "PostgreSQL emulator: the wire protocol over an in-memory SQL engine",
            usage: "squall-service postgres [-c NAME=VALUE]...\n\n\
                    POSTGRES_PASSWORD          password of the superuser; required unless the method is trust\n\
                    POSTGRES_USER, POSTGRES_DB the superuser and the first database (postgres)\n\
                    POSTGRES_HOST_AUTH_METHOD  scram-sha-256 (default) or trust\n\
                    /docker-entrypoint-initdb.d/*.sql is run at the start.",
            load: built!("postgres", squall_postgres::load),
        },
        BuiltinProgram {
            name: "postgres-workload",
            description: "Writes to every member of a PostgreSQL cluster and logs the outcomes",
            usage: "squall-service postgres-workload\n\n\
                    MEMBERS                    pg0=pg0:5432,pg1=pg1:5432, with the names used in the log\n\
                    DB_USER, DB_PASSWORD, DB_NAME  credentials and database (postgres, empty, postgres)\n\
                    RATE                       writes a second, tried at every member (10)\n\
                    LISTEN                     listen address (0.0.0.0:8090)\n\
                    DURATION_S                 seconds until it stops\n\
                    CONNECT_TIMEOUT_MS         for name, handshake and login (2000)\n\
                    WRITE_TIMEOUT_MS           for one write (5000)\n\
                    STOP_TIMEOUT_MS            for reading everything back (60000)\n\n\
                    POST /stop: reads back the stored rows and logs them. /healthz, /metrics.",
            load: built!("postgres-workload", squall_postgres_workload::load),
        },
        BuiltinProgram {
            name: "shell",
            description: "Runs a shell command as a container's main process",
            usage: "squall-service shell COMMAND [ARGS]...\n\n\
                    For init containers and images such as busybox: sleep 3600, or\n\
                    sh -c 'until nslookup db; do echo waiting; sleep 2; done'.",
            load: |launch| crate::INSTALLED.load(launch),
        },
        BuiltinProgram {
            name: "splitdim",
            description: "Expense-sharing service: transfers over the key-value store, in four modes",
            usage: "squall-service splitdim [-mode MODE] [-addr HOST:PORT]\n\n\
                    KVSTORE_MODE               as -mode: local (default), kvstore, resilientkvstore,\n\
                    \x20                          transactionalkvstore\n\
                    KVSTORE_ADDR               as -addr: the store (localhost:8081)\n\
                    LISTEN                     listen address (0.0.0.0:8080)\n\
                    REQUEST_TIMEOUT_MS         request deadline, except for transfers in mode kvstore (10000)\n\
                    STORE_TIMEOUT_MS           for one request to the store (2000)\n\
                    IN_FLIGHT_MAX              requests in progress; more get 503 at once (1024)\n\
                    SHUTDOWN_DELAY_MS          time to keep serving after SIGTERM (0)\n\
                    SHUTDOWN_GRACE_MS          further time to drain in-flight requests (600000)\n\
                    CONNECTIONS_MAX            maximum concurrent connections (4096)\n\n\
                    To match the original: UNKNOWN_MODE=local, DOWNSTREAM_STATUS=400, UNKNOWN_PATHS=page,\n\
                    OVERFLOW=wrap, EMPTY_NAMES=accept.",
            load: built!("splitdim", squall_splitdim::load),
        },
        BuiltinProgram {
            name: "telegram",
            description: "Telegram's Bot API, which prints the messages that it is sent",
            usage: "squall-service telegram\n\n\
                    LISTEN                     listen address (0.0.0.0:8081)\n\n\
                    It takes /botTOKEN/sendMessage with any token, and prints one line for each message:\n\
                    telegram: chat=ID text=\"...\" (as JSON).",
            load: built!("telegram", squall_telegram::load),
        },
        BuiltinProgram {
            name: "users-api",
            description: "HTTP API over PostgreSQL: /data, /users, /health and /ready",
            usage: "squall-service users-api\n\n\
                    DB_HOST, DB_PORT           where the database is (localhost, 5432)\n\
                    DB_WRITE_HOST, DB_WRITE_PORT  where writes go (as DB_HOST, DB_PORT)\n\
                    DB_USER, DB_NAME           user and database (postgres each)\n\
                    DB_PASSWORD or DB_PASS     the password (postgres)\n\
                    BACKEND_ID or HOSTNAME     instance name in responses (unknown-backend)\n\
                    LISTEN                     listen address (0.0.0.0:5000)\n\
                    HEALTH_FORMAT              text (default) or json\n\
                    DB_ERROR_STATUS            the status when the database fails (503)\n\
                    DB_CONNECT_TIMEOUT_MS, DB_QUERY_TIMEOUT_MS  (60000)\n\
                    READY_TIMEOUT_MS           for the database check of /ready (1000)\n\
                    SHUTDOWN_DELAY_MS          time to keep serving after SIGTERM (0)\n\
                    CONNECTIONS_MAX            maximum concurrent connections (4096)",
            load: built!("users-api", squall_users_api::load),
        },
        BuiltinProgram {
            name: "weather-api",
            description: "Cities and forecasts over a leader and its replicas",
            usage: "squall-service weather-api\n\n\
                    ConnectionStrings__PgConnection  where writes go: Host=haproxy;Port=5000;\n\
                    \x20                          Database=weather;Username=app;Password=...; also Timeout,\n\
                    \x20                          Command Timeout (seconds), Maximum Pool Size, Application Name\n\
                    ConnectionStrings__PgReadConnection  where reads go; they fall back to the first (as the first)\n\
                    ASPNETCORE_URLS            listen address (http://+:8080)\n\
                    DOTNET_ENVIRONMENT         Development: responses include database errors (Production)\n\
                    POOL_MAX                   connections, for reads and for writes each (20)\n\
                    QUEUE_MAX                  requests that have or wait for one, each; more get 503 (256)\n\
                    ACQUIRE_TIMEOUT_MS         for a free connection (1000)\n\
                    CONNECT_TIMEOUT_MS         for name, connection and login (1000)\n\
                    STATEMENT_TIMEOUT_MS       for a statement, at the server; here a quarter longer (1500)\n\
                    REQUEST_TIMEOUT_MS         request deadline (5000)\n\
                    CONNECTION_IDLE_MS, CONNECTION_LIFETIME_MS  after that it is not used again (30000, 300000)\n\
                    BREAKER_FAILURES_MAX, BREAKER_REST_MS  consecutive failures, cooldown (3, 1000)\n\
                    STALE_MAX_MS               maximum age of a cached response during an outage (600000)\n\
                    CACHE_ENTRIES_MAX, CACHE_BYTES_MAX  cache limits (1024, 8388608)\n\
                    KEYS_KEEP_MS               how long an Idempotency-Key is remembered (86400000)\n\
                    BODY_BYTES_MAX             of a request (65536)\n\
                    CONNECTIONS_MAX            maximum concurrent connections (4096)\n\
                    SHUTDOWN_DELAY_MS, SHUTDOWN_GRACE_MS  time to keep serving after SIGTERM; drain time (0, 30000)\n\
                    WEATHER_FORECAST           one-query (default), or n-plus-1 like the original\n\
                    ON_DATABASE_LOSS           degrade (default); crash: waits without bounds as the original\n\
                    \x20                          does, and exits when out of memory\n\
                    CRASH_MEMORY_MAX_BYTES     in that mode: 90 MiB and 128 KiB per waiting request (134217728)\n\n\
                    /Cities, /Forecast: ?limit= (100, at most 1000), ?offset=. /WeatherForecast: ?limit= cities\n\
                    (50, at most 100), ?forecasts= newest of each (10, at most 100).\n\
                    Writes return 200: applied; 400, 404, 422, 503: not applied; 500, 504: indeterminate.",
            load: built!("weather-api", squall_weather_api::load),
        },
    ];
    all.into_iter().map(|program| (program.name, program)).collect()
}

/// Returns the JSON schemas of per-program scenario settings: `use: {IMAGE: {PROGRAM:
/// SETTINGS}}`.
pub fn settings() -> BTreeMap<&'static str, serde_json::Value> {
    #[cfg(feature = "stub")]
    return [("stub", squall_stub::schema())].into();
    #[cfg(not(feature = "stub"))]
    BTreeMap::new()
}

/// Returns each configuration directive of `program` with its support status, or `None` if the
/// program is not in this build or has no such list.
pub fn supported(program: &str) -> Option<Vec<(String, String)>> {
    match program {
        #[cfg(feature = "nginx")]
        "nginx" => Some(squall_nginx::supported()),
        #[cfg(feature = "haproxy")]
        "haproxy" => Some(squall_haproxy::supported()),
        _ => None,
    }
}
