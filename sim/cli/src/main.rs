//! The `squall` binary.

/// Simulating many hosts makes many small allocations, for which mimalloc is faster.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() {
    squall_cli::cli().main()
}
