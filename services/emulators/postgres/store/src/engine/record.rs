//! A transaction's changes as row images, which are written to the WAL, copied between the stores
//! and sent to standbys.
//!
//! Every committed write goes through this module. A standby that applies the same records has the
//! same rows.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use rusqlite::Connection;
use squall_postgres_sql::tables::quote;

use super::names::names;
use crate::stored::StoredValue;

/// A row's table name and SQLite rowid. The rowid is the same in every copy of the database.
pub type RowKey = (String, i64);

/// The new values of modified rows, or `None` for deleted rows.
pub type ChangedRows = BTreeMap<RowKey, Option<Vec<StoredValue>>>;

/// One change in a transaction.
#[derive(BorshDeserialize, BorshSerialize, Clone, Debug, PartialEq)]
pub enum TransactionChange {
    /// A SQLite statement that changes the schema or truncates a table.
    Schema(String),
    /// The new values of the modified rows.
    Rows(ChangedRows),
}

impl TransactionChange {
    pub fn rows(&self) -> impl Iterator<Item = &RowKey> {
        let rows = match self {
            Self::Rows(rows) => Some(rows.keys()),
            Self::Schema(_) => None,
        };
        rows.into_iter().flatten()
    }
}

/// Caches schema lookups by name until the next schema change.
#[derive(Debug, Default)]
pub struct SchemaCache<V>(RefCell<BTreeMap<String, V>>);

impl<V: Clone> SchemaCache<V> {
    /// Returns the cached value for `name`, calling `find` on a miss.
    pub fn get(
        &self,
        name: &str,
        find: impl FnOnce() -> rusqlite::Result<V>,
    ) -> rusqlite::Result<V> {
        if let Some(known) = self.0.borrow().get(name) {
            return Ok(known.clone());
        }
        let found = find()?;
        let mut all = self.0.borrow_mut();
        all.insert(name.to_owned(), found.clone());
        Ok(found)
    }

    pub fn clear(&self) {
        self.0.borrow_mut().clear();
    }
}

/// Caches the quoted names of each table's non-generated columns. Generated columns are not copied,
/// because each SQLite database recomputes them.
pub type OwnColumns = SchemaCache<Arc<[String]>>;

fn own_columns(
    target: &Connection,
    own: &OwnColumns,
    table: &str,
) -> rusqlite::Result<Arc<[String]>> {
    own.get(table, || {
        let names = names(target, "SELECT name FROM pragma_table_info(?1)", [table])?;
        Ok(names.iter().map(|name| quote(name)).collect())
    })
}

/// Reads the current values of these rows from `connection`.
pub fn images(
    connection: &Connection,
    own: &OwnColumns,
    keys: impl IntoIterator<Item = RowKey>,
) -> rusqlite::Result<ChangedRows> {
    let keys: Vec<RowKey> = keys.into_iter().collect();
    let mut rows = ChangedRows::new();
    for keys in keys.chunk_by(|a, b| a.0 == b.0) {
        let table = &keys[0].0;
        let columns = own_columns(connection, own, table)?.join(", ");
        let sql = format!("SELECT {columns} FROM {} WHERE _rowid_ = ?1", quote(table));
        // Skip the rows of a table that has since been dropped.
        let Ok(mut statement) = connection.prepare_cached(&sql) else {
            continue;
        };
        let columns = statement.column_count();
        for key in keys {
            let mut found = statement.query([key.1])?;
            let image = match found.next()? {
                None => None,
                Some(values) => {
                    let values = (0..columns).map(|i| values.get(i).map(StoredValue));
                    Some(values.collect::<rusqlite::Result<Vec<_>>>()?)
                }
            };
            rows.insert(key.clone(), image);
        }
    }
    Ok(rows)
}

/// Applies changes to `target`, which must have an open transaction.
pub fn apply(
    changes: &[TransactionChange],
    target: &Connection,
    own: &OwnColumns,
) -> rusqlite::Result<()> {
    for change in changes {
        match change {
            TransactionChange::Schema(sql) => {
                target.execute_batch(sql)?;
                target.flush_prepared_statement_cache();
                own.clear();
            }
            TransactionChange::Rows(rows) => apply_rows(target, own, rows)?,
        }
    }
    Ok(())
}

/// Writes row images to `target`. Deletes all old rows first, so that unique values that moved
/// between rows do not collide.
pub fn apply_rows(
    target: &Connection,
    own: &OwnColumns,
    rows: &ChangedRows,
) -> rusqlite::Result<()> {
    let rows: Vec<(&RowKey, &Option<Vec<StoredValue>>)> = rows.iter().collect();
    let tables = || rows.chunk_by(|(a, _), (b, _)| a.0 == b.0);
    for rows in tables() {
        let table = quote(&rows[0].0.0);
        let sql = format!("DELETE FROM {table} WHERE _rowid_ = ?1");
        if let Ok(mut statement) = target.prepare_cached(&sql) {
            for ((_, row), _) in rows {
                statement.execute([row])?;
            }
        }
    }
    for rows in tables() {
        if rows.iter().all(|(_, image)| image.is_none()) {
            continue;
        }
        let table = &rows[0].0.0;
        let sql = insert_sql(table, &own_columns(target, own, table)?);
        let mut statement = target.prepare_cached(&sql)?;
        for ((_, row), image) in rows {
            let Some(values) = image else { continue };
            statement.raw_bind_parameter(1, row)?;
            for (i, value) in values.iter().enumerate() {
                statement.raw_bind_parameter(i + 2, &value.0)?;
            }
            statement.raw_execute()?;
        }
    }
    Ok(())
}

/// Returns the statement that inserts a row with an explicit rowid.
fn insert_sql(table: &str, columns: &[String]) -> String {
    let places: String = (2..columns.len() + 2).map(|i| format!(", ?{i}")).collect();
    let columns = columns.join(", ");
    let table = quote(table);
    format!("INSERT INTO {table}(_rowid_, {columns}) VALUES (?1{places})")
}
