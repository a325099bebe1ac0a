//! Compiles the init process of containers with `init: true`.
//!
//! The shared files in `c` are symlinks, so that `cargo package` includes them.

#[path = "c/compile.rs"]
mod compile;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=c");
    compile::compile("c/init.c", "docker-init", compile::PROGRAM_FLAGS)
}
