//! The `squall` binary.

/// Simulating many hosts makes many small allocations, for which mimalloc is faster.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() {
    squall_cli::cli()
        .invariants(squall_splitdim_invariants::register)
        .invariants(squall_ha_counter_invariants::register)
        .invariants(squall_weather_patroni_invariants::register)
        .main()
}
