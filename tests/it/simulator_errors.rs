//! A run with a simulator error has no verdict, and the error names the host that caused it.
#![allow(clippy::disallowed_methods)]

use std::sync::Arc;

use squall_host::launch::ProgramLoader;
use squall_host::{Diagnostics, ProcessSpec, Program, ProgramInfo};
use squall_runner::{RunError, RunOptions};
use squall_scenario::ScenarioPlan;

fn panics(_: &ProcessSpec) -> Result<Program, Diagnostics> {
    Ok(Program::new(ProgramInfo::default(), async |_, _| -> Result<(), std::io::Error> {
        panic!("test panic in service")
    }))
}

fn starts_a_thread(_: &ProcessSpec) -> Result<Program, Diagnostics> {
    Ok(Program::new(ProgramInfo::default(), async |_, _| -> Result<(), std::io::Error> {
        // The engine rejects the thread, and the service ignores the error.
        let _ = std::thread::Builder::new().spawn(|| ());
        std::future::pending().await
    }))
}

/// Runs the `steady` scenario with `load` replacing the application, and returns the run error.
fn run_with(load: squall_host::launch::LoadFn) -> RunError {
    let known = squall_service::programs().into_iter();
    let known = known.map(|(name, program)| (name, ProgramLoader::from(program)));
    let programs = known.chain([("users-api", ProgramLoader::from(load))]);
    let programs = squall_platform_simulated::programs(programs, squall_service::validate_command);
    let path = squall_tests::root().join("scenarios/postgres-compose/steady.yaml");
    let plan = ScenarioPlan::open(&path, &programs).unwrap_or_else(|problems| panic!("{problems}"));
    squall_platform_simulated::run(
        &plan,
        squall_service::exec,
        &RunOptions::default(),
        Arc::new(()),
    )
    .unwrap_err()
}

#[test]
fn panic_in_service_is_simulator_error() {
    let error = run_with(panics);
    let RunError::Simulator { host, what, .. } = &error else { panic!("{error}") };
    assert!(host.starts_with("backend"), "{error}");
    assert!(what.contains("test panic in service"), "{error}");
}

#[test]
fn thread_spawn_in_service_is_simulator_error() {
    let error = run_with(starts_a_thread);
    let RunError::Simulator { host, what, .. } = &error else { panic!("{error}") };
    assert!(host.starts_with("backend") && what.contains("thread"), "{error}");
}
