//! HTTP client for the notes service. It uses a `reqwest`-compatible API on top of the host's
//! network.

use std::time::Duration;

use squall_clients::reqwest::{self, Error};
use squall_host::Host;

use crate::Notes;

/// Timeout for a whole request, including the primary's requests to the backup.
const TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct Client {
    http: reqwest::Client,
    notes: String,
}

impl Client {
    /// Creates a client for the instance at `address` (`HOST:PORT`).
    pub fn new(host: &Host, address: &str) -> Self {
        Self {
            http: reqwest::Client::new(&host.net).timeout(TIMEOUT),
            notes: format!("http://{address}/notes"),
        }
    }

    /// Writes a note. The note is durable once this returns `Ok`.
    pub async fn put(&self, id: &str, text: &str) -> Result<(), Error> {
        let request = self.http.put(format!("{}/{id}", self.notes));
        let answer = request.body(text.to_owned()).send().await?;
        answer.error_for_status().map(drop)
    }

    pub async fn all(&self) -> Result<Notes, Error> {
        let answer = self.http.get(&self.notes).send().await?;
        answer.error_for_status()?.json().await
    }
}
