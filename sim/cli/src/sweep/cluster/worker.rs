//! The worker process: plans the scenarios, and executes the runs that the client requests on stdin.

use std::error::Error;
use std::io;
use std::os::fd::AsFd;
use std::path::Path;
use std::time::Instant;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use serde_json::value::RawValue;
use squall_explore::isolated::{ChildPool, PoolEvent};
use squall_scenario::ProgramRegistry;
use squall_sweep::ChildRunResult;

use super::ImageTable;
use super::protocol::{EndedRun, HEARTBEAT_INTERVAL, LineReader, Request, Response, send};
use crate::exit::{CommandExit, CommandResult, setup_error, simulator_error};
use crate::sweep::args::SweepArgs;
use crate::sweep::{Scenario, open};

/// Runs a worker until its stdin is closed. `images` is the file of the client's [`ImageTable`].
pub(in crate::sweep) fn serve(
    args: &SweepArgs,
    images: &Path,
    programs: &ProgramRegistry,
) -> CommandResult {
    let programs = ImageTable::read(images).map_err(setup_error)?.replaying(programs);
    let scenarios = open(args, &programs)?;
    execute_requests(args, &scenarios).map_err(simulator_error)?;
    Ok(CommandExit::Passed)
}

fn execute_requests(args: &SweepArgs, scenarios: &[Scenario]) -> Result<(), Box<dyn Error>> {
    let respond = |response: Response<Box<RawValue>>| send(&mut io::stdout(), &response);
    respond(Response::Ready(scenarios.iter().map(|it| it.fingerprint.clone()).collect()))?;
    let mut children: ChildPool<(u128, Instant), Box<RawValue>> = ChildPool::new(args.limits());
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
