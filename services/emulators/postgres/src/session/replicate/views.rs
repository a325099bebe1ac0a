//! The views `pg_stat_replication`, `pg_stat_wal_receiver` and `pg_replication_slots`.
//!
//! Out of scope: the `*_lag` interval columns; the LSN columns show the lag in bytes.

use rusqlite::types::Value;
use squall_postgres_sql::translate::catalog::cell;
use squall_postgres_sql::value::lsn::Lsn;
use squall_postgres_store::lock;
use squall_postgres_store::shared::ReplicationSlot;

use crate::server::PostgresServer;

fn lsn_value(at: Lsn) -> Value {
    unless_zero(at.0 as i64)
}

fn unless_zero(number: i64) -> Value {
    (number != 0).then_some(number).into()
}

fn name(text: &str) -> Value {
    Some(text).filter(|text| !text.is_empty()).map(cell).into()
}

/// Returns the rows of `pg_stat_replication`, one per connected standby.
pub(in crate::session) fn stat_replication(server: &PostgresServer) -> Vec<Vec<Value>> {
    let all = server.senders.list();
    let settings = server.settings();
    all.iter()
        .map(|(pid, standby)| {
            let application = &standby.application;
            let (priority, state) = match &settings.synchronous {
                None => (0, "async"),
                Some(s) => (s.priority(application), s.state(&all, *pid, application)),
            };
            let ip = standby.peer.map(|at| at.ip().to_canonical().to_string());
            vec![
                (*pid).into(),
                standby.user_oid.into(),
                cell(&standby.user),
                cell(application),
                ip.into(),
                Value::Null,
                standby.peer.map(|at| at.port()).into(),
                unless_zero(standby.started_us),
                Value::Null,
                cell(standby.state.as_str()),
                lsn_value(standby.sent),
                lsn_value(standby.write),
                lsn_value(standby.flush),
                lsn_value(standby.replay),
                Value::Integer(priority as i64),
                cell(state),
                unless_zero(standby.replied_us),
            ]
        })
        .collect()
}

/// Returns the row of `pg_stat_wal_receiver`, if the WAL receiver is streaming.
pub(in crate::session) fn stat_wal_receiver(server: &PostgresServer) -> Vec<Vec<Value>> {
    let status = lock(&server.shared.standby.receiver).clone();
    if status.status.is_empty() {
        return Vec::new();
    }
    let wal = &server.shared.wal;
    vec![vec![
        Value::Integer(server.pids.receiver.into()),
        cell(status.status),
        lsn_value(status.start),
        Value::Integer(status.timeline.into()),
        lsn_value(wal.written()),
        lsn_value(wal.flushed()),
        Value::Integer(wal.timeline().into()),
        unless_zero(status.last_message_us),
        lsn_value(status.latest_end),
        name(&status.slot),
        cell(&status.host),
        Value::Integer(status.port.into()),
        cell(&status.conninfo),
    ]]
}

pub(in crate::session) fn replication_slots(server: &PostgresServer) -> Vec<Vec<Value>> {
    let row = |(name, slot): (String, ReplicationSlot)| {
        vec![
            Value::Text(name),
            Value::Null,
            cell("physical"),
            Value::Null,
            Value::Null,
            slot.temporary.into(),
            slot.active.is_some().into(),
            slot.active.into(),
            lsn_value(slot.restart),
            (slot.restart > Lsn(0)).then(|| "reserved".to_owned()).into(),
        ]
    };
    server.senders.slots().into_iter().map(row).collect()
}
