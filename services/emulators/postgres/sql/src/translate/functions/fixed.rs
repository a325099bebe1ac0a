//! Table-driven functions, each defined by its argument types, result type and SQLite template.

use crate::error::{PgError, Result, pg_error};
use crate::translate::operators::no_function;
use crate::translate::{Translator, TypedExpression};
use crate::types::Ty;
use crate::value::cast::{CastContext, allowed};

/// A function signature: name, argument types, result type, SQLite template (`{0}`, `{1}`, …).
/// `Unknown` accepts any type.
type Fixed = (&'static str, &'static [Ty], Ty, &'static str);

use Ty::{
    Bool, Bytea, Float8, Inet, Int4, Int8, Name, Numeric, Oid, PgLsn, Text, Timestamptz, Unknown,
    Uuid, Void,
};

#[rustfmt::skip]
const FIXED: &[Fixed] = &[
    ("now", &[], Timestamptz, "pg_now()"),
    ("transaction_timestamp", &[], Timestamptz, "pg_now()"),
    ("statement_timestamp", &[], Timestamptz, "pg_statement_time()"),
    ("clock_timestamp", &[], Timestamptz, "pg_clock()"),
    ("pg_postmaster_start_time", &[], Timestamptz, "pg_started()"),
    ("pg_conf_load_time", &[], Timestamptz, "pg_loaded()"),
    ("pg_reload_conf", &[], Bool, "pg_reload()"),
    ("pg_create_physical_replication_slot", &[Name], Text, "pg_slot_create({0}, 0, 0)"),
    ("pg_create_physical_replication_slot", &[Name, Bool], Text, "pg_slot_create({0}, {1}, 0)"),
    ("pg_create_physical_replication_slot", &[Name, Bool, Bool], Text, "pg_slot_create({0}, {1}, {2})"),
    ("pg_drop_replication_slot", &[Name], Void, "pg_slot_drop({0})"),
    ("version", &[], Text, "'PostgreSQL 15.14 (Squall) on x86_64-pc-linux-gnu, compiled by rustc, 64-bit'"),
    ("current_database", &[], Name, "pg_database()"),
    ("current_schema", &[], Name, "'public'"),
    ("pg_backend_pid", &[], Int4, "pg_pid()"),
    ("inet_server_addr", &[], Inet, "pg_server_addr()"),
    ("inet_server_port", &[], Int4, "pg_server_port()"),
    ("inet_client_addr", &[], Inet, "pg_client_addr()"),
    ("inet_client_port", &[], Int4, "pg_client_port()"),
    ("pg_is_in_recovery", &[], Bool, "pg_in_recovery()"),
    ("pg_promote", &[], Bool, "pg_promote(1, 60)"),
    ("pg_promote", &[Bool], Bool, "pg_promote({0}, 60)"),
    ("pg_promote", &[Bool, Int4], Bool, "pg_promote({0}, {1})"),
    ("pg_current_wal_lsn", &[], PgLsn, "pg_wal_place('written')"),
    ("pg_current_wal_flush_lsn", &[], PgLsn, "pg_wal_place('flushed')"),
    ("pg_current_wal_insert_lsn", &[], PgLsn, "pg_wal_place('inserted')"),
    ("pg_last_wal_receive_lsn", &[], PgLsn, "pg_wal_place('received')"),
    ("pg_last_wal_replay_lsn", &[], PgLsn, "pg_wal_place('replayed')"),
    ("pg_last_xact_replay_timestamp", &[], Timestamptz, "pg_replayed_at()"),
    ("pg_wal_lsn_diff", &[PgLsn, PgLsn], Numeric, "CAST({0} - {1} AS TEXT)"),
    ("pg_walfile_name", &[PgLsn], Text, "pg_wal_file({0})"),
    ("pg_read_binary_file", &[Text], Bytea, "pg_history_file({0})"),
    ("convert_from", &[Bytea, Name], Text, "pg_decode_text({0}, {1})"),
    ("pg_wal_replay_pause", &[], Void, "pg_replay_pause(1)"),
    ("pg_wal_replay_resume", &[], Void, "pg_replay_pause(0)"),
    ("pg_is_wal_replay_paused", &[], Bool, "pg_replay_paused()"),
    ("pg_get_wal_replay_pause_state", &[], Text, "(CASE pg_replay_paused() WHEN 1 THEN 'paused' ELSE 'not paused' END)"),
    ("pg_sleep", &[Float8], Void, "pg_sleep({0})"),
    ("pg_advisory_xact_lock", &[Int8], Void, "pg_advisory({0})"),
    ("pg_cancel_backend", &[Int4], Bool, "pg_cancel({0})"),
    ("pg_terminate_backend", &[Int4], Bool, "pg_terminate({0})"),
    ("random", &[], Float8, "pg_random()"),
    ("gen_random_uuid", &[], Uuid, "pg_uuid()"),
    ("uuid_generate_v4", &[], Uuid, "pg_uuid()"),
    ("current_setting", &[Text], Text, "pg_current_setting({0}, 0)"),
    ("current_setting", &[Text, Bool], Text, "pg_current_setting({0}, {1})"),
    ("set_config", &[Text, Text, Bool], Text, "pg_set_config({0}, {1}, {2})"),
    ("nextval", &[Text], Int8, "pg_nextval({0})"),
    ("currval", &[Text], Int8, "pg_currval({0})"),
    ("lastval", &[], Int8, "pg_lastval()"),
    ("setval", &[Text, Int8], Int8, "pg_setval({0}, {1}, 1)"),
    ("setval", &[Text, Int8, Bool], Int8, "pg_setval({0}, {1}, {2})"),
    ("to_regclass", &[Text], Oid, "(SELECT 16384 + rowid FROM sqlite_schema WHERE name = {0})"),
    ("lower", &[Text], Text, "pg_lower({0})"),
    ("upper", &[Text], Text, "pg_upper({0})"),
    ("length", &[Text], Int4, "length({0})"),
    ("substr", &[Text, Int4], Text, "pg_substr({0}, {1})"),
    ("substr", &[Text, Int4, Int4], Text, "pg_substr({0}, {1}, {2})"),
    ("substring", &[Text, Int4], Text, "pg_substr({0}, {1})"),
    ("substring", &[Text, Int4, Int4], Text, "pg_substr({0}, {1}, {2})"),
    ("replace", &[Text, Text, Text], Text, "replace({0}, {1}, {2})"),
    ("repeat", &[Text, Int4], Text, "pg_repeat({0}, {1})"),
];

/// SQL keywords that are function calls without parentheses.
const KEYWORDS: &[(&str, Ty, &str)] = &[
    ("current_timestamp", Ty::Timestamptz, "pg_now()"),
    ("localtimestamp", Ty::Timestamp, "pg_now()"),
    ("current_date", Ty::Date, "(pg_now() / 86400000000)"),
    ("current_user", Ty::Name, "pg_user()"),
    ("current_role", Ty::Name, "pg_user()"),
    ("session_user", Ty::Name, "pg_user()"),
    ("user", Ty::Name, "pg_user()"),
    ("current_catalog", Ty::Name, "pg_database()"),
    ("current_schema", Ty::Name, "'public'"),
];

/// Names of the PostgreSQL 15 functions that clients may call.
const POSTGRESQL: &str = include_str!("postgresql.txt");

impl Translator<'_> {
    /// Returns the error for an unavailable function: "unsupported" if only PostgreSQL has it,
    /// otherwise `missing`.
    fn unavailable_function(name: &str, missing: PgError) -> PgError {
        if FIXED.iter().any(|(known, ..)| *known == name) {
            return missing;
        }
        if POSTGRESQL.split_whitespace().any(|known| known == name) {
            return pg_error!(unsupported: "the function {name}");
        }
        missing
    }

    /// Translates a keyword function such as `current_user`.
    pub(crate) fn keyword_function(&self, name: &str) -> Option<TypedExpression> {
        let found = KEYWORDS.iter().find(|(keyword, ..)| *keyword == name);
        found.map(|(_, ty, sql)| TypedExpression::new(*sql, *ty))
    }

    pub(super) fn fixed(
        &mut self,
        name: &str,
        args: Vec<TypedExpression>,
    ) -> Result<TypedExpression> {
        let takes = |(ty, arg): (&Ty, &TypedExpression)| {
            *ty == Unknown
                || allowed(arg.ty, *ty, CastContext::Implicit)
                || (*ty, arg.ty) == (Text, Name)
        };
        let found = FIXED.iter().find(|(known, types, ..)| {
            *known == name && types.len() == args.len() && types.iter().zip(&args).all(takes)
        });
        let Some((_, types, result, template)) = found else {
            return Err(Self::unavailable_function(name, no_function(name, &args)));
        };
        let mut filled = Vec::with_capacity(args.len());
        for (ty, arg) in types.iter().zip(args) {
            filled.push(match ty {
                Unknown => self.resolve_unknown(arg)?,
                ty => self.implicit(arg, *ty)?,
            });
        }
        Ok(TypedExpression::new(fill(template, &filled), *result))
    }
}

/// Substitutes arguments into a template in a single pass, because an argument may itself look like
/// a placeholder.
fn fill(template: &str, arguments: &[TypedExpression]) -> String {
    let mut sql = String::with_capacity(template.len() + 32);
    let mut rest = template;
    while let Some(at) = rest.find('{') {
        sql.push_str(&rest[..at]);
        let place = rest[at + 1..].chars().next().and_then(|c| c.to_digit(10));
        if let Some(argument) = place.and_then(|i| arguments.get(i as usize)) {
            sql.push_str(&argument.sql);
        }
        rest = rest.get(at + 3..).unwrap_or_default();
    }
    sql.push_str(rest);
    sql
}
