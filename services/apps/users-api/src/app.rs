//! HTTP routes and handlers.

use std::sync::Arc;

use axum::Router;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Json, Response};
use axum::routing::get;
use serde_json::{Value, json};
use squall_clients::postgres::python_timestamp;
use squall_host::{Host, Shutdown};

use crate::config::{Config, HealthFormat, UsersDatabase};
use crate::database;
use crate::readiness::DatabaseReadiness;

const BODY_BYTES_MAX: usize = 1_024;

struct App {
    config: Config,
    host: Host,
    readiness: DatabaseReadiness,
}

/// Builds the router. `/ready` fails once shutdown is requested.
pub(crate) fn router(config: Config, host: Host, shutdown: Shutdown) -> Router {
    let readiness = DatabaseReadiness::new(host.clone(), &config, shutdown);
    Router::new()
        .route("/data", get(data))
        .route("/users", get(count_users).post(add_user))
        .route("/health", get(health))
        .route("/ready", get(ready))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .with_state(Arc::new(App { config, host, readiness }))
}

async fn health(State(app): State<Arc<App>>) -> Response {
    match app.config.health_format {
        HealthFormat::Text => "OK".into_response(),
        HealthFormat::Json => {
            Json(json!({ "status": "OK", "pod": app.config.backend_id })).into_response()
        }
    }
}

/// The readiness probe: returns 200 if the instance can serve requests, otherwise 503.
async fn ready(State(app): State<Arc<App>>) -> Response {
    let pod = &app.config.backend_id;
    match app.readiness.check().await {
        Ok(()) => Json(json!({ "ready": true, "pod": pod })).into_response(),
        Err(reason) => {
            let body = json!({ "ready": false, "reason": reason, "pod": pod });
            (StatusCode::SERVICE_UNAVAILABLE, Json(body)).into_response()
        }
    }
}

/// Handles `GET /data`. The JSON keys are in alphabetical order, as in the original.
async fn data(State(app): State<Arc<App>>) -> Response {
    let id = &app.config.backend_id;
    let question = ["SELECT now(), inet_server_addr()"];
    let [timestamp, address] = match app.query_row(&app.config.database, &question).await {
        Ok(row) => row,
        Err(reason) => return app.error_response(json!({ "error": reason })),
    };
    app.host.out.line(&format!("[{id}] -> Connected to PostgreSQL at {address}"));
    let body = json!({
        "backend_id": id,
        "postgres_ip": address,
        "timestamp": python_timestamp(&timestamp),
    });
    Json(body).into_response()
}

async fn count_users(State(app): State<Arc<App>>) -> Response {
    let pod = &app.config.backend_id;
    let question = ["SELECT count(*) FROM users"];
    match app.query_row(&app.config.database, &question).await {
        Ok([count]) => Json(json!({ "users": number(&count), "pod": pod })).into_response(),
        Err(reason) => app.error_response(json!({ "error": reason, "pod": pod })),
    }
}

/// Inserts a user whose name is the request body. Like psycopg2, it sends BEGIN, INSERT and COMMIT
/// in separate round trips.
async fn add_user(State(app): State<Arc<App>>, name: String) -> Response {
    let insert =
        format!("INSERT INTO users (name) VALUES ('{}') RETURNING id", name.replace('\'', "''"));
    let statements = ["BEGIN", &insert, "COMMIT"];
    let database = &app.config.write_database;
    let mut added = app.query_row(database, &statements).await;
    if added.is_err() && app.host.injected_bugs.has("users-api/repeats-inserts") {
        added = app.query_row(database, &statements).await;
    }
    let pod = &app.config.backend_id;
    match added {
        Ok([user]) => {
            let body = json!({ "id": number(&user), "pod": pod });
            (StatusCode::CREATED, Json(body)).into_response()
        }
        Err(reason) => app.error_response(json!({ "error": reason, "pod": pod })),
    }
}

impl App {
    /// Runs the statements and returns the first row. Logs any error.
    async fn query_row<const N: usize>(
        &self,
        database: &UsersDatabase,
        statements: &[&str],
    ) -> Result<[String; N], String> {
        let answer = database::query_row(&self.host, database, statements).await;
        answer.map_err(|error| {
            let id = &self.config.backend_id;
            self.host.out.line(&format!("[{id}] ERROR -> {error}"));
            error.to_string()
        })
    }

    /// Builds the response for a database error.
    fn error_response(&self, body: Value) -> Response {
        let status = if self.host.injected_bugs.has("users-api/errors-are-200") {
            StatusCode::OK
        } else {
            self.config.error_status
        };
        (status, Json(body)).into_response()
    }
}

fn number(text: &str) -> Value {
    text.parse::<i64>().map_or(Value::Null, Value::from)
}
