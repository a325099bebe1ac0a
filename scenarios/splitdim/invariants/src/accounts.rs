//! The parameters shared by the bank invariants.

use squall_check::prelude::*;

/// The clients that transfer money between accounts and read the balances.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(inline)]
pub struct Accounts {
    /// The client whose request bodies are transfers. Default: `transfers`.
    pub transfers: SpannedName,
    /// The client whose responses are lists of balances. It needs `keep_body: true`. Default:
    /// `accounts`.
    pub accounts: SpannedName,
    /// Time for which the service may still apply a transfer whose outcome is indeterminate.
    /// Default: 15s.
    pub settle: Time,
}

impl Default for Accounts {
    fn default() -> Self {
        Self {
            transfers: "transfers".into(),
            accounts: "accounts".into(),
            // Longer than the example service's 10 s deadline.
            settle: Time(Duration::from_secs(15)),
        }
    }
}

impl Accounts {
    pub(crate) fn bind(&self, needs: &mut InvariantRequirements<'_>) {
        needs.client("transfers", &self.transfers);
        needs.client_with_bodies("accounts", &self.accounts);
    }
}
