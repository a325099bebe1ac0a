//! Translates GROUP BY, and checks that ungrouped columns appear only inside aggregates.

use sqlparser::ast::{Expr, GroupByExpr};

use super::order::ordinal;
use crate::error::{Result, bail, pg_error};
use crate::translate::{ScopeColumn, Translator, TypedExpression, fold, reject_if};

impl Translator<'_> {
    pub(super) fn group_by(
        &mut self,
        group_by: &GroupByExpr,
        outputs: &[(TypedExpression, String)],
    ) -> Result<Vec<TypedExpression>> {
        let GroupByExpr::Expressions(terms, modifiers) = group_by else {
            bail!(unsupported: "GROUP BY ALL");
        };
        reject_if(!modifiers.is_empty(), "a modifier of GROUP BY")?;
        let mut groups = Vec::new();
        for term in terms {
            let output = if let Some(i) = ordinal(term) {
                let output = i.checked_sub(1).and_then(|i| outputs.get(i));
                let missing = || pg_error!("42P10": "GROUP BY position {i} is not in select list");
                Some(output.ok_or_else(missing)?)
            } else if let Expr::Identifier(ident) = term {
                // An input column takes precedence over an output column of the same name.
                let name = fold(ident);
                let is_input = self.find_column(None, &name)?.is_some();
                outputs.iter().find(|(_, output)| !is_input && *output == name)
            } else {
                None
            };
            groups.push(match output {
                Some((typed, _)) => typed.clone(),
                None => self.expression(term)?,
            });
        }
        Ok(groups)
    }

    /// Fails if a grouped query uses a column that is neither grouped nor inside an aggregate.
    pub(super) fn check_grouping<'s>(
        &self,
        expressions: impl Iterator<Item = &'s str>,
        groups: &[TypedExpression],
    ) -> Result<()> {
        // Remove the longest expressions first, because they may contain shorter ones.
        let longest_first = |sql: &String| std::cmp::Reverse(sql.len());
        let without = |sql: &str, known: &[String]| {
            let known = known.iter().filter(|known| !known.is_empty());
            known.fold(sql.to_owned(), |sql, known| sql.replace(known, ""))
        };
        let mut whole = self.group_exempt.clone();
        whole.sort_by_key(longest_first);
        let mut groups: Vec<String> = groups.iter().map(|g| without(&g.sql, &whole)).collect();
        groups.sort_by_key(longest_first);
        for sql in expressions {
            let sql = without(&without(sql, &whole), &groups);
            for item in self.items() {
                let is_group = |column: &ScopeColumn| groups.contains(&item.reference(column).sql);
                let of_key = |c: &&ScopeColumn| item.key.contains(&c.column.name);
                // All columns of a table are functionally dependent on its primary key.
                if !item.key.is_empty() && item.columns.iter().filter(of_key).all(is_group) {
                    continue;
                }
                let mut columns = item.columns.iter();
                if let Some(column) = columns.find(|c| sql.contains(&item.reference(c).sql)) {
                    let name = format!("{}.{}", item.alias, column.column.name);
                    bail!(
                        "42803": "column \"{name}\" must appear in the GROUP BY clause or be used in an aggregate function"
                    );
                }
            }
        }
        Ok(())
    }
}
