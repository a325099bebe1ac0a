//! HTTP routes: `/healthz`, `/metrics`, `POST /stop`.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::Router;
use axum::http::StatusCode;
use axum::routing::{get, post};
use squall_host::Trigger;
use squall_host::metrics::MetricsPage;

use crate::app::PostgresWorkload;

pub(crate) fn router(app: &Arc<PostgresWorkload>, stop: Trigger) -> Router {
    let app = app.clone();
    Router::new()
        .route("/healthz", get(async || "ok\n"))
        .route("/metrics", get(async move || metrics(&app)))
        .route(
            "/stop",
            post(async move || {
                stop.request();
                (StatusCode::ACCEPTED, "stopping\n")
            }),
        )
}

fn metrics(app: &PostgresWorkload) -> MetricsPage {
    let mut page = MetricsPage::default();
    let help = "Writes, by member and outcome.";
    let mut writes = page.family("pg_witness_writes_total", "counter", help);
    for (member, counts) in app.config.members.iter().zip(&app.counts) {
        for (end, count) in [
            ("done", &counts.done),
            ("refused", &counts.refused),
            ("unknown", &counts.unknown),
            ("away", &counts.unreachable),
        ] {
            writes.sample(&[("member", &member.name), ("end", end)], count.get());
        }
    }
    let finished = u8::from(app.finished.load(Ordering::Relaxed));
    page.gauge("pg_witness_finished", "1 when the workload has finished.", finished);
    page
}
