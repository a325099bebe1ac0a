#!/usr/bin/env bash
# Repeatedly kills the real store (SIGKILL) under load, and checks that no acknowledged transfer is lost.
#
#   scenarios/splitdim/real/kill-store.sh [ROUNDS=20]      about 7 s per round
#
# In each round, services/bin/examples/transfers.rs sends transfers between random pairs of users to two
# `squall-service splitdim` instances. Midway, `squall-service kvstore` is killed and restarted with the same data.
# Afterwards, acknowledged transfers must be applied once, indeterminate ones at most once, and failed ones not at
# all. Balances carry over between rounds.
#
# To verify that the check can fail: KEEP=no deletes the log before the restart, and MODE=kvstore uses the
# original's algorithm, which loses or duplicates transfers.
#
# Requires `cargo build --release --bin squall-service --example transfers --features all`
#
# Environment
#   SECONDS_EACH  seconds of load per round (default: 6)
#   CONNECTIONS, USERS  (defaults: 32, 100)
#   MODE          (default: transactionalkvstore)
#   KEEP          (default: yes)
#   WORK          data directory, on the disk to test (default: target/real)
#   SQUALL_SERVICE, TRANSFERS  paths of the binaries
#
# Exit status: 0 balances correct after every round, 1 balances wrong, 2 inconclusive (missing prerequisite).
# The page cache survives SIGKILL, so this does not test power loss: see scenarios/splitdim/store-power-loss.yaml.
set -uo pipefail

# shellcheck source=common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
rounds=${1:-${ROUNDS:-20}}
seconds_each=${SECONDS_EACH:-6}
mode=${MODE:-transactionalkvstore}

begin "${WORK:-$root/target/real}"
free_port; store=$port
free_port; first=$port
free_port; second=$port
start_store
start_splitdim splitdim1 "$first" "$mode"
start_splitdim splitdim2 "$second" "$mode"

right=0
for round in $(seq "$rounds"); do
    start load "$load" --to "127.0.0.1:$first,127.0.0.1:$second" --connections "${CONNECTIONS:-32}" \
        --users "${USERS:-100}" --for-s "$seconds_each" --settle-s 1
    # Kill the store in the middle third of the round, for up to 1.5 s.
    sleep $((seconds_each / 3)).$((RANDOM % 10))
    before=$(metric "$store" kvstore_sequence)
    kill_hard kvstore
    [ "${KEEP:-yes}" = yes ] || rm -rf "$work/data"
    away_s=$((RANDOM % 2)).$((RANDOM % 6))
    sleep "$away_s"
    start_store
    wait "${running[load]}"
    status=$?
    unset "running[load]"
    printf 'round %2d  killed after batch %s, down %s s: ' "$round" "${before:-?}" "$away_s"
    case $status in
        0) echo "correct"; right=$((right + 1)) ;;
        *) echo "WRONG BALANCES, or no response (exit status $status)" ;;
    esac
    sed 's/^/    /' "$work/load.log"
    : >"$work/load.log"
done
echo "$(grep -h 'cut off' "$work/kvstore.log" | wc -l) restarts truncated a torn batch"
echo "balances correct after $right of $rounds rounds"
[ "$right" = "$rounds" ]
