//! Runs the PostgreSQL lifecycle test against real PostgreSQL 15.

use squall_host::Host;

use crate::drill;

/// PostgreSQL does not run as root, so neither can this test. Build it with `cargo test -p
/// squall-patroni --test it --no-run`, then run the printed binary:
///
/// `setpriv --reuid postgres --regid postgres --init-groups PROGRAM real --ignored --nocapture`
#[tokio::test]
#[ignore = "needs PostgreSQL 15, and a user that is not root"]
async fn patroni_driver_manages_the_lifecycle_of_real_postgres() {
    drill::drill(&Host::real()).await;
}
