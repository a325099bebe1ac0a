//! The `pg_catalog` relations that describe server state. `catalog.txt` lists their columns and
//! types.
//!
//! Out of scope: catalogs of tables, columns and types. Only schema comparison tools query them,
//! and those need real PostgreSQL.

use rusqlite::types::Value;

use super::{Catalog, ScopeColumn, write_literal};
use crate::types::{Ty, TypedColumn};

const RELATIONS: &str = include_str!("catalog.txt");

/// Returns true for the catalog functions that return a single row.
pub(super) fn is_function(name: &str) -> bool {
    name.starts_with("pg_control_")
}

/// Returns the catalog relation with this name as a subquery, with its columns, if it exists.
pub(super) fn relation(name: &str, catalog: &dyn Catalog) -> Option<(String, Vec<ScopeColumn>)> {
    let name = match name {
        "pg_authid" | "pg_user" => "pg_roles",
        name => name,
    };
    let mut relations = RELATIONS.split("\n\n").filter_map(|relation| relation.split_once('\n'));
    let (_, columns) = relations.find(|(known, _)| *known == name)?;
    let columns = columns.lines().filter_map(|line| line.trim().split_once(' '));
    let columns = columns.filter_map(|(name, ty)| Some(TypedColumn::new(name, Ty::from_name(ty)?)));
    let columns: Vec<TypedColumn> = columns.collect();
    let sql = rows_sql(&columns, &catalog.server_relation(name)?);
    Some((sql, columns.iter().map(ScopeColumn::from).collect()))
}

fn rows_sql(columns: &[TypedColumn], rows: &[Vec<Value>]) -> String {
    let nulls = [vec![Value::Null; columns.len()]];
    let (rows, none) = match rows {
        [] => (&nulls[..], " WHERE 0"),
        rows => (rows, ""),
    };
    let names = (1..).zip(columns);
    let names = names.map(|(i, column)| format!("column{i} AS {}", column.name));
    let names: Vec<String> = names.collect();
    // Append to a single string, because `pg_settings` has thousands of cells.
    let mut sql = format!("SELECT {} FROM (VALUES ", names.join(", "));
    for (i, row) in rows.iter().enumerate() {
        sql.push_str(if i > 0 { ", (" } else { "(" });
        for (j, cell) in row.iter().enumerate() {
            sql.push_str(if j > 0 { ", " } else { "" });
            write_literal(&mut sql, cell);
        }
        sql.push(')');
    }
    sql + ")" + none
}

pub fn cell(text: &str) -> Value {
    Value::Text(text.to_owned())
}
