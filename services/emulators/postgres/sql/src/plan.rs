//! The result of translating a statement: SQL for SQLite, or an action for the session.

use crate::error::PgError;
use crate::types::{Ty, TypedColumn};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlanKind {
    Read,
    Write,
    Schema,
}

/// One SQLite statement, with its result columns.
#[derive(Clone, Debug)]
pub struct SqlitePlan {
    /// The SQLite SQL text. Parameter `$n` becomes `?n`.
    pub sql: String,
    pub columns: Vec<TypedColumn>,
    pub kind: PlanKind,
    /// The table that the statement modifies, for error messages.
    pub table: Option<String>,
    /// Whether the statement is an INSERT … ON CONFLICT DO UPDATE.
    pub upserts: bool,
}

impl SqlitePlan {
    /// Creates a plan with no result columns and no target table.
    pub fn new(kind: PlanKind, sql: String) -> Self {
        Self { sql, columns: Vec::new(), kind, table: None, upserts: false }
    }
}

#[derive(Clone, Debug)]
pub struct StatementPlan {
    pub action: StatementAction,
    /// The types of `$1`, `$2`, ….
    pub parameters: Vec<Ty>,
    /// Whether the plan stays valid until the schema changes.
    pub cacheable: bool,
    /// The mode of a locking clause in the statement, such as FOR UPDATE.
    pub row_lock: Option<LockStrength>,
}

impl StatementPlan {
    /// Returns the result columns. Empty for statements that return only a command tag.
    pub fn columns(&self) -> &[TypedColumn] {
        match &self.action {
            StatementAction::Query { plan, .. } | StatementAction::Write { plan, .. } => {
                &plan.columns
            }
            StatementAction::Show { columns, .. } => columns,
            _ => &[],
        }
    }
}

/// The creation or removal of a sequence. Sequences are stored outside SQLite.
#[derive(Clone, Debug)]
pub enum SequenceChange {
    CreateSequence(String),
    DropSequence(String),
}

/// Lock modes from weakest to strongest, named after PostgreSQL's row-level locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockStrength {
    /// Blocks deleting the row or changing its key. On a table: held for reading.
    KeyShare,
    /// Blocks any change to the row. On a table: held for writing rows.
    Share,
    /// Held to update a row's non-key columns. On a table: blocks other writers.
    NoKeyUpdate,
    /// Held to delete a row. On a table: blocks other readers and writers.
    Update,
}

impl LockStrength {
    /// Returns true if two lock modes conflict (PostgreSQL manual, table 13.3). They conflict
    /// exactly when their enum discriminants sum to at least 3.
    pub fn conflicts_with(self, other: Self) -> bool {
        self as u8 + other as u8 >= 3
    }
}

/// What a locking clause does if another transaction has locked a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockWait {
    Block,
    /// NOWAIT.
    Fail,
    /// SKIP LOCKED.
    Skip,
}

#[derive(Clone, Debug, Default)]
pub struct RoleChange {
    pub name: String,
    pub login: Option<bool>,
    pub superuser: Option<bool>,
    /// Whether the role gets the REPLICATION attribute, if specified.
    pub replication: Option<bool>,
    /// The new password; `Some(None)` for PASSWORD NULL.
    pub password: Option<Option<String>>,
}

/// The action that a statement performs. Undocumented fields are named after the statement's
/// grammar.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub enum StatementAction {
    Query {
        plan: SqlitePlan,
    },
    Write {
        plan: SqlitePlan,
        /// The command name: `INSERT`, `UPDATE` or `DELETE`.
        verb: &'static str,
    },
    Schema {
        plans: Vec<SqlitePlan>,
        tag: &'static str,
        effects: Vec<SequenceChange>,
        notice: Option<PgError>,
    },
    Begin,
    Commit,
    Rollback,
    /// A SET statement. A `value` of `None` means DEFAULT.
    Set {
        name: String,
        value: Option<String>,
        local: bool,
    },
    /// A RESET of the named parameter. `None` means ALL.
    Reset(Option<String>),
    Show {
        /// The parameter name, or `all`.
        name: String,
        columns: Vec<TypedColumn>,
    },
    DiscardAll,
    /// A DEALLOCATE of the named prepared statement. `None` means ALL.
    Deallocate(Option<String>),
    CreateRole {
        roles: Vec<RoleChange>,
        if_not_exists: bool,
    },
    AlterRole(RoleChange),
    DropRole {
        names: Vec<String>,
        if_exists: bool,
    },
    CreateDatabase(String),
    DropDatabase {
        name: String,
        if_exists: bool,
    },
    Checkpoint,
    /// A no-op with this command tag. It has no effect that a client of the emulator can observe.
    NoOp(&'static str),
}
