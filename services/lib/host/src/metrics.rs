//! Counters and the Prometheus text exposition format (version 0.0.4).

use std::fmt::{Display, Write as _};
use std::sync::atomic::{AtomicU64, Ordering};

use axum::response::{IntoResponse, Response};
use http::header::CONTENT_TYPE;

/// A monotonically increasing counter.
#[derive(Debug, Default)]
pub struct MetricCounter(AtomicU64);

impl MetricCounter {
    /// Increments the counter by one.
    pub fn add(&self) {
        self.add_many(1);
    }

    /// Increments the counter by `count`.
    pub fn add_many(&self, count: u64) {
        self.0.fetch_add(count, Ordering::Relaxed);
    }

    /// Returns the current value.
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// A builder for the response to `GET /metrics`.
#[derive(Default)]
pub struct MetricsPage(String);

impl MetricsPage {
    /// Writes a counter without labels.
    pub fn counter(&mut self, name: &str, help: &str, value: impl Display) {
        self.family(name, "counter", help).sample(&[], value);
    }

    /// Writes a gauge without labels.
    pub fn gauge(&mut self, name: &str, help: &str, value: impl Display) {
        self.family(name, "gauge", help).sample(&[], value);
    }

    /// Starts a metric family with labelled samples. `kind` is `counter`, `gauge`, `histogram` or
    /// `untyped`.
    pub fn family<'a>(&'a mut self, name: &'a str, kind: &str, help: &str) -> Family<'a> {
        let help = help.replace('\\', "\\\\").replace('\n', "\\n");
        // Writing to a `String` cannot fail.
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} {kind}");
        Family { page: self, name }
    }

    /// Returns the rendered page.
    pub fn text(self) -> String {
        self.0
    }
}

impl IntoResponse for MetricsPage {
    fn into_response(self) -> Response {
        let kind = "text/plain; version=0.0.4; charset=utf-8";
        ([(CONTENT_TYPE, kind)], self.0).into_response()
    }
}

/// A writer for the samples of one metric family.
pub struct Family<'a> {
    page: &'a mut MetricsPage,
    name: &'a str,
}

impl Family<'_> {
    /// Writes one sample.
    pub fn sample(&mut self, labels: &[(&str, &str)], value: impl Display) {
        self.part("", labels, value);
    }

    /// Writes one histogram sample with the suffix `part`: `_bucket`, `_sum` or `_count`.
    pub fn part(&mut self, part: &str, labels: &[(&str, &str)], value: impl Display) {
        let text = &mut self.page.0;
        text.push_str(self.name);
        text.push_str(part);
        for (i, (label, value)) in labels.iter().enumerate() {
            let before = if i == 0 { '{' } else { ',' };
            let _ = write!(text, "{before}{label}=\"{}\"", escaped(value));
        }
        let end = if labels.is_empty() { "" } else { "}" };
        let _ = writeln!(text, "{end} {value}");
    }
}

fn escaped(value: &str) -> String {
    value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_quoted() {
        let mut page = MetricsPage::default();
        page.gauge("pg_up", "Whether.", 1.0);
        let mut family = page.family("x", "counter", "Y.");
        family.sample(&[("a", "b\"c\\\n"), ("d", "")], 0.5);
        let text = "# HELP pg_up Whether.\n# TYPE pg_up gauge\npg_up 1\n# HELP x Y.\n# TYPE x counter\n\
                    x{a=\"b\\\"c\\\\\\n\",d=\"\"} 0.5\n";
        assert_eq!(page.text(), text);
    }
}
