//! Custom SQLite aggregates: sum and avg over `numeric`, which SQLite stores as text, and scalar
//! subqueries.

use rusqlite::Connection;
use rusqlite::functions::{Aggregate, Context as Call, FunctionFlags};
use rusqlite::types::Value;
use rust_decimal::Decimal;
use squall_postgres_sql::error::PgError;
use squall_postgres_sql::value::decimal;

use super::context::ContextCell;
use super::functions::fail;

struct Numeric {
    cell: ContextCell,
    average: bool,
}

impl Aggregate<Option<(Decimal, i64)>, Value> for Numeric {
    fn init(&self, _: &mut Call<'_>) -> rusqlite::Result<Option<(Decimal, i64)>> {
        Ok(None)
    }

    fn step(
        &self,
        call: &mut Call<'_>,
        state: &mut Option<(Decimal, i64)>,
    ) -> rusqlite::Result<()> {
        let failed = |error: PgError| fail(&self.cell, error);
        if let Some(value) = decimal::from_value(call.get_raw(0)).map_err(failed)? {
            let (sum, count) = state.unwrap_or_default();
            let sum = decimal::add(sum, value).map_err(failed)?;
            *state = Some((sum, count + 1));
        }
        Ok(())
    }

    fn finalize(
        &self,
        _: &mut Call<'_>,
        state: Option<Option<(Decimal, i64)>>,
    ) -> rusqlite::Result<Value> {
        match state.flatten() {
            None => Ok(Value::Null),
            Some((sum, count)) if self.average => decimal::divide(sum, Decimal::from(count))
                .map(decimal::to_value)
                .map_err(|error| fail(&self.cell, error)),
            Some((sum, _)) => Ok(decimal::to_value(sum)),
        }
    }
}

/// An aggregate that returns a scalar subquery's value, and fails if there is more than one row.
struct Single(ContextCell);

impl Aggregate<Option<Value>, Value> for Single {
    fn init(&self, _: &mut Call<'_>) -> rusqlite::Result<Option<Value>> {
        Ok(None)
    }

    fn step(&self, call: &mut Call<'_>, state: &mut Option<Value>) -> rusqlite::Result<()> {
        if state.is_some() {
            let output = "more than one row returned by a subquery used as an expression";
            return Err(fail(&self.0, PgError::new("21000", output)));
        }
        *state = Some(call.get(0)?);
        Ok(())
    }

    fn finalize(&self, _: &mut Call<'_>, state: Option<Option<Value>>) -> rusqlite::Result<Value> {
        Ok(state.flatten().unwrap_or(Value::Null))
    }
}

/// Registers `pg_nsum`, `pg_navg` and `pg_single`.
pub fn register(connection: &Connection, cell: &ContextCell) -> rusqlite::Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
    connection.create_aggregate_function("pg_single", 1, flags, Single(cell.clone()))?;
    for (name, average) in [("pg_nsum", false), ("pg_navg", true)] {
        let cell = cell.clone();
        connection.create_aggregate_function(name, 1, flags, Numeric { cell, average })?;
    }
    Ok(())
}
