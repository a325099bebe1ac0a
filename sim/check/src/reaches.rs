//! Checks that the workload reached services. A run does not test the others.

use crate::prelude::*;

/// The workload reached `all` of some services, and `any` of others, or the run is inconclusive.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct Reaches {
    /// Services that must all be reached.
    pub all: Vec<String>,
    /// Services of which one must be reached, such as a primary and its standbys.
    pub any: Vec<String>,
}

impl InvariantCheck for Reaches {
    const NAME: &str = "reaches";
    const CAN_FAIL: bool = false;

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let scope = &run.summary.scope;
        if self.all.is_empty() && self.any.is_empty() {
            return Err("list services under `all` or `any`".to_owned());
        }
        if !scope.is_traced() {
            return Err("only the simulation traces requests, and it needs a workload".to_owned());
        }
        let names = self.all.iter().chain(&self.any).map(String::as_str);
        let (reached, mut missing): (Vec<_>, Vec<_>) =
            names.partition(|name| scope.reached.contains(*name));
        if self.any.iter().any(|name| scope.reached.contains(name)) {
            missing.retain(|name| self.all.iter().any(|required| required == name));
        }
        if missing.is_empty() {
            return Ok(InvariantResult::pass(format!("reached {}", reached.join(", "))));
        }
        Err(format!(
            "no request was traced to {}; add one with `--request`, or pass `--test`; \
             a queue consumer is traced only if it reads a written value unencoded",
            missing.join(", ")
        ))
    }
}
