//! Compiles the SDK library and the helper program.

#[path = "c/compile.rs"]
mod compile;

use compile::{PROGRAM_FLAGS, compile};

const LIBRARY_FLAGS: &str = "-shared -fPIC -Wl,-soname,libvoidstar.so,--hash-style=both";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=c");
    compile("c/voidstar.c", "libvoidstar.so", LIBRARY_FLAGS)?;
    compile("c/helper.c", "helper", PROGRAM_FLAGS)
}
