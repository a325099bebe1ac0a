#!/bin/sh
# Builds an optimised `squall` for long sweeps and prints its path. The binary produces the same runs as any other
# build, but works only on CPUs like this machine's.
#
#     cargo xtask build-for-sweeps                 profile with the reference systems
#     cargo xtask build-for-sweeps FILE...         profile with these scenarios
#
# Profile-guided optimisation needs two builds, which take about half an hour on two cores. Needs the `llvm-profdata`
# that matches rustc's LLVM: run `rustup component add llvm-tools`, or set LLVM_PROFDATA.
set -eu

root=$(cd "$(dirname "$0")/.." && pwd)
target=${CARGO_TARGET_DIR:-$root/target}
host=$(cd "$root" && rustc --print host-tuple)
profdata=${LLVM_PROFDATA:-$(cd "$root" && rustc --print sysroot)/lib/rustlib/$host/bin/llvm-profdata}
squall=$target/$host/sweeps/squall
counts=$target/sweeps-counts

fail() {
    echo "error: $1" >&2
    exit 1
}

# With `--target`, RUSTFLAGS does not apply to build scripts. It replaces the flags in .cargo/config.toml.
build() {
    (cd "$root" && RUSTFLAGS="--cfg tokio_unstable -Ctarget-cpu=native $1" \
        cargo build --profile sweeps --features all --bin squall --target "$host")
}

llvm=$(cd "$root" && rustc -vV | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')
"$profdata" --version 2>/dev/null | grep -q "version $llvm\." ||
    fail "$profdata is missing or does not match LLVM $llvm. Run \`rustup component add llvm-tools\`, or set LLVM_PROFDATA"
[ $# -gt 0 ] || set -- "$root"/scenarios/*/steady.yaml "$root"/scenarios/*/kill-*.yaml "$root"/scenarios/*/loss*.yaml \
    "$root"/scenarios/*/rolling-*.yaml "$root"/scenarios/weather-patroni/kubernetes.yaml
for scenario; do
    [ -f "$scenario" ] || fail "$scenario is not a file. Specify the scenario files to profile with"
done

build -Cprofile-generate
rm -rf "$counts"
for scenario; do
    echo "profiling $scenario" >&2
    # A failed run is as useful for profiling as a passed one.
    LLVM_PROFILE_FILE=$counts/%m.profraw "$squall" run "$scenario" > /dev/null || [ $? -le 2 ] || fail "$scenario could not be run"
done
"$profdata" merge --output "$counts/all.profdata" "$counts"/*.profraw
build "-Cprofile-use=$counts/all.profdata"
echo "$squall"
