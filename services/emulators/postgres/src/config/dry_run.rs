//! Dry-runs an init script's DDL before startup. This finds statements that need real PostgreSQL
//! early enough to fall back to it.

use std::sync::Arc;

use rusqlite::types::Value;
use squall_host::Diagnostic;
use squall_postgres_sql::error::{PgError, Result};
use squall_postgres_sql::plan::{SequenceChange, StatementAction};
use squall_postgres_sql::script::PsqlStep;
use squall_postgres_sql::tables::TableSchema;
use squall_postgres_sql::translate::{self, Catalog};
use squall_postgres_store::engine::store::SqliteStore;

/// A database with a schema but no rows.
struct EmptyDatabase {
    store: SqliteStore,
    sequences: Vec<String>,
}

impl EmptyDatabase {
    fn new() -> rusqlite::Result<Self> {
        let store = SqliteStore::new(&Arc::default(), true)?;
        Ok(Self { store, sequences: Vec::new() })
    }

    fn change(&mut self, action: StatementAction) {
        let StatementAction::Schema { plans, effects, .. } = action else {
            return;
        };
        for plan in plans {
            // Errors are reported when the script really runs.
            let _ = self.store.connection.execute_batch(&plan.sql);
        }
        self.store.schema_changed();
        for effect in effects {
            match effect {
                SequenceChange::CreateSequence(name) => self.sequences.push(name),
                SequenceChange::DropSequence(name) => self.sequences.retain(|one| *one != name),
            }
        }
    }
}

impl EmptyDatabase {
    /// Returns true if a foreign key references columns that are not unique, which SQLite detects
    /// only on use.
    fn has_foreign_key_mismatch(&self) -> bool {
        let check = self.store.connection.execute_batch("PRAGMA foreign_key_check");
        check.is_err_and(|error| error.to_string().contains("foreign key mismatch"))
    }
}

impl Catalog for EmptyDatabase {
    fn table(&self, name: &str) -> Result<Option<Arc<TableSchema>>> {
        self.store.table(name).map_err(PgError::io)
    }

    fn tables(&self) -> Result<Vec<String>> {
        self.store.table_names().map_err(PgError::io)
    }

    fn is_script(&self) -> bool {
        true
    }

    fn index_exists(&self, name: &str) -> Result<bool> {
        self.store.has_index(name).map_err(PgError::io)
    }

    fn sequence_exists(&self, name: &str) -> bool {
        self.sequences.iter().any(|one| one == name)
    }

    fn server_relation(&self, _: &str) -> Option<Vec<Vec<Value>>> {
        Some(Vec::new())
    }
}

/// Returns an error for the first init script statement that needs real PostgreSQL. Read-only
/// queries are exempt, because the emulator can safely skip them.
pub(super) fn first_unsupported(steps: &[PsqlStep]) -> Option<Diagnostic> {
    let mut database = EmptyDatabase::new().ok()?;
    for step in steps {
        let PsqlStep::Run { sql, statement, origin } = step else {
            database = EmptyDatabase::new().ok()?;
            continue;
        };
        match translate::prepare(&database, sql, statement, &[]) {
            Ok(plan) => {
                database.change(plan.action);
                if database.has_foreign_key_mismatch() {
                    let output = "there is no unique constraint matching given keys for the referenced table";
                    return Some(Diagnostic::at(origin.clone(), output));
                }
            }
            Err(error) if error.is_unsupported && !statement.is_query() => {
                return Some(Diagnostic { origin: Some(origin.clone()), ..error.into() });
            }
            Err(_) => {}
        }
    }
    None
}
