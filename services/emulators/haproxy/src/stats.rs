//! The statistics page (`stats enable` in `mode http`).
//!
//! | module | purpose |
//! |---|---|
//! | this module | authentication and format selection |
//! | [`rows`] | the values of each frontend, backend and server, by HAProxy column name |
//! | [`csv`], [`html`] | output formats |

mod csv;
mod html;
mod rows;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::Method;
use http::header::{AUTHORIZATION, HeaderValue, REFRESH, WWW_AUTHENTICATE};
use squall_http1::RequestHead;

use crate::config::responses::BufferedResponse;
use crate::config::stats::StatsConfig;
use crate::frontend::HaproxyProcess;

/// Returns the response to a statistics request, or `None` if the request is for another URI.
pub(crate) fn handle_request(
    config: &StatsConfig,
    process: &HaproxyProcess,
    head: &RequestHead,
) -> Option<BufferedResponse> {
    let rest = head.target.strip_prefix(config.uri.as_str())?;
    if !authorised(config, head.headers.get(AUTHORIZATION)) {
        let mut answer = BufferedResponse::standard(401);
        let challenge = format!("Basic realm=\"{}\"", config.realm.replace('"', "'"));
        if let Ok(challenge) = HeaderValue::from_str(&challenge) {
            answer.head.headers.insert(WWW_AUTHENTICATE, challenge);
        }
        return Some(answer);
    }
    if head.method != Method::GET && head.method != Method::HEAD {
        return Some(BufferedResponse::standard(403));
    }
    if rest.contains(";json") {
        process.report_unsupported("statistics as JSON");
        return Some(BufferedResponse::standard(501));
    }
    let rows = rows::collect_rows(process);
    if rest.contains(";csv") {
        return Some(BufferedResponse::new(200, "OK", "text/plain", csv::write(&rows)));
    }
    let mut answer =
        BufferedResponse::new(200, "OK", "text/html", html::write(config, process, &rows));
    let refresh = config.refresh.filter(|_| !rest.contains(";norefresh"));
    if let Some(refresh) = refresh {
        let seconds = HeaderValue::from(refresh.as_secs());
        answer.head.headers.insert(REFRESH, seconds);
    }
    Some(answer)
}

fn authorised(config: &StatsConfig, header: Option<&HeaderValue>) -> bool {
    if config.auth.is_empty() {
        return true;
    }
    let given = header.and_then(|value| value.to_str().ok());
    let given = given.and_then(|value| value.strip_prefix("Basic "));
    let given = given.map(str::trim);
    config.auth.iter().any(|auth| given == Some(BASE64_STANDARD.encode(auth).as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stats_auth_requires_configured_credentials() {
        let mut config = StatsConfig::default();
        assert!(authorised(&config, None));
        config.auth = vec!["admin:pw".to_owned(), "other:pw2".to_owned()];
        let given = |text| authorised(&config, Some(&HeaderValue::from_static(text)));
        assert!(given("Basic YWRtaW46cHc="));
        assert!(given("Basic  b3RoZXI6cHcy "));
        for wrong in ["", "Basic ", "Basic YWRtaW46cHc", "Bearer YWRtaW46cHc="] {
            assert!(!given(wrong), "{wrong}");
        }
        assert!(!authorised(&config, None));
    }
}
