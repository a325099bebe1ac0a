//! The built-in invariants: the generic ones and those of the reference systems. Implement
//! [`InvariantCheck`] to add your own.

pub use squall_check::*;
pub use squall_ha_counter_invariants::*;
pub use squall_splitdim_invariants::*;
pub use squall_weather_patroni_invariants::*;

/// Adds the invariants of the reference systems to `registry`.
pub fn register(registry: &mut InvariantRegistry) {
    squall_splitdim_invariants::register(registry);
    squall_ha_counter_invariants::register(registry);
    squall_weather_patroni_invariants::register(registry);
}
