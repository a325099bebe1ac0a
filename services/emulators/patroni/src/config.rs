//! Parses `patroni.yml` and the environment variables that override it (Patroni's documentation,
//! "YAML Configuration Settings" and "Environment Configuration Settings").
//!
//! All errors are reported together, with line numbers. Unsupported Patroni features are errors,
//! never silently skipped. Ignored settings are listed in [`Config::facts`].

mod address;
mod dcs;
mod options;
mod read;
#[cfg(test)]
pub(crate) mod sample;
mod tree;
mod values;
mod variables;

use std::collections::BTreeMap;
use std::net::SocketAddr;

use indexmap::IndexMap;
use serde::Deserialize;
use serde_json::Value;
use squall_etcd_client::EtcdEndpoints;
use squall_host::ProgramInfo;
use squall_yaml::{SupportedValue, unsupported};

pub use self::address::ListenAddresses;
use self::values::{
    ApiConnect, ApiListen, Command, Connect, Directory, Flag, Line, ListenOn, Name, Namespace,
    RoleOption, Watch, plain,
};
use crate::dynamic::{DynamicConfig, DynamicPostgresql};
pub use crate::enums::Event;

unsupported! {
    OnlyEtcd = "the only available DCS is etcd (`etcd3`)";
    NoCitus = "the emulator has no Citus support";
    NoTls = "the emulator has no TLS support";
    NoList = "use `authentication`";
    NoHeaders = "the emulator sends no custom response headers";
    NoDirectory = "the configuration is in the data directory";
    NoFile = "postgresql.conf and pg_ident.conf are written by the agent and by initdb";
    NoRecovery = "write its settings, such as restore_command, into `parameters`";
    NoKerberos = "the emulator has no Kerberos support";
    NoHook = "the emulator runs no hooks before a promotion or a stop";
}

/// One member's configuration. Does not implement `Debug`, because it contains passwords.
#[derive(Clone, Deserialize)]
pub struct Config {
    /// The member's name, unique in the cluster.
    #[serde(deserialize_with = "plain::<Name, _>")]
    pub name: String,
    #[serde(deserialize_with = "plain::<Name, _>")]
    pub scope: String,
    /// The etcd key prefix that precedes the cluster name (`scope`), with leading and trailing
    /// slashes.
    #[serde(default = "read::namespace", deserialize_with = "plain::<Namespace, _>")]
    pub namespace: String,
    pub restapi: RestApi,
    /// etcd endpoints from `etcd3.hosts` (or `host`, or the `etcd` section). The v3 API is always
    /// used.
    #[serde(rename = "etcd3", alias = "etcd", deserialize_with = "read::etcd")]
    pub etcd: EtcdEndpoints,
    /// Settings for bootstrapping a new cluster.
    #[serde(default)]
    pub bootstrap: Bootstrap,
    pub postgresql: PostgresConfig,
    /// Tags that control the member's role in failover, replication and load balancing.
    #[serde(default, deserialize_with = "read::tags")]
    pub tags: MemberTags,
    /// Program info for Squall, such as the ignored settings.
    #[serde(skip)]
    pub facts: ProgramInfo,
    #[serde(rename = "watchdog")]
    _watchdog: Option<Watchdog>,
    #[serde(
        default,
        rename = "consul",
        alias = "zookeeper",
        alias = "exhibitor",
        alias = "kubernetes",
        alias = "raft"
    )]
    _others: OnlyEtcd,
    #[serde(default, rename = "citus")]
    _citus: NoCitus,
}

#[derive(Clone, Deserialize)]
pub struct RestApi {
    #[serde(deserialize_with = "plain::<ApiListen, _>")]
    pub listen: SocketAddr,
    /// HOST:PORT advertised to other members. Default: the listen address.
    #[serde(default, deserialize_with = "plain::<ApiConnect, _>")]
    pub connect_address: String,
    pub authentication: Option<ApiLogin>,
    #[serde(
        default,
        rename = "certfile",
        alias = "keyfile",
        alias = "keyfile_password",
        alias = "cafile",
        alias = "ciphers",
        alias = "verify_client",
        alias = "https_extra_headers"
    )]
    _tls: NoTls,
    #[serde(default, rename = "allowlist", alias = "allowlist_include_members")]
    _list: NoList,
    #[serde(default, rename = "http_extra_headers")]
    _headers: NoHeaders,
}

/// Credentials from `restapi.authentication`. Does not implement `Debug`.
#[derive(Clone, Deserialize)]
pub struct ApiLogin {
    pub username: String,
    pub password: String,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub struct Bootstrap {
    /// The initial dynamic configuration, which the first member writes to etcd.
    #[serde(deserialize_with = "dcs::read")]
    pub dcs: DynamicConfig,
    /// initdb options in command line form (`--encoding=UTF8`, `--data-checksums`).
    #[serde(deserialize_with = "options::read")]
    pub initdb: Vec<String>,
    /// Command to run after bootstrap, with the connection string as its last argument.
    #[serde(alias = "post_init", deserialize_with = "plain::<Option<Command>, _>")]
    pub post_bootstrap: Option<Vec<String>>,
    #[serde(deserialize_with = "plain::<Vec<Line>, _>")]
    pub pg_hba: Vec<String>,
    pub users: IndexMap<String, BootstrapUser>,
    #[serde(rename = "method")]
    _method: Option<Method>,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Method {
    Initdb,
}

/// An entry of `bootstrap.users`. Does not implement `Debug`.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub struct BootstrapUser {
    pub password: Option<String>,
    /// The role's options, as in `CREATE ROLE`: `CREATEDB`, `CREATEROLE`, …
    #[serde(deserialize_with = "plain::<Vec<RoleOption>, _>")]
    pub options: Vec<String>,
}

/// The `postgresql` section of `patroni.yml`.
#[derive(Clone, Deserialize)]
pub struct PostgresConfig {
    #[serde(deserialize_with = "plain::<ListenOn, _>")]
    pub listen: ListenAddresses,
    /// HOST:PORT advertised to other members. Default: the listen address.
    #[serde(default, deserialize_with = "plain::<Connect, _>")]
    pub connect_address: String,
    #[serde(deserialize_with = "plain::<Directory, _>")]
    pub data_dir: String,
    /// Directory of the PostgreSQL binaries. If empty, they are looked up by name.
    #[serde(default)]
    pub bin_dir: String,
    pub authentication: Authentication,
    /// Local PostgreSQL parameters, which override the dynamic configuration.
    #[serde(default, deserialize_with = "read::settings")]
    pub parameters: IndexMap<String, String>,
    /// The lines of `pg_hba.conf`.
    #[serde(default, deserialize_with = "plain::<Vec<Line>, _>")]
    pub pg_hba: Vec<String>,
    /// Callback command for each event, run as `COMMAND EVENT ROLE SCOPE`.
    #[serde(default, deserialize_with = "plain::<IndexMap<Event, Command>, _>")]
    pub callbacks: IndexMap<Event, Vec<String>>,
    /// pg_basebackup options in command line form.
    #[serde(default, deserialize_with = "options::read")]
    pub basebackup: Vec<String>,
    #[serde(default, deserialize_with = "plain::<Option<Flag>, _>")]
    use_pg_rewind: Option<bool>,
    #[serde(default, deserialize_with = "plain::<Option<Flag>, _>")]
    remove_data_directory_on_rewind_failure: Option<bool>,
    #[serde(default, deserialize_with = "plain::<Option<Flag>, _>")]
    remove_data_directory_on_diverged_timelines: Option<bool>,
    #[serde(default, rename = "create_replica_methods", alias = "create_replica_method")]
    _methods: Vec<ReplicaMethod>,
    #[serde(default, rename = "config_dir")]
    _directory: NoDirectory,
    #[serde(default, rename = "custom_conf", alias = "pg_ident")]
    _files: NoFile,
    #[serde(default, rename = "recovery_conf")]
    _recovery: NoRecovery,
    #[serde(default, rename = "krbsrvname")]
    _kerberos: NoKerberos,
    #[serde(default, rename = "pre_promote", alias = "before_stop")]
    _hooks: NoHook,
}

/// The only supported replica creation method is `basebackup`.
#[derive(Clone, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ReplicaMethod {
    Basebackup,
}

#[derive(Clone, Deserialize)]
pub struct Authentication {
    /// The superuser that the agent uses to query and manage PostgreSQL.
    pub superuser: RoleLogin,
    /// The role used for streaming replication.
    pub replication: RoleLogin,
    rewind: Option<RoleLogin>,
}

/// A PostgreSQL role and its password. Does not implement `Debug`.
#[derive(Clone, Deserialize)]
pub struct RoleLogin {
    #[serde(rename = "username")]
    pub user: String,
    #[serde(default, deserialize_with = "read::password")]
    pub password: Option<String>,
    #[serde(
        default,
        rename = "sslmode",
        alias = "sslcert",
        alias = "sslkey",
        alias = "sslpassword",
        alias = "sslrootcert",
        alias = "sslcrl",
        alias = "sslcrldir",
        alias = "gssencmode",
        alias = "channel_binding"
    )]
    _tls: NoTls,
}

#[derive(Clone, Deserialize)]
struct Watchdog {
    #[serde(default, rename = "mode")]
    _mode: Option<SupportedValue<Watch>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct MemberTags {
    #[serde(deserialize_with = "plain::<Flag, _>")]
    pub nofailover: bool,
    /// Among eligible members, a higher priority is promoted first. 0 is equivalent to
    /// `nofailover`. Default: 1.
    pub failover_priority: Option<u32>,
    #[serde(deserialize_with = "plain::<Flag, _>")]
    pub nosync: bool,
    /// Excludes the member from read load balancing (`/replica` returns 503).
    #[serde(deserialize_with = "plain::<Flag, _>")]
    pub noloadbalance: bool,
    #[serde(deserialize_with = "plain::<Flag, _>")]
    pub clonefrom: bool,
    /// The member to replicate from instead of the leader.
    pub replicatefrom: Option<String>,
    /// User-defined tags, for the REST API's `?tag_NAME=VALUE`.
    #[serde(skip)]
    pub others: BTreeMap<String, Value>,
}

impl MemberTags {
    /// Returns the non-default tags, as published in the member key and the REST API.
    pub fn non_default(&self) -> BTreeMap<String, Value> {
        let mut shown = self.others.clone();
        for (name, is_set) in [
            ("clonefrom", self.clonefrom),
            ("nofailover", self.nofailover),
            ("noloadbalance", self.noloadbalance),
            ("nosync", self.nosync),
        ] {
            if is_set {
                shown.insert(name.to_owned(), Value::Bool(true));
            }
        }
        if let Some(priority) = self.failover_priority {
            shown.insert("failover_priority".to_owned(), priority.into());
        }
        if let Some(member) = &self.replicatefrom {
            shown.insert("replicatefrom".to_owned(), member.as_str().into());
        }
        shown
    }
}

impl Authentication {
    /// Returns the role for pg_rewind. Default: the superuser.
    pub fn rewind(&self) -> &RoleLogin {
        self.rewind.as_ref().unwrap_or(&self.superuser)
    }
}

/// Accessors for settings whose local value overrides the dynamic configuration.
impl PostgresConfig {
    /// Returns true if a diverged member is repaired with pg_rewind.
    pub fn uses_pg_rewind(&self, shared: &DynamicPostgresql) -> bool {
        self.use_pg_rewind.unwrap_or(shared.use_pg_rewind)
    }

    /// Returns true if the data directory is removed after a failed rewind.
    pub fn removes_after_failed_rewind(&self, shared: &DynamicPostgresql) -> bool {
        self.remove_data_directory_on_rewind_failure
            .unwrap_or(shared.remove_data_directory_on_rewind_failure)
    }

    /// Returns true if the data directory is removed when its timeline has diverged.
    pub fn removes_diverged(&self, shared: &DynamicPostgresql) -> bool {
        self.remove_data_directory_on_diverged_timelines
            .unwrap_or(shared.remove_data_directory_on_diverged_timelines)
    }
}
