#!/usr/bin/env bash
# Cargo's runner for arm64 executables. Packages that need ptrace, seccomp, namespaces or openat2 run in the virtual machine,
# and the others under user-mode emulation, which is faster.
source "$(dirname "$0")/common.sh"

case $CARGO_PKG_NAME in
squall-disk | squall-guest | squall-image | squall-kubernetes | squall-platform-simulated | squall-subprocess | squall-tracer)
    VM_TIMEOUT=${VM_TIMEOUT:-8h} "$here/vm.sh" "$@"
    ;;
*) qemu_user "$@" ;;
esac
