//! Black-box tests of the engine: time, network, disk and CPU as observed by a host.
//!
//! They are not in the engine crate because it is built with optimisation, which would make them
//! take two minutes to compile.

mod clock;
mod cluster;
mod common;
mod cpu;
mod determinism;
mod disk;
mod faults;
mod partitions;
mod redirect;
mod saturation;
mod simulator_errors;
mod streams;
mod tcp;
mod volume;
