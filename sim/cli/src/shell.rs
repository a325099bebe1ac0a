//! `--shell`: opens a shell on a simulated host, interactively or with commands from stdin.

use std::os::fd::{AsFd, BorrowedFd};

use squall_platform_simulated::ShellSession;
use squall_record::option_words;

use crate::args::{RunArgs, RunPlatform};
use crate::exit::{CommandExit, bad_input, setup_error};
use crate::options::Format;

/// Rejects options that are incompatible with `--shell`.
pub(crate) fn check(args: &RunArgs) -> Result<(), CommandExit> {
    let why = if args.shell.is_none() {
        return Ok(());
    } else if args.on != RunPlatform::Simulation {
        "`--shell` requires the simulation; on a real platform, use `docker exec -it` or `kubectl exec -it`"
    } else if args.check_determinism {
        "`--check-determinism` cannot repeat what you type into a shell; compare the traces of two runs with the same input"
    } else if args.format == Format::Json {
        "`--shell` and `--format json` both write to stdout; use `--record FILE`"
    } else {
        return Ok(());
    };
    Err(bad_input(why))
}

/// Returns the shell session if `--shell` is set.
pub(crate) fn session(args: &RunArgs) -> Result<Option<ShellSession>, CommandExit> {
    let Some(host) = &args.shell else {
        return Ok(None);
    };
    let (input, output) = (std::io::stdin(), std::io::stdout());
    let own = |file: BorrowedFd<'_>| file.try_clone_to_owned().map_err(setup_error);
    Ok(Some(ShellSession {
        host: host.clone(),
        at: args.at,
        input: own(input.as_fd())?,
        output: own(output.as_fd())?,
    }))
}

/// Returns the options that reopen the same shell, for the replay command.
pub(crate) fn replay_options(args: &RunArgs) -> Vec<String> {
    let host = args.shell.iter().map(|host| option_words("--shell", host));
    let at = args.at.map(|at| option_words("--at", &format!("{}s", at.as_secs_f64())));
    host.chain(at).flatten().collect()
}
