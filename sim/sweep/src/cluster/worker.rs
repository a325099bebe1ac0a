//! The worker process: executes the runs that the client requests on stdin.

use std::error::Error;
use std::io;
use std::os::fd::AsFd;
use std::time::Instant;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use serde_json::value::RawValue;
use squall_explore::isolated::{ChildLimits, ChildPool, PoolEvent};

use super::protocol::{EndedRun, HEARTBEAT_INTERVAL, LineReader, Request, Response, send};
use crate::{ChildRunResult, SweepScenario};

/// Runs a worker until its stdin is closed.
///
/// # Errors
///
/// Fails if a request is invalid, a child cannot be started, or the connection breaks.
pub fn serve(scenarios: &[SweepScenario], limits: ChildLimits) -> Result<(), Box<dyn Error>> {
    let respond = |response: Response<Box<RawValue>>| send(&mut io::stdout(), &response);
    respond(Response::Ready(scenarios.iter().map(|it| it.fingerprint.clone()).collect()))?;
    let mut children: ChildPool<(u128, Instant), Box<RawValue>> = ChildPool::new(limits);
    let (stdin, mut reader) = (io::stdin(), LineReader::default());
    loop {
        let event =
            children.wait(Some(Instant::now() + HEARTBEAT_INTERVAL), Some(stdin.as_fd()))?;
        if let PoolEvent::Ended((number, start), outcome) = event {
            respond(Response::Ended(EndedRun { number, wall: start.elapsed(), outcome }))?;
            continue;
        }
        let timeout = Timespec::try_from(HEARTBEAT_INTERVAL)?;
        if matches!(event, PoolEvent::Timeout)
            || poll(&mut [PollFd::new(&stdin, PollFlags::IN)], Some(&timeout))? == 0
        {
            respond(Response::Heartbeat)?;
            continue;
        }
        let Some(lines) = reader.read(&stdin)? else { return Ok(()) };
        for line in lines {
            match serde_json::from_slice(&line)? {
                Request::Start { number, scenario, seed } => {
                    let testbed = &scenarios.get(scenario).ok_or("unknown scenario")?.testbed;
                    children.start((number, Instant::now()), || {
                        let result = serde_json::value::to_raw_value(&ChildRunResult::simulate(
                            testbed, seed,
                        ));
                        result.expect("a run's result is serializable")
                    })?;
                }
                Request::CancelFrom(end) => children.retain(|(number, _)| *number < end),
            }
        }
    }
}
