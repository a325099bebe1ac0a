# Helpers sourced by bench.sh and kill-store.sh: process and
# port management, the store, and the SplitDim instances.

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
node=${SQUALL_SERVICE:-$root/target/release/squall-service}
load=${TRANSFERS:-$root/target/release/examples/transfers}
start_timeout_s=20
stop_timeout_s=10
declare -A running=()
work=

# --- prerequisites -------------------------------------------------------------------------------

missing=()
for tool in curl awk "$node" "$load"; do
    command -v "$tool" >/dev/null || missing+=("$tool")
done
if [ ${#missing[@]} -gt 0 ]; then
    {
        echo "INCONCLUSIVE: missing ${missing[*]}"
        echo "  cargo build --release --bin squall-service --example transfers --features all"
    } >&2
    exit 2
fi

# --- processes and ports -------------------------------------------------------------------------

# start NAME COMMAND...: runs COMMAND in the background and appends its output to $work/NAME.log
start() {
    local name=$1
    shift
    "$@" >>"$work/$name.log" 2>&1 </dev/null &
    running[$name]=$!
}

# stop NAME: sends SIGTERM, waits, then sends SIGKILL
stop() {
    local name=$1 pid=${running[$1]:-}
    [ -n "$pid" ] || return 0
    unset "running[$name]"
    kill -TERM "$pid" 2>/dev/null
    for _ in $(seq $((stop_timeout_s * 10))); do
        kill -0 "$pid" 2>/dev/null || break
        sleep 0.1
    done
    kill -KILL "$pid" 2>/dev/null && echo "$name did not exit after SIGTERM"
    wait "$pid" 2>/dev/null
}

# kill_hard NAME: sends SIGKILL
kill_hard() {
    local pid=${running[$1]}
    unset "running[$1]"
    kill -KILL "$pid"
    # Suppress bash's job termination message.
    wait "$pid" 2>/dev/null
}

cleanup() {
    local name
    # Stop the instances before the store, since they depend on it.
    for name in splitdim1 splitdim2 local kvstore "${!running[@]}"; do
        stop "$name"
    done
    [ -z "$work" ] || rm -rf "$work"
}

# begin DIRECTORY: creates a work directory in DIRECTORY and registers cleanup on exit
begin() {
    mkdir -p "$1" && work=$(mktemp -d "$1/real-XXXXXX") || exit 2
    trap cleanup EXIT
    trap 'exit 130' INT TERM
    if [ "$(stat -f -c %T "$work")" = tmpfs ]; then
        echo "INCONCLUSIVE: $work is in memory, where fsync has no effect: set WORK=DIRECTORY" >&2
        exit 2
    fi
}

# shellcheck source=../../../tests/real/ports.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../../tests/real/ports.sh"

# --- services ------------------------------------------------------------------------------------

# start_store: starts the store on port $store, with its data in $work/data
start_store() {
    start kvstore env LISTEN="127.0.0.1:$store" KVSTORE_DATA="$work/data" "$node" kvstore
    await kvstore "$store"
}

# start_splitdim NAME PORT MODE
start_splitdim() {
    start "$1" env LISTEN="127.0.0.1:$2" "$node" splitdim -mode "$3" -addr "127.0.0.1:${store:-1}"
    await "$1" "$2"
}

# reset PORT: deletes all accounts
reset() {
    curl -sf -m 30 "http://127.0.0.1:$1/api/reset" || { echo "reset failed on port $1" >&2; exit 1; }
}

# metric PORT NAME
metric() { curl -s -m 10 "http://127.0.0.1:$1/metrics" | awk -v name="$2" '$1 == name { print $2 }'; }
