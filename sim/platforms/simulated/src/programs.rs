//! The programs that can run in a simulation: Squall's services and emulators, guests from the
//! local machine, and user code.

use std::panic::AssertUnwindSafe;

use futures::future::FutureExt;
use squall_host::launch::{BoxError, ExitError, ProgramLoader};
use squall_host::{ProcessSpec, Program};
use squall_record::{ContainerInfo, Implementation};
use squall_scenario::ProgramRegistry;

use crate::package::InstalledPackages;

/// The exit status of a Rust process whose main task panicked.
const PANICKED: i32 = 101;

/// Builds a registry of `programs` and their loaders, plus the loader for guests. `check_command` checks
/// whether a command can be run in a container.
pub fn programs<N: Into<String>, L: Into<ProgramLoader>>(
    programs: impl IntoIterator<Item = (N, L)>,
    check_command: fn(&[String]) -> Result<(), String>,
) -> ProgramRegistry {
    let programs = programs.into_iter().map(|(name, load)| (name.into(), load.into()));
    let guest_loader = ProgramLoader::from(squall_guest::load);
    let mut registry = ProgramRegistry::new(
        programs.chain([(squall_container::RUN.to_owned(), guest_loader)]),
        check_command,
    );
    registry.confined_guest_loader = Some(|source| {
        let cache = squall_guest::MountCache::new(source.view().clone());
        let load = move |spec: &ProcessSpec| {
            squall_guest::load_confined(spec, &|path| source.check(path), &cache)
        };
        load.into()
    });
    registry
}

/// Wraps a user program so that panics behave as in production: a panic ends only its task, or the
/// process if it is the main task. A panic in one of Squall's own programs is a simulator error
/// instead.
pub fn user_program(load: impl Into<ProgramLoader>) -> ProgramLoader {
    let load = load.into();
    ProgramLoader::from(move |spec: &ProcessSpec| {
        let program = load.load(spec)?;
        let info = program.info.clone();
        Ok(Program::new(info, move |host, shutdown| {
            let program = program.clone();
            let main = async move {
                squall_engine::contain_panics();
                program.start(host, shutdown).await
            };
            AssertUnwindSafe(main)
                .catch_unwind()
                .map(|result| result.unwrap_or_else(|_| Err(panicked())))
        }))
    })
}

fn panicked() -> BoxError {
    Box::new(ExitError { status: PANICKED, message: "its main task panicked".to_owned() })
}

/// Returns `containers` with the versions of its guests, looked up on the local machine.
pub fn with_versions(containers: &[ContainerInfo]) -> Vec<ContainerInfo> {
    let mut packages = InstalledPackages::default();
    let versioned = containers.iter().cloned().map(|info| match info.implementation {
        Implementation::RealProgram => {
            ContainerInfo { version: packages.version(&info.program), ..info }
        }
        _ => info,
    });
    versioned.collect()
}
