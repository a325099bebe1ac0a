//! Who can play in a simulation: Squall's services and doubles, real programs of this machine, and somebody's own code.

use std::cell::LazyCell;
use std::panic::AssertUnwindSafe;

use futures::future::FutureExt;
use squall_host::launch::{BoxError, ExitError, ProgramLoader};
use squall_host::{Launch, Loaded};
use squall_record::{Played, Player};
use squall_story::ProgramRegistry;

/// The status of a process of Rust whose main task has panicked.
const PANICKED: i32 = 101;

/// These programs, each with the reader of its input, and any real program of this machine. `knows` tells which commands
/// can be run beside a process.
pub fn programs<N: Into<String>, L: Into<ProgramLoader>>(
    programs: impl IntoIterator<Item = (N, L)>,
    knows: fn(&[String]) -> Result<(), String>,
) -> ProgramRegistry {
    let programs = programs.into_iter().map(|(name, load)| (name.into(), load.into()));
    let real = ProgramLoader::from(squall_guest::load);
    ProgramRegistry::new(programs.chain([(squall_cluster::REAL.to_owned(), real)]), knows)
}

/// A program of somebody's own, as it is in production: a panic ends its task, and the others go on; one in the main task
/// ends the process. In a program of Squall's a panic is Squall's mistake, and the run shows nothing.
pub fn own_program(load: impl Into<ProgramLoader>) -> ProgramLoader {
    let load = load.into();
    ProgramLoader::from(move |launch: &Launch| {
        let program = load.load(launch)?;
        let facts = program.facts.clone();
        Ok(Loaded::new(facts, move |host, shutdown| {
            let program = program.clone();
            let main = async move {
                squall_engine::own_panics();
                program.start(host, shutdown).await
            };
            AssertUnwindSafe(main)
                .catch_unwind()
                .map(|ended| ended.unwrap_or_else(|_| Err(panicked())))
        }))
    })
}

fn panicked() -> BoxError {
    Box::new(ExitError { status: PANICKED, said: "its main task panicked".to_owned() })
}

/// A cast with the versions of its real programs, which are looked up on this machine.
pub fn with_versions(cast: &[Played]) -> Vec<Played> {
    let packages = LazyCell::new(squall_guest::InstalledPackages::read);
    let versioned = cast.iter().cloned().map(|played| match played.by {
        Player::RealProgram => Played { version: packages.version(&played.program), ..played },
        _ => played,
    });
    versioned.collect()
}
