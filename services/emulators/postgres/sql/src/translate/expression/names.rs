//! Resolves column names in expressions.

use sqlparser::ast::Ident;

use crate::error::{PgError, Result, bail, pg_error};
use crate::tables::quote;
use crate::translate::{ScopeColumn, ScopeItem, Translator, TypedExpression, fold};

impl Translator<'_> {
    pub(super) fn identifier(&mut self, ident: &Ident) -> Result<TypedExpression> {
        let name = fold(ident);
        let at = || self.char_position(ident.span.start);
        if let Some(found) = self.find_column(None, &name).map_err(|e| e.at(at()))? {
            return Ok(found);
        }
        let keyword = || self.keyword_function(&name);
        let keyword = ident.quote_style.is_none().then(keyword).flatten();
        keyword.ok_or_else(|| PgError::missing("column", &name).at(at()))
    }

    pub(super) fn compound(&mut self, parts: &[Ident]) -> Result<TypedExpression> {
        let names: Vec<String> = parts.iter().map(fold).collect();
        let [table, column] = match names.as_slice() {
            [table, column] | [_, table, column] => [table, column],
            _ => bail!(unsupported: "the name {}", names.join(".")),
        };
        if let Some(found) = self.find_column(Some(table), column)? {
            return Ok(found);
        }
        let mut items = self.scopes.iter().flat_map(|scope| &scope.items);
        let error = if items.any(|item| item.alias == *table) {
            pg_error!("42703": "column {table}.{column} does not exist")
        } else {
            pg_error!("42P01": "missing FROM-clause entry for table \"{table}\"")
        };
        Err(error.at(self.char_position(parts[0].span.start)))
    }

    /// Finds the column with this name in the innermost scope that has one.
    pub(crate) fn find_column(
        &self,
        table: Option<&str>,
        name: &str,
    ) -> Result<Option<TypedExpression>> {
        for scope in self.scopes.iter().rev() {
            let items = scope.items.iter().filter(|item| match table {
                Some(table) => item.alias == table,
                None => !item.merged.iter().any(|merged| merged == name),
            });
            let mut found = items.flat_map(|item| {
                let named = item.columns.iter().filter(|c| c.column.name == name);
                named.map(|column| item.reference(column))
            });
            match (found.next(), found.next()) {
                (None, _) => {}
                (found, None) => return Ok(found),
                _ => bail!("42702": "column reference \"{name}\" is ambiguous"),
            }
        }
        Ok(None)
    }
}

impl ScopeItem {
    /// Returns the SQLite expression that references a column of this FROM item.
    pub(crate) fn reference(&self, column: &ScopeColumn) -> TypedExpression {
        let name = quote(&column.physical);
        let sql = if self.bare { name } else { format!("{}.{name}", quote(&self.alias)) };
        TypedExpression {
            typmod: column.column.typmod,
            ..TypedExpression::new(sql, column.column.ty)
        }
    }
}
