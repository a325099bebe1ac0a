//! Requests to this member's HA loop: `POST /restart`, `/reload` and `/reinitialize`.
//!
//! Out of scope: scheduled and conditional restarts, which real Patroni supports.

use std::time::Duration;

use axum::response::Response;
use http::StatusCode;
use serde_json::{Map, Value};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::json::as_text;
use super::{ApiError, PatroniApi, query, text_response};
use crate::view::{AgentRequest, ApiReply};

/// Number of HA cycles to wait for the HA loop to handle an API request. It handles requests only
/// between cycles.
const WAIT_CYCLES: u64 = 2;
/// How long to wait for a reload reply. The reload happens even without one.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(2);

impl PatroniApi {
    /// Handles `POST /restart`.
    pub(super) async fn restart(&self, asked: Map<String, Value>) -> Result<Response, ApiError> {
        let mut timeout_s = self.dynamic(|config| config.primary_start_timeout);
        for (name, value) in asked {
            timeout_s = match (name.as_str(), query::seconds(&as_text(&value))) {
                ("timeout", Some(seconds)) if seconds > 0 => seconds,
                ("timeout", _) => {
                    let text = "Timeout should be a positive number of seconds".to_owned();
                    return Err(ApiError::Message(StatusCode::BAD_REQUEST, text));
                }
                (other, _) => return Err(unsupported_field(other)),
            };
        }
        let wait = Duration::from_secs(timeout_s) + self.loop_timeout();
        Ok(self.call_loop(AgentRequest::Restart, wait, "restart").await)
    }

    pub(super) async fn reload(&self) -> Result<Response, ApiError> {
        let (reply, output) = oneshot::channel();
        if !self.view.try_send(AgentRequest::Reload(reply)) {
            return Err(StatusCode::SERVICE_UNAVAILABLE.into());
        }
        let output = timeout(RELOAD_TIMEOUT, output).await;
        Ok(match output {
            Ok(Ok(reply)) => reply_response(reply),
            _ => text_response(StatusCode::ACCEPTED, "reload scheduled"),
        })
    }

    pub(super) async fn reinitialize(
        &self,
        asked: Map<String, Value>,
    ) -> Result<Response, ApiError> {
        let force = match asked.get("force") {
            Some(Value::Bool(force)) => *force,
            Some(Value::String(word)) => {
                matches!(&*word.to_lowercase(), "on" | "true" | "yes" | "1")
            }
            Some(Value::Number(number)) => number.as_i64() == Some(1),
            _ => false,
        };
        let request = |reply| AgentRequest::Reinitialize { force, reply };
        Ok(self.call_loop(request, self.loop_timeout(), "reinitialize").await)
    }

    /// Sends a request to the HA loop and waits up to `wait` for its reply.
    async fn call_loop(
        &self,
        request: impl FnOnce(oneshot::Sender<ApiReply>) -> AgentRequest,
        wait: Duration,
        what: &str,
    ) -> Response {
        let (reply, output) = oneshot::channel();
        if !self.view.try_send(request(reply)) {
            let text = format!("{what} failed: too many requests wait already");
            return text_response(StatusCode::SERVICE_UNAVAILABLE, text);
        }
        let text = match timeout(wait, output).await {
            Ok(Ok(reply)) => return reply_response(reply),
            Ok(Err(_)) => format!("{what} failed"),
            Err(_) => format!("{what} status unknown"),
        };
        text_response(StatusCode::SERVICE_UNAVAILABLE, text)
    }

    /// Returns the maximum time until the HA loop handles a request.
    fn loop_timeout(&self) -> Duration {
        let round_s = self.dynamic(|config| config.loop_wait + config.retry_timeout);
        Duration::from_secs(WAIT_CYCLES * round_s)
    }
}

fn reply_response(ApiReply { status, text }: ApiReply) -> Response {
    let status = StatusCode::from_u16(status);
    text_response(status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), text)
}

/// Builds the error for a request field that only real Patroni supports.
pub(super) fn unsupported_field(part: &str) -> ApiError {
    let text = format!("`{part}` is not supported by the Patroni emulator");
    ApiError::Unsupported(StatusCode::NOT_IMPLEMENTED, text)
}
