//! Tracks whether a fault rule matched anything. A fault that never matched did not test the
//! system.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A flag that is set when a request or operation matches a rule, or when a reset closes a
/// connection. Clones share the flag. It is ignored when rules are compared.
#[derive(Clone, Default)]
pub struct RuleHit(Arc<AtomicBool>);

impl RuleHit {
    pub fn set(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

impl PartialEq for RuleHit {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for RuleHit {}

impl fmt::Debug for RuleHit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("_")
    }
}
