//! A test harness that skips tests whose declared [needs] are not met at run time.
//!
//! Set `harness = false` for the target in `Cargo.toml`, and add this to its root module:
//!
//! ```ignore
//! #[macro_use]
//! extern crate squall_test_harness;
//!
//! test_main!();
//!
//! #[test]
//! #[needs(GUESTS, REDIS)]
//! fn redis_stores_a_value() {}
//! ```
//!
//! A skipped test is reported as ignored. If `SQUALL_TEST_NO_SKIPS` is set, it fails instead, unless
//! it needs another user or CPU.
//!
//! Unlike libtest, the harness does not capture output, and does not run `#[tokio::test]` functions.
//! Use `#[test]` followed by `#[tokio::main(flavor = "current_thread")]`.

mod arguments;
mod need;
pub mod needs;
mod probe;
mod runner;

#[doc(hidden)]
pub use inventory;
pub use need::Need;
#[doc(hidden)]
pub use runner::{Test, run};
pub use squall_test_macros::test;

/// Defines the `main` function of a test executable.
#[macro_export]
macro_rules! test_main {
    () => {
        fn main() -> ::std::process::ExitCode {
            $crate::run()
        }

        // This is compiled only for libtest, which would find no other test.
        #[::core::prelude::v1::test]
        fn libtest_is_disabled() {
            compile_error!("set `harness = false` for this target in Cargo.toml");
        }
    };
}
