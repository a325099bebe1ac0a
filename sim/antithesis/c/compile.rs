//! Compiles C files that do not link to libc, for build scripts. The binaries work in any Linux image.

use std::env;
use std::error::Error;
use std::path::Path;
use std::process::Command;

const COMMON_FLAGS: &str =
    "-Os -s -nostdlib -ffreestanding -fno-stack-protector -Wl,--build-id=none,-z,noexecstack";

/// The compiler flags of a program, as opposed to a library.
pub(crate) const PROGRAM_FLAGS: &str = "-static -fno-pie -no-pie";

/// Compiles `source` with additional `flags` to the file `name` in `OUT_DIR`.
pub(crate) fn compile(source: &str, name: &str, flags: &str) -> Result<(), Box<dyn Error>> {
    if env::var("CARGO_CFG_TARGET_OS")? != "linux"
        || !["x86_64", "aarch64"].contains(&env::var("CARGO_CFG_TARGET_ARCH")?.as_str())
    {
        return Ok(()); // `squall-unsupported` reports the error
    }
    let compiler = compiler()?;
    let mut words = compiler.split_whitespace();
    let mut command = Command::new(words.next().unwrap_or("cc"));
    command.args(words).args(COMMON_FLAGS.split(' ')).args(flags.split(' '));
    command.arg(source).arg("-o").arg(Path::new(&env::var("OUT_DIR")?).join(name));
    let status = command.status().map_err(|error| format!("{command:?}: {error}"))?;
    if status.success() { Ok(()) } else { Err(format!("{command:?}: {status}").into()) }
}

/// Returns the C compiler for the target, from the same variables as the `cc` crate. It may include
/// a wrapper, as in `ccache gcc`.
fn compiler() -> Result<String, env::VarError> {
    let target = env::var("TARGET")?;
    let names = [format!("CC_{}", target.replace('-', "_")), "CC".to_owned()];
    names.iter().for_each(|name| println!("cargo::rerun-if-env-changed={name}"));
    let is_native = target == env::var("HOST")?;
    let default = if is_native { "cc".to_owned() } else { target.replace("-unknown", "") + "-gcc" };
    Ok(names.iter().find_map(|name| env::var(name).ok()).unwrap_or(default))
}
