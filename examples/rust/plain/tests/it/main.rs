//! Tests the service's behaviour when its database or its upstream service fails.

mod faults;
