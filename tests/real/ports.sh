# Port helpers, sourced by scripts that start local programs. The script must define `running` (pid by process name),
# `work` (the log directory) and `start_timeout_s`.
# shellcheck shell=bash disable=SC2154

open_port() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# free_port: sets $port to an unused port below the ephemeral range.
port=
declare -A taken=()
free_port() {
    while :; do
        port=$((20000 + RANDOM % 10000))
        [ -z "${taken[$port]:-}" ] && ! open_port "$port" && break
    done
    taken[$port]=yes
}

# await NAME PORT: waits until PORT is listening. Exits if the process exits or the timeout expires.
await() {
    local name=$1 at=$2 deadline=$((SECONDS + start_timeout_s))
    while ! open_port "$at"; do
        if ! kill -0 "${running[$name]}" 2>/dev/null || [ $SECONDS -ge $deadline ]; then
            echo "$name does not listen on port $at:" >&2
            tail -n 20 "$work/$name.log" >&2
            exit 1
        fi
        sleep 0.05
    done
}
