//! Sends one request to an entry point.

use std::time::Duration;

use bytes::Bytes;
use http::{HeaderValue, Request, Response, header};
use squall_host::Mutex;
use squall_host::net::Net;
use squall_learn::{ApiTransport, ProbeActivity};
use squall_platform_simulated::TrafficLog;
use squall_record::Failure;
use squall_runner::client::send_once;
use squall_scenario::file::HttpUrl;
use tokio::time::Instant;

use crate::entry::EntryPoint;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
pub(crate) struct EntryTransport<'a> {
    pub(crate) net: &'a Net,
    pub(crate) entry: &'a EntryPoint,
    /// After this time, every request fails immediately.
    pub(crate) deadline: Instant,
    pub(crate) traffic: &'a TrafficLog,
    pub(crate) activities: &'a Mutex<Vec<(Duration, ProbeActivity)>>,
}

impl EntryTransport<'_> {
    pub(crate) async fn get(self, path: &str) -> Result<Response<Bytes>, Failure> {
        self.request(&format!("{}{path}", self.entry.origin), Request::default()).await
    }

    /// Sends a request with the same default headers as a scenario's client.
    async fn request(
        self,
        url: &str,
        mut request: Request<Bytes>,
    ) -> Result<Response<Bytes>, Failure> {
        let url = HttpUrl::parse(url).map_err(|_| Failure::Other)?;
        let timeout = REQUEST_TIMEOUT.min(self.deadline.saturating_duration_since(Instant::now()));
        if timeout.is_zero() {
            return Err(Failure::Timeout);
        }
        *request.uri_mut() = url.path.parse().map_err(|_| Failure::Other)?;
        let host = self.entry.host.clone().unwrap_or_else(|| url.authority());
        let headers = request.headers_mut();
        headers.insert(header::HOST, host.try_into().map_err(|_| Failure::Other)?);
        headers.entry(header::USER_AGENT).or_insert(HeaderValue::from_static("squall"));
        headers.entry(header::ACCEPT).or_insert(HeaderValue::from_static("*/*"));
        send_once(self.net, &url, &request, timeout).await
    }
}

impl ApiTransport for EntryTransport<'_> {
    async fn send(&mut self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, String> {
        let url = request.uri().to_string();
        let response = self.request(&url, request.map(Bytes::from)).await;
        response.map(|response| response.map(Vec::from)).map_err(|failure| failure.to_string())
    }

    fn start_activity(&mut self, activity: ProbeActivity) {
        self.activities.lock().push((self.traffic.last_event(), activity));
    }
}
