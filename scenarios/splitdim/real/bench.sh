#!/usr/bin/env bash
# Measures SplitDim's throughput on real sockets and a real disk, and verifies the balances afterwards.
#
#   scenarios/splitdim/real/bench.sh            takes about 2.5 minutes
#   RUNS=1 SECONDS_EACH=2 scenarios/splitdim/real/bench.sh
#
# Starts one `squall-service kvstore`, which syncs its log before each response, two `squall-service splitdim`
# instances in transactionalkvstore mode, and one in local mode. services/bin/examples/transfers.rs posts transfers
# of 1 over 3 and 32 connections, for one pair of users and for random pairs out of 1,000. The cases alternate, and
# each starts with no accounts. After each case, the balances must match the responses.
#
# Requires `cargo build --release --bin squall-service --example transfers --features all`
#
# Environment
#   RUNS          runs per case (default: 3)
#   SECONDS_EACH  seconds per run (default: 6, as for the original)
#   WORK          data directory, on the disk to measure (default: target/real)
#   SQUALL_SERVICE, TRANSFERS  paths of the binaries
#
# Exit status: 0 balances correct, 1 balances wrong, 2 inconclusive (missing prerequisite).
# Throughput depends on the machine, so it is printed but not checked. The original's results were measured
# on another machine; its store does not sync its log and loses updates.
set -uo pipefail

# shellcheck source=common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
runs=${RUNS:-3}
seconds_each=${SECONDS_EACH:-6}

# The original's min / median / max.
declare -A original=(
    [store.2.3]='1216 1691 2075' [store.2.32]='1217 1223 1408'
    [store.1000.3]='1751 1820 1937' [store.1000.32]='3063 3339 3447'
    [local.2.3]='13892 16889 20160' [local.2.32]='27370 30020 31289'
    [local.1000.3]='24749 27122 29464' [local.1000.32]='46181 47140 47864'
)
cases=(2.3 2.32 1000.3 1000.32)

begin "${WORK:-$root/target/real}"
free_port; store=$port
free_port; first=$port
free_port; second=$port
free_port; alone=$port
start_store
start_splitdim splitdim1 "$first" transactionalkvstore
start_splitdim splitdim2 "$second" transactionalkvstore
start_splitdim local "$alone" local
echo "$(nproc) CPUs, load $(cut -d' ' -f1-3 /proc/loadavg), data on $(stat -f -c %T "$work")"

failures=0
declare -A rates=() counts=()

# counters: prints the cumulative syncs, store calls and stale transactions
counters() {
    echo "$(metric "$store" kvstore_syncs_total)" \
        $(($(metric "$first" splitdim_store_calls_total) + $(metric "$second" splitdim_store_calls_total))) \
        $(($(metric "$first" splitdim_stale_total) + $(metric "$second" splitdim_stale_total)))
}

# measure KIND CASE TO...
measure() {
    local kind=$1 case=$2 to=$3 out status before after
    reset "${to##*:}"
    before=$(counters)
    out=$("$load" --to "$to" --users "${case%.*}" --connections "${case#*.}" --for-s "$seconds_each" 2>&1)
    status=$?
    after=$(counters)
    printf '%-5s %s\n' "$kind" "$out"
    if [ $status -ne 0 ]; then
        echo "      WRONG BALANCES, or no response (exit status $status)"
        failures=$((failures + 1))
    fi
    rates[$kind.$case]+=" $(awk '/acknowledged/ { sub("/s", "", $5); print $5; exit }' <<<"$out")"
    counts[$kind.$case]+="$(awk '/acknowledged/ { print $7; exit }' <<<"$out") $before $after"$'\n'
}

for _ in $(seq "$runs"); do
    for case in "${cases[@]}"; do
        measure store "$case" "127.0.0.1:$first,127.0.0.1:$second"
        measure local "$case" "127.0.0.1:$alone"
    done
done

# three NUMBER...: min, median, max
three() { printf '%s\n' "$@" | sort -n | awk '{ all[NR] = $1 } END { print all[1], all[int((NR + 1) / 2)], all[NR] }'; }

# row KIND CASE
# Word splitting of the number lists is intended.
# shellcheck disable=SC2086
row() {
    local ours theirs work_done=
    ours=($(three ${rates[$1.$2]})) theirs=(${original[$1.$2]})
    if [ "$1" = store ]; then
        work_done=$(awk 'NF == 7 { sum += $1; syncs += $5 - $2; calls += $6 - $3; stale += $7 - $4 }
            END { if (syncs && calls) printf "%.2f | %.0f %%", sum / syncs, 100 * stale / calls }' <<<"${counts[$1.$2]}")
    fi
    printf '| %s, c=%s | %s / %s / %s | %s / %s / %s | %s | %s |\n' \
        "$([ "${2%.*}" = 2 ] && echo one pair || echo random pairs)" "${2#*.}" "${ours[@]}" "${theirs[@]}" \
        "$(awk -v a="${ours[1]}" -v b="${theirs[1]}" 'BEGIN { printf "%.2f", a / b }')" "${work_done:-- | -}"
}

echo
echo "Transfers acknowledged per second, min / median / max of $runs; load now $(cut -d' ' -f1-3 /proc/loadavg)"
for kind in store local; do
    echo
    echo "| mode $([ $kind = store ] && echo 'transactionalkvstore, two instances' || echo 'local, one instance') | ours | original | ratio of medians | transfers for each sync | transactions refused as stale |"
    echo "|---|---|---|---|---|---|"
    for case in "${cases[@]}"; do
        row "$kind" "$case"
    done
done
echo
if [ $failures -gt 0 ]; then
    echo "$failures of $((runs * 8)) measurements: WRONG BALANCES, or no response"
    exit 1
fi
echo "balances correct in all $((runs * 8)) measurements"
