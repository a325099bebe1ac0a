//! The `bank` invariant. See [`squall_history::bank`].

use squall_history::bank::{BankOptions, FUNCTIONS, check};
use squall_history::{Ending, Limits};
use squall_yaml::SingleOrMany;

use crate::history::check_history;
use crate::prelude::*;

/// The balances in every `read` add up to the same total, whichever `transfer` operations ran.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct BankInvariant {
    /// The clients or containers whose operations are checked. Names may contain `*`. Default: all.
    pub of: SingleOrMany<String>,
    /// The sum of all balances. Default: the initial total of a generated workload, or else the sum in
    /// the first read that has any balances.
    pub total: Option<i64>,
    /// Whether a negative balance is a violation.
    pub non_negative: bool,
}

impl InvariantCheck for BankInvariant {
    const NAME: &str = "bank";
    const CHECKS_HISTORY: bool = true;

    fn final_reads(&self) -> Option<FinalReads> {
        Some(FinalReads { lag: Some(Time(Duration::ZERO)) })
    }

    fn bind(&mut self, requirements: &mut InvariantRequirements<'_>) {
        self.total = self.total.or(requirements.generated_workload().and_then(|it| it.bank_total));
    }

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let Self { total, non_negative, .. } = *self;
        check_history(run, &self.of, FUNCTIONS, |all| {
            let ending = Ending::new(&run.events, all);
            check(all, BankOptions { total, non_negative, ending }, Limits::default())
        })
    }
}
