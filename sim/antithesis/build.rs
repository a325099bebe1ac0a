//! Compiles the SDK library and the stop-faults program. Neither links to libc, so they work in any
//! x86-64 Linux image.

use std::env;
use std::error::Error;
use std::path::Path;
use std::process::Command;

const COMMON_FLAGS: &str =
    "-Os -s -nostdlib -ffreestanding -fno-stack-protector -Wl,--build-id=none,-z,noexecstack";

/// The source file, output file and additional compiler flags of each binary.
const BINARIES: [(&str, &str, &str); 2] = [
    ("voidstar.c", "libvoidstar.so", "-shared -fPIC -Wl,-soname,libvoidstar.so,--hash-style=both"),
    ("stop_faults.c", "stop-faults", "-static -fno-pie -no-pie"),
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=c");
    println!("cargo::rerun-if-env-changed=CC");
    let is_supported = env::var("CARGO_CFG_TARGET_OS")? == "linux"
        && env::var("CARGO_CFG_TARGET_ARCH")? == "x86_64";
    // `CC` may include a wrapper, as in `ccache gcc`.
    let compiler = env::var("CC").unwrap_or_default();
    for (source, name, flags) in BINARIES {
        let output = Path::new(&env::var("OUT_DIR")?).join(name);
        if !is_supported {
            std::fs::write(output, [])?;
            continue;
        }
        let mut words = compiler.split_whitespace();
        let mut command = Command::new(words.next().unwrap_or("cc"));
        command.args(words).args(COMMON_FLAGS.split(' ')).args(flags.split(' '));
        command.arg(Path::new("c").join(source)).arg("-o").arg(output);
        let status = command.status().map_err(|error| format!("{command:?}: {error}"))?;
        if !status.success() {
            return Err(format!("{command:?}: {status}").into());
        }
    }
    Ok(())
}
