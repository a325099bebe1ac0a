//! Valid ranges of size and duration settings, in their base units (`pg_settings.min_val`,
//! `max_val`).
//!
//! Unlisted settings range from 0, or from -1 (disabled) if that is their default, to `i32::MAX`.

use crate::PostgresSetting;

const MOST: i64 = i32::MAX as i64;

const RANGES: &[(&str, i64, i64)] = &[
    ("authentication_timeout", 1, 600),
    ("autovacuum_naptime", 1, 2_147_483),
    ("autovacuum_vacuum_cost_delay", -1, 100),
    ("backend_flush_after", 0, 256),
    ("bgwriter_delay", 10, 10_000),
    ("bgwriter_flush_after", 0, 256),
    ("checkpoint_flush_after", 0, 256),
    ("checkpoint_timeout", 30, 86_400),
    ("deadlock_timeout", 1, MOST),
    ("effective_cache_size", 1, MOST),
    ("gin_pending_list_limit", 64, MOST),
    ("log_autovacuum_min_duration", -1, MOST),
    ("log_parameter_max_length_on_error", -1, MOST),
    ("logical_decoding_work_mem", 64, MOST),
    ("maintenance_work_mem", 1024, MOST),
    ("max_stack_depth", 100, MOST),
    ("max_standby_archive_delay", -1, MOST),
    ("max_standby_streaming_delay", -1, MOST),
    ("max_wal_size", 2, MOST),
    ("min_wal_size", 2, MOST),
    ("old_snapshot_threshold", -1, 86_400),
    ("shared_buffers", 16, 1_073_741_823),
    ("temp_buffers", 100, 1_073_741_823),
    ("track_activity_query_size", 100, 1_048_576),
    ("vacuum_cost_delay", 0, 100),
    ("wal_buffers", -1, 262_143),
    ("wal_decode_buffer_size", 65_536, 1_073_741_823),
    ("wal_retrieve_retry_interval", 1, MOST),
    ("wal_writer_delay", 1, 10_000),
    ("work_mem", 64, MOST),
];

pub(crate) fn lookup(setting: &PostgresSetting) -> (i64, i64) {
    let found = RANGES.iter().find(|(name, ..)| *name == setting.name);
    let least = if setting.default == "-1" { -1 } else { 0 };
    found.map_or((least, MOST), |(_, low, high)| (*low, *high))
}
