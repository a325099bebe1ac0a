//! Tests the service's behaviour when the calls to its database fail.

// This harness only skips the test on machines that cannot run guests. Squall does not require it.
#[macro_use]
extern crate squall_test_harness;

mod faults;

test_main!();
