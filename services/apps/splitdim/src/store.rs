//! The key-value store's API (scenarios/splitdim/README.md, "The store"): get, put, list, reset,
//! transaction.
//!
//! Out of scope: retries, because only the caller can decide whether one is safe.

use std::borrow::Cow;

use axum::http::{HeaderValue, StatusCode};
use serde::{Deserialize, Serialize};
use squall_clients::http::percent_encode;

use crate::client::{CallError, StoreCall, StoreClient, StoreResponse};

/// A key with its value and version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoreEntry<'a> {
    pub(crate) key: Cow<'a, str>,
    pub(crate) value: Cow<'a, str>,
    /// The number of writes to the key, or 0 if it is absent.
    pub(crate) version: i64,
}

/// The response body of `GET /api/get`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct Versioned {
    pub(crate) value: String,
    pub(crate) version: i64,
}

/// The reason a store request failed or was not confirmed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StoreError {
    #[error("HTTP error: {0}")]
    Call(#[from] CallError),
    #[error("HTTP status {0}")]
    Status(StatusCode),
    /// The status was 200 but the body is invalid.
    #[error("cannot read the store's response: {0}")]
    BadResponse(String),
}

pub(crate) struct BalanceStore {
    pub(crate) client: StoreClient,
}

impl BalanceStore {
    /// Returns a key's value and version. An absent key has an empty value and version 0.
    pub(crate) async fn get(&self, key: &str) -> Result<Versioned, StoreError> {
        let call = StoreCall::get(format!("/api/get?id={}", percent_encode(key)));
        parse_response(&require_ok(self.client.call(&call).await?)?)
    }

    /// Writes an entry if its version matches the stored one.
    pub(crate) async fn put(&self, entry: &StoreEntry<'_>) -> Result<(), StoreError> {
        let call = StoreCall::post("/api/put", json(entry)?);
        require_ok(self.client.call(&call).await?).map(drop)
    }

    pub(crate) async fn list(&self) -> Result<Vec<StoreEntry<'static>>, StoreError> {
        parse_response(&require_ok(self.client.call(&StoreCall::get("/api/list")).await?)?)
    }

    pub(crate) async fn reset(&self) -> Result<(), StoreError> {
        require_ok(self.client.call(&StoreCall::get("/api/reset")).await?).map(drop)
    }
}

/// Builds a transaction request. The store writes all entries, or none if any version does not
/// match.
pub(crate) fn transaction(
    entries: &[StoreEntry<'_>],
    idempotency_key: HeaderValue,
) -> Result<StoreCall, StoreError> {
    let mut call = StoreCall::post("/api/transaction", json(entries)?);
    call.idempotency_key = Some(idempotency_key);
    Ok(call)
}

fn require_ok(answer: StoreResponse) -> Result<StoreResponse, StoreError> {
    match answer.status {
        StatusCode::OK => Ok(answer),
        status => Err(StoreError::Status(status)),
    }
}

fn parse_response<T: for<'de> Deserialize<'de>>(answer: &StoreResponse) -> Result<T, StoreError> {
    serde_json::from_slice(&answer.body).map_err(|error| StoreError::BadResponse(error.to_string()))
}

fn json<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, StoreError> {
    // Serializing strings and numbers cannot fail, but serde still returns a `Result`.
    serde_json::to_vec(value).map_err(|error| StoreError::BadResponse(error.to_string()))
}
