//! Two services in one binary: `rates` returns the price of a parcel, and `parcels` stores parcels.
//!
//! They use multi-threaded tokio, axum, sqlx and reqwest, with no Squall-specific code.

use std::env;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use serde_json::{Value, json};
use sqlx::postgres::{PgPool, PgPoolOptions};

type BoxError = Box<dyn std::error::Error + Send + Sync>;

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    let app = match env::args().nth(1).as_deref() {
        Some("rates") => Router::new().route("/rate", get(async || Json(json!({"cents": 499})))),
        Some("parcels") => parcels().await?,
        _ => return Err("usage: plain rates|parcels".into()),
    };
    #[allow(clippy::disallowed_types)] // this example deliberately uses a real socket
    let listener = tokio::net::TcpListener::bind("0.0.0.0:8080").await?;
    println!("listening on 8080");
    Ok(axum::serve(listener, app).await?)
}

#[derive(Clone)]
struct Parcels {
    database: PgPool,
    http: reqwest::Client,
}

async fn parcels() -> Result<Router, BoxError> {
    let pool = PgPoolOptions::new().max_connections(5).acquire_timeout(Duration::from_secs(3));
    let database = pool.connect_lazy(&env::var("DATABASE_URL")?)?;
    let create =
        "CREATE TABLE IF NOT EXISTS parcels (id bigserial PRIMARY KEY, cents int NOT NULL)";
    while let Err(error) = sqlx::query(create).execute(&database).await {
        println!("waits for the database: {error}");
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let http = reqwest::Client::builder().timeout(Duration::from_secs(2)).build()?;
    let routes = get(count).post(take);
    Ok(Router::new().route("/parcels", routes).with_state(Parcels { database, http }))
}

type Answer = (StatusCode, Json<Value>);

fn unavailable(error: impl std::fmt::Display) -> Answer {
    (StatusCode::SERVICE_UNAVAILABLE, Json(json!({"error": error.to_string()})))
}

async fn count(State(parcels): State<Parcels>) -> Result<Answer, Answer> {
    let count = sqlx::query_scalar::<_, i64>("SELECT count(*) FROM parcels");
    let count = count.fetch_one(&parcels.database).await.map_err(unavailable)?;
    Ok((StatusCode::OK, Json(json!({"parcels": count}))))
}

async fn take(State(parcels): State<Parcels>) -> Result<Answer, Answer> {
    let rate = parcels.http.get("http://rates:8080/rate").send().await.map_err(unavailable)?;
    let rate: Value = rate.json().await.map_err(unavailable)?;
    let cents = rate["cents"].as_i64().unwrap_or_default() as i32;
    let insert =
        sqlx::query_scalar::<_, i64>("INSERT INTO parcels (cents) VALUES ($1) RETURNING id")
            .bind(cents);
    let id = insert.fetch_one(&parcels.database).await.map_err(unavailable)?;
    Ok((StatusCode::CREATED, Json(json!({"id": id, "cents": cents}))))
}
