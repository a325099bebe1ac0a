//! Runs the scenario file in its argument through the library, for `cargo xtask bench --commands`.

use std::process::ExitCode;

fn main() -> ExitCode {
    // `cargo bench` passes only options.
    let Some(file) = std::env::args().nth(1).filter(|it| !it.starts_with('-')) else {
        return ExitCode::SUCCESS;
    };
    match squall::Test::from_file(file).try_run() {
        Ok(_) => ExitCode::SUCCESS,
        Err(squall::Failure::Seed(_)) => ExitCode::FAILURE,
        Err(error) => panic!("{error}"),
    }
}
