//! Health checks: scheduling, execution and results.
//!
//! | module | purpose |
//! |---|---|
//! | [`status`] | health check result codes |
//! | [`schedule`] | the periodic check loop of one server |
//! | [`probe`] | a single check: connects and runs the steps |
//! | [`http`] | the request and response of `option httpchk` |

pub(crate) mod http;
pub(crate) mod probe;
pub(crate) mod schedule;
pub(crate) mod status;
