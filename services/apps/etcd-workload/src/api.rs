//! HTTP routes: `/healthz`, `/metrics`, `POST /stop`.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::Router;
use axum::http::StatusCode;
use axum::routing::{get, post};
use squall_host::Trigger;
use squall_host::metrics::MetricsPage;

use crate::app::EtcdWorkload;

pub(crate) fn router(app: &Arc<EtcdWorkload>, stop: Trigger) -> Router {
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

fn metrics(app: &EtcdWorkload) -> MetricsPage {
    let counts = &app.counts;
    let mut page = MetricsPage::default();
    let help = "Operations, by outcome.";
    let mut operations = page.family("witness_operations_total", "counter", help);
    for (end, count) in [
        ("done", &counts.done),
        ("refused", &counts.refused),
        ("unknown", &counts.unknown),
        ("skipped", &counts.skipped),
    ] {
        operations.sample(&[("end", end)], count.get());
    }
    let help = "The last revision that the watch delivered.";
    page.gauge("witness_watch_revision", help, app.seen());
    let finished = u8::from(counts.finished.load(Ordering::Relaxed));
    page.gauge("witness_finished", "1 when the workload has finished.", finished);
    page
}
