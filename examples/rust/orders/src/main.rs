//! An ordinary axum and sqlx service. It stores orders in an outbox, and ships them in the background.
#![allow(clippy::disallowed_types)] // it uses real sockets

use std::time::Duration;

use axum::routing::{get, post};
use axum::{Json, Router, extract::State, http::StatusCode};
use sqlx::{PgPool, query, query_scalar};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let pool = PgPool::connect_lazy(&std::env::var("DATABASE_URL")?)?;
    let app = Router::new().route("/orders", post(order)).route("/shipments", get(shipments));
    let app = app.with_state(pool.clone());

    tokio::spawn(async move {
        loop {
            ship(&pool).await.unwrap_or_else(|error| eprintln!("cannot ship: {error}"));
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    });
    Ok(axum::serve(tokio::net::TcpListener::bind("0.0.0.0:8080").await?, app).await?)
}

async fn order(State(pool): State<PgPool>, id: String) -> Result<(), StatusCode> {
    let result = query("INSERT INTO outbox VALUES ($1)").bind(id).execute(&pool).await;
    result.map(drop).map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)
}

async fn shipments(State(pool): State<PgPool>) -> Result<Json<Vec<String>>, StatusCode> {
    let result = query_scalar("SELECT order_id FROM shipments").fetch_all(&pool).await;
    result.map(Json).map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)
}

async fn ship(pool: &PgPool) -> sqlx::Result<()> {
    for id in query_scalar::<_, String>("SELECT id FROM outbox").fetch_all(pool).await? {
        let mut tx = pool.begin().await?;
        query("INSERT INTO shipments VALUES ($1)").bind(&id).execute(&mut *tx).await?;
        if std::env::var_os("FIXED").is_none() {
            tx.commit().await?; // the bug: the two statements have separate commits
            tx = pool.begin().await?;
        }
        query("DELETE FROM outbox WHERE id = $1").bind(&id).execute(&mut *tx).await?;
        tx.commit().await?;
    }
    Ok(())
}
