//! Reserved entries in a guest's environment that carry container settings. `squall-guest` reads and
//! removes them before the program starts.

/// Present if the container has an init process that forwards signals to its program.
pub const INIT: &str = "squall.init";

/// The mount points of the volumes that any user can write to, one per line.
pub const WRITABLE_VOLUMES: &str = "squall.writable-volumes";

/// The mount points whose files are executable even without a `#!` line, one per line.
pub const EXECUTABLE_MOUNTS: &str = "squall.executable-mounts";

/// The paths at which the Docker socket is mounted, one per line.
pub const DOCKER_SOCKETS: &str = "squall.docker-sockets";
