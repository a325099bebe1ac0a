//! The simple query protocol: a query string with any number of statements, run in one transaction.

use std::sync::Arc;

use pgwire::messages::response::{CommandComplete, EmptyQueryResponse};
use sqlparser::ast::Statement as Tree;
use squall_postgres_sql::error::PgError;
use squall_postgres_sql::parse::{ParsedStatement, StatementForm};
use squall_postgres_sql::plan::{StatementAction, StatementPlan};

use super::response::{StatementResponse, row_description};
use super::{SessionStop, SqlSession};

impl SqlSession {
    pub(super) async fn simple_query(&mut self, sql: &str) -> Result<(), SessionStop> {
        self.reset_interrupts();
        let done = self.run_text(sql).await;
        self.report_error(done, Some(sql))?;
        self.ready();
        self.flush().await
    }

    async fn run_text(&mut self, sql: &str) -> Result<(), SessionStop> {
        self.start_statement();
        if self.is_wal_sender && self.replicate(sql).await? {
            return Ok(());
        }
        if let Some(prepared) = self.cached_plan(sql, &[]) {
            match self.run_and_send(&prepared).await {
                Err(stop) if stop.is_outdated() => {}
                done => return done,
            }
        }
        let statements = self.server.parse(sql)?;
        match &*statements {
            [] => {
                self.wire().put(&EmptyQueryResponse::new());
                self.end_implicit().await?;
                return Ok(());
            }
            [one] => {
                self.reject_if_aborted(one)?;
                return self.plan_and_send(sql, one, true).await;
            }
            _ => {}
        }
        for statement in statements.iter() {
            self.start_implicit();
            self.reject_if_aborted(statement)?;
            self.plan_and_send(sql, statement, false).await?;
        }
        self.end_implicit().await
    }

    async fn plan_and_send(
        &mut self,
        sql: &str,
        statement: &ParsedStatement,
        only_one: bool,
    ) -> Result<(), SessionStop> {
        loop {
            let prepared = self.plan(sql, statement, &[], only_one)?;
            match self.run_and_send(&prepared).await {
                Err(stop) if stop.is_outdated() => {}
                done => return done,
            }
        }
    }

    /// Returns the server's cached plan for this statement, if this session may use it.
    pub(super) fn cached_plan(
        &mut self,
        sql: &str,
        declared: &[u32],
    ) -> Option<Arc<StatementPlan>> {
        if !self.shares_plans() {
            return None;
        }
        self.server.plan(&self.database, sql, declared)
    }

    /// Rejects everything except COMMIT and ROLLBACK in a failed transaction block, before
    /// planning.
    pub(super) fn reject_if_aborted(&self, statement: &ParsedStatement) -> Result<(), PgError> {
        let ends = matches!(&statement.form, StatementForm::Tree(tree)
            if matches!(tree.as_ref(), Tree::Commit { .. } | Tree::Rollback { .. }));
        if self.transaction.failed() && !ends { Err(super::transaction::aborted()) } else { Ok(()) }
    }

    async fn run_and_send(&mut self, prepared: &StatementPlan) -> Result<(), SessionStop> {
        if !prepared.parameters.is_empty() {
            return Err(PgError::new("42P02", "there is no parameter $1").into());
        }
        let columns = prepared.columns();
        let StatementResponse { rows, tag, notices } = self.execute(prepared, &[], &[]).await?;
        let Some(wire) = &mut self.wire else {
            return Ok(());
        };
        for notice in &notices {
            wire.put_error(notice);
        }
        if !columns.is_empty() || matches!(prepared.action, StatementAction::Query { .. }) {
            wire.put(&row_description(columns, &[]));
            wire.output.unsplit(rows.data);
        }
        wire.put(&CommandComplete::new(tag));
        wire.flush_if_full().await?;
        Ok(())
    }
}
