//! Configures a test's HTTP load clients: requests, rate and timeout.

use std::ops::RangeInclusive;
use std::time::Duration;

use http::{HeaderName, HeaderValue, Method};
use squall_host::Diagnostic;
use squall_scenario::file::client::{
    BodyTemplate, FlowRequest, OperationTemplate, OperationValue, PAUSE_MIN, StatusRange,
};
use squall_scenario::file::{self, HttpUrl, RequestPace, ResponseExtractor};

use crate::test::{located, report_error};

/// A builder for an HTTP load client, returned by [`Test::client`](crate::Test::client).
pub struct Client<'a> {
    pub(crate) client: &'a mut file::ScenarioClient,
    pub(crate) problems: &'a mut Vec<Diagnostic>,
}

impl Client<'_> {
    /// Sends `per_s` requests per second without waiting for responses (open loop). Default: 10.
    #[track_caller]
    pub fn rate(mut self, per_s: u32) -> Self {
        match Duration::from_secs(1).checked_div(per_s) {
            Some(period) if !period.is_zero() => self.client.pace = RequestPace::Open { period },
            _ => self.problem(
                "invalid rate: expected at least 1 request per second",
                "remove the client",
            ),
        }
        self.client.users = 1;
        self
    }

    /// Runs `users` concurrent users. Each sends a request, waits for the response, and then waits
    /// for `pause`, which must be at least 1 ms (closed loop).
    #[track_caller]
    pub fn users(mut self, users: u32, pause: Duration) -> Self {
        if pause < PAUSE_MIN {
            let message =
                "without a pause, refused requests would loop without advancing virtual time";
            self.problem(message, "use a pause of at least 1 ms");
        } else if users == 0 {
            self.problem("a client needs at least one user", "remove the client");
        } else {
            self.client.pace = RequestPace::Closed { pause };
            self.client.users = users;
        }
        self
    }

    /// Sets the request method and body. Default: `GET` without a body.
    pub fn method(self, method: Method, body: &str) -> Self {
        for request in self.client.requests_mut() {
            request.method = method.clone();
            request.body = BodyTemplate::Text(body.to_owned());
        }
        self
    }

    /// Adds a request header.
    #[track_caller]
    pub fn header(mut self, name: &str, value: &str) -> Self {
        match (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            (Ok(name), Ok(value)) => {
                for request in self.client.requests_mut() {
                    request.headers.push((name.clone(), value.clone()));
                }
            }
            _ => self.problem(
                &format!("`{name}: {value}` is not a valid header"),
                "use letters, digits and `-` for its name, visible characters for its value",
            ),
        }
        self
    }

    /// Sets the request timeout, measured from name resolution to the end of the response. Default:
    /// 30s.
    pub fn timeout(self, timeout: Duration) -> Self {
        self.client.timeout = timeout;
        self
    }

    /// Retries a request up to `retries` times if it gets no response or a status of 500 or above.
    /// Default: 0.
    pub fn retries(self, retries: u32) -> Self {
        self.client.retries = retries;
        self
    }

    /// Declares that these error statuses, in addition to 400 to 499, guarantee that a request had
    /// no effect. The outcome of any other error status is indeterminate.
    pub fn no_effect(self, statuses: RangeInclusive<u16>) -> Self {
        self.client.no_effect.push(StatusRange(*statuses.start(), *statuses.end()));
        self
    }

    /// Records each request and its retries as one operation for the history checkers. `value` is a
    /// JSON path into the response, as in `operation("read", "$.orders[*].id")`, or the value that
    /// is written, as in `operation("add", "${id}")` or `operation("add", "1")`.
    #[track_caller]
    pub fn operation(mut self, f: &str, value: &str) -> Self {
        let value = if value.starts_with('$') && !value.starts_with("${") {
            self.parse_json_path(value).map(OperationValue::Output)
        } else {
            Some(OperationValue::Input(value.into()))
        };
        let operation = value.map(|value| OperationTemplate {
            f: f.to_owned(),
            value,
            key: Default::default(),
            node: None,
            confirmed_by: None,
        });
        self.client.requests_mut().for_each(|request| request.operation.clone_from(&operation));
        self
    }

    /// Reuses connections for multiple requests.
    pub fn keep_alive(self) -> Self {
        self.client.keep_alive = true;
        self
    }

    /// Sets the JSON path of the response field that identifies the backend, such as
    /// `$.backend_id`.
    #[track_caller]
    pub fn backend(mut self, path: &str) -> Self {
        self.client.backend = self.parse_json_path(path);
        self
    }

    /// Sets the JSON path of a numeric response field, such as `$.orders`, for invariants that
    /// compare reads with writes.
    #[track_caller]
    pub fn value(mut self, path: &str) -> Self {
        self.client.value = self.parse_json_path(path);
        self
    }

    #[track_caller]
    fn parse_json_path(&mut self, path: &str) -> Option<ResponseExtractor> {
        let found = ResponseExtractor::json(path);
        if found.is_none() {
            let message = format!("`{path}` is not a valid JSON path");
            self.problem(&message, "write `$.backend_id` for the key `backend_id` of the response");
        }
        found
    }

    #[track_caller]
    fn problem(&mut self, message: &str, help: &str) {
        report_error(self.problems, message, help);
    }
}

/// Returns a client that sends 10 `GET` requests per second.
#[track_caller]
pub(crate) fn client(
    name: &str,
    url: &str,
    problems: &mut Vec<Diagnostic>,
) -> file::ScenarioClient {
    // A placeholder from RFC 5737's documentation range. It is used only if the URL is invalid, so
    // no run sees it.
    let placeholder =
        HttpUrl { is_https: false, host: "192.0.2.1".to_owned(), port: 80, path: "/".to_owned() };
    let target = match HttpUrl::parse(url) {
        Ok(target) => target,
        Err(why) => {
            let message = format!("`{url}` is not a valid client URL: {why}");
            report_error(problems, &message, "write for example http://api/");
            placeholder
        }
    };
    let request = FlowRequest::new(Method::GET, located(target));
    let pace = RequestPace::Open { period: Duration::from_millis(100) };
    file::ScenarioClient::new(located(name.to_owned()), request, pace)
}
