//! Translates VALUES, resolving a common type for each column.

use itertools::Itertools as _;
use sqlparser::ast::Values;

use super::{TranslatedQuery, numbered};
use crate::error::{Result, bail};
use crate::translate::{Translator, TypedExpression};
use crate::types::TypedColumn;

impl Translator<'_> {
    pub(super) fn values(&mut self, values: &Values) -> Result<TranslatedQuery> {
        let rows = values.rows.iter().map(|row| self.expressions(&row.content));
        let rows: Vec<Vec<TypedExpression>> = rows.collect::<Result<_>>()?;
        let width = rows.first().map_or(0, Vec::len);
        if rows.iter().any(|row| row.len() != width) {
            bail!("42601": "VALUES lists must all be the same length");
        }
        let mut columns = Vec::new();
        let mut names = Vec::new();
        let mut cells: Vec<Vec<String>> = vec![Vec::new(); rows.len()];
        for i in 0..width {
            let items = rows.iter().map(|row| row[i].clone()).collect();
            let (items, ty) = self.unify(items, "VALUES")?;
            for (cell, item) in cells.iter_mut().zip(items) {
                cell.push(item.sql);
            }
            let name = format!("column{}", i + 1);
            names.push(format!("{name} AS c{i}"));
            columns.push(numbered(i, TypedColumn::new(name, ty)));
        }
        let mut rows = cells.iter().map(|cells| format!("({})", cells.join(", ")));
        let rows = rows.join(", ");
        Ok((format!("SELECT {} FROM (VALUES {rows})", names.join(", ")), columns))
    }
}
