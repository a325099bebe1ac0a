//! The table of etcd's flags and how the emulator handles each (`etcd --help`, 3.4).

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FlagUse {
    Read,
    /// A supported boolean flag. It takes a value only as `--flag=value`.
    Boolean,
    /// Accepted but ignored. The run report lists it.
    NoEffect,
    /// The flag is accepted only with its etcd default, the first string. The second string is the
    /// hint shown when another value is rejected.
    Only(&'static str, &'static str),
}

use FlagUse::{Boolean, NoEffect, Only, Read};

const TLS: &str = "the emulator has no TLS: use http:// URLs and remove the certificates";
const DISCOVERY: &str = "the emulator has no discovery: list all members in --initial-cluster";
const AUTH: &str = "the emulator has no authentication";
const FILE: &str = "use flags or ETCD_* variables instead";
const V2: &str = "the emulator has no v2 API: use v3";
const NEW: &str = "bootstrap a new cluster in an empty --data-dir instead";
const METRICS: &str = "/metrics and /health are at --listen-client-urls";
const SYNC: &str = "the emulator always syncs before it acknowledges a write";

/// All etcd 3.4 flags, plus the 3.5 flags that appear in manifests.
pub(super) const FLAGS: &[(&str, FlagUse)] = &[
    ("advertise-client-urls", Read),
    ("auth-token", Only("simple", AUTH)),
    ("auth-token-ttl", NoEffect),
    ("auto-compaction-mode", NoEffect),
    ("auto-compaction-retention", NoEffect),
    ("auto-tls", Only("false", TLS)),
    ("backend-batch-interval", NoEffect),
    ("backend-batch-limit", NoEffect),
    ("bcrypt-cost", NoEffect),
    ("cert-file", Only("", TLS)),
    ("cipher-suites", NoEffect),
    ("client-cert-allowed-hostname", Only("", TLS)),
    ("client-cert-auth", Only("false", TLS)),
    ("client-crl-file", Only("", TLS)),
    ("config-file", Only("", FILE)),
    ("cors", NoEffect),
    ("data-dir", Read),
    ("debug", NoEffect),
    ("discovery", Only("", DISCOVERY)),
    ("discovery-fallback", NoEffect),
    ("discovery-proxy", Only("", DISCOVERY)),
    ("discovery-srv", Only("", DISCOVERY)),
    ("discovery-srv-name", Only("", DISCOVERY)),
    ("election-timeout", Read),
    ("enable-pprof", NoEffect),
    ("enable-v2", Only("false", V2)),
    ("experimental-snapshot-catchup-entries", Read),
    ("force-new-cluster", Only("false", NEW)),
    ("grpc-keepalive-interval", NoEffect),
    ("grpc-keepalive-min-time", NoEffect),
    ("grpc-keepalive-timeout", NoEffect),
    ("heartbeat-interval", Read),
    ("host-whitelist", NoEffect),
    ("initial-advertise-peer-urls", Read),
    ("initial-cluster", Read),
    ("initial-cluster-state", Read),
    ("initial-cluster-token", Read),
    ("initial-election-tick-advance", Boolean),
    ("key-file", Only("", TLS)),
    ("listen-client-urls", Read),
    ("listen-metrics-urls", Only("", METRICS)),
    ("listen-peer-urls", Read),
    ("log-level", NoEffect),
    ("log-output", NoEffect),
    ("log-outputs", NoEffect),
    ("log-package-levels", NoEffect),
    ("logger", NoEffect),
    ("max-concurrent-streams", NoEffect),
    ("max-request-bytes", Read),
    ("max-snapshots", NoEffect),
    ("max-txn-ops", Only("128", "the limit is fixed at 128 operations per transaction")),
    ("max-wals", NoEffect),
    ("metrics", NoEffect),
    ("name", Read),
    ("peer-auto-tls", Only("false", TLS)),
    ("peer-cert-allowed-cn", Only("", TLS)),
    ("peer-cert-allowed-hostname", Only("", TLS)),
    ("peer-cert-file", Only("", TLS)),
    ("peer-client-cert-auth", Only("false", TLS)),
    ("peer-crl-file", Only("", TLS)),
    ("peer-key-file", Only("", TLS)),
    ("peer-trusted-ca-file", Only("", TLS)),
    ("pre-vote", Boolean),
    ("proxy", Only("off", "proxy mode is not emulated")),
    ("quota-backend-bytes", Read),
    ("snapshot-count", Read),
    ("strict-reconfig-check", Boolean),
    ("trusted-ca-file", Only("", TLS)),
    ("unsafe-no-fsync", Only("false", SYNC)),
    ("wal-dir", Only("", "the log is in --data-dir")),
];

/// Returns true for boolean flags, which take a value only as `--flag=value`, as in Go's `flag`
/// package.
pub(super) fn is_boolean(name: &str) -> bool {
    let usage = FLAGS.iter().find(|(flag, _)| *flag == name);
    match usage {
        Some((_, Boolean | Only("false", _))) => true,
        _ => ["debug", "enable-pprof"].contains(&name),
    }
}
