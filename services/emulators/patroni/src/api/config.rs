//! Reads and updates the dynamic configuration (`GET`, `PATCH` and `PUT /config`).

use axum::response::Response;
use http::StatusCode;
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use super::json::as_text;
use super::{ApiError, PatroniApi, json_response};
use crate::dynamic::DynamicConfig;

/// Legacy setting names and their current equivalents.
const OLD_NAMES: [(&str, &str); 2] = [
    ("master_start_timeout", "primary_start_timeout"),
    ("master_stop_timeout", "primary_stop_timeout"),
];

impl PatroniApi {
    /// `GET /config`: returns the HA loop's cached configuration, or reads it from etcd.
    pub(super) async fn shared_config(&self) -> Result<Response, ApiError> {
        let cluster = self.cached_cluster().await?;
        let config = cluster.config.as_ref().ok_or(StatusCode::BAD_GATEWAY)?;
        Ok(json_response(StatusCode::OK, &json!(config)))
    }

    /// `PATCH /config`: merges the patch into the configuration. A null value removes its key.
    pub(super) async fn patch_config(
        &self,
        patch: Map<String, Value>,
    ) -> Result<Response, ApiError> {
        let cluster = self.backend.cluster().await?;
        let config = cluster.config.ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
        let mut value = json!(config);
        if value.as_object_mut().is_some_and(|value| apply(value, patch)) {
            let config = read(&value)?;
            let written = self.backend.set_config(config, cluster.config_revision);
            written.await?;
        }
        self.wake();
        Ok(json_response(StatusCode::OK, &value))
    }

    /// `PUT /config`: replaces the whole configuration.
    pub(super) async fn put_config(&self, value: Map<String, Value>) -> Result<Response, ApiError> {
        let value = Value::Object(value);
        self.backend.set_config(read(&value)?, 0).await?;
        self.wake();
        Ok(json_response(StatusCode::OK, &value))
    }
}

fn read(value: &Value) -> Result<DynamicConfig, ApiError> {
    // Real Patroni accepts an invalid configuration and ignores the invalid parts.
    let refused =
        |error| ApiError::Unsupported(StatusCode::BAD_REQUEST, format!("config: {error}"));
    DynamicConfig::deserialize(value).map_err(refused)
}

/// Patches a configuration (Patroni's `patch_config`). Returns true if anything changed.
pub(super) fn apply(config: &mut Map<String, Value>, patch: Map<String, Value>) -> bool {
    let mut changed = false;
    for (name, value) in patch {
        let new = OLD_NAMES.iter().find(|(old, _)| *old == name);
        let name = new.map_or(name.clone(), |(_, new)| (*new).to_owned());
        match (value, config.get_mut(&name)) {
            (Value::Null, _) => changed |= config.shift_remove(&name).is_some(),
            (Value::Object(patch), Some(Value::Object(known))) => changed |= apply(known, patch),
            // `60` and `"60"` compare equal.
            (value, Some(known)) if as_text(&value) == as_text(known) => {}
            (value, _) => {
                config.insert(name, value);
                changed = true;
            }
        }
    }
    changed
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    fn patched(config: Value, patch: Value) -> (bool, Value) {
        let (Value::Object(mut config), Value::Object(patch)) = (config, patch) else {
            panic!("not objects")
        };
        let changed = super::apply(&mut config, patch);
        (changed, config.into())
    }

    #[test]
    fn patch_adds_replaces_and_removes_keys() {
        let config = json!({"ttl": 30, "postgresql": {"parameters": {"a": "1"}}, "pause": true});
        let patch = json!({"ttl": 20, "pause": null, "postgresql": {"parameters": {"b": 2}}});
        let wanted = json!({"ttl": 20, "postgresql": {"parameters": {"a": "1", "b": 2}}});
        assert_eq!(patched(config, patch), (true, wanted));
    }

    #[test]
    fn patch_with_equal_values_changes_nothing() {
        let config = json!({"ttl": 30, "primary_start_timeout": 5});
        for patch in [
            json!({"ttl": 30}),
            json!({"ttl": "30"}),
            json!({"nothing": null}),
            json!({"master_start_timeout": 5}),
        ] {
            assert_eq!(patched(config.clone(), patch), (false, config.clone()));
        }
    }
}
