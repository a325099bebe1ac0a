//! Runs a container's program as the child of an init process, whose source is `c/init.c`.

use std::path::Path;
use std::{fs, io};

use super::set_mode;
use crate::config::Config;

const PROGRAM: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/docker-init"));

/// /dev is recreated at each start, and disk faults do not affect it.
const PATH: &str = "/dev/docker-init";

/// Writes the init program to the sandbox's directory, and returns the configuration that runs it.
pub(super) fn install(sandbox: &Path, config: &Config) -> io::Result<Config> {
    let file = sandbox.join(&PATH[1..]);
    {
        // A concurrent fork would inherit the open file, and `execve` would fail with ETXTBSY.
        let _guard = crate::fork_lock::block_forks();
        fs::write(&file, PROGRAM)?;
    }
    set_mode(&file, 0o755)?;
    let args = [PATH.to_owned(), config.program.clone()].into_iter().chain(config.args.clone());
    Ok(Config { program: PATH.to_owned(), args: args.collect(), ..config.clone() })
}
