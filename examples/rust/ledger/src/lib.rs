//! A ledger whose balances sum to zero.

use std::time::Duration;

use axum::routing::{get, post};
use axum::{Json, Router, extract::State, http::StatusCode};
use squall_host::{Diagnostics, Host, ProcessSpec, Program, ProgramInfo, Shutdown};
use tokio_postgres::{Client, Error, NoTls};

#[derive(serde::Deserialize, serde::Serialize)]
pub struct Transfer {
    pub from: i64,
    pub to: i64,
    pub amount: i64,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Commit {
    Together,
    /// A bug: each update is its own transaction.
    Separately,
}

/// Reads the arguments, environment and files of the process from `spec`.
pub fn load(spec: &ProcessSpec) -> Result<Program, Diagnostics> {
    Ok(program(spec, Commit::Together))
}

pub fn program(spec: &ProcessSpec, commit: Commit) -> Program {
    let url = spec.env.get("DATABASE_URL").cloned().unwrap_or_default();
    Program::new(ProgramInfo::default(), move |host, shutdown| {
        run(Ledger { host, url: url.clone(), commit }, shutdown)
    })
}

#[derive(Clone)]
struct Ledger {
    host: Host,
    url: String,
    commit: Commit,
}

async fn run(ledger: Ledger, shutdown: Shutdown) -> std::io::Result<()> {
    let listener = ledger.host.net.listen(([0, 0, 0, 0], 8000).into())?;
    let app = Router::new().route("/balances", get(balances)).route("/transfers", post(transfer));
    let stopped = async move { shutdown.requested().await };
    axum::serve(listener, app.with_state(ledger)).with_graceful_shutdown(stopped).await
}

async fn balances(State(ledger): State<Ledger>) -> Result<Json<Vec<i64>>, StatusCode> {
    with_database(&ledger, async |db| {
        let rows = db.query("SELECT balance FROM accounts ORDER BY id", &[]).await?;
        Ok(Json(rows.iter().map(|row| row.get(0)).collect()))
    })
    .await
}

async fn transfer(
    State(ledger): State<Ledger>,
    Json(it): Json<Transfer>,
) -> Result<(), StatusCode> {
    const ADD: &str = "UPDATE accounts SET balance = balance + $2 WHERE id = $1";
    let mut updates = [(it.from, -it.amount), (it.to, it.amount)];
    updates.sort(); // a fixed order of row locks prevents deadlocks
    let commit = ledger.commit;
    with_database(&ledger, async move |db| {
        if commit == Commit::Together {
            db.batch_execute("BEGIN").await?;
        }
        for (account, amount) in updates {
            db.execute(ADD, &[&account, &amount]).await?;
        }
        db.batch_execute("COMMIT").await
    })
    .await
}

async fn with_database<T>(
    ledger: &Ledger,
    work: impl AsyncFnOnce(Client) -> Result<T, Error>,
) -> Result<T, StatusCode> {
    let attempt = async {
        let (net, config) = (&ledger.host.net, ledger.url.parse()?);
        let (client, connection) = squall_clients::postgres::connect(net, &config, NoTls).await?;
        tokio::spawn(connection);
        work(client).await
    };
    let result = tokio::time::timeout(Duration::from_secs(2), attempt).await;
    result.ok().and_then(Result::ok).ok_or(StatusCode::INTERNAL_SERVER_ERROR)
}
