#!/bin/bash
# Kills the leader's agent and PostgreSQL together, then reports the new leader. See rest.sh.
set -eu
leads() { curl -fs -m 2 "http://127.0.0.1:$((PORT + 2 + $1))/primary" >/dev/null; }
read -r agent _ <<<"$AGENTS"
server=$(head -1 "$HOME_OF_GROUP/pg0/postmaster.pid")
leads 0 && echo "pg0 leads"
kill -9 "$agent" "$server"
for _ in $(seq 60); do
    leads 1 && break
    sleep 1
done
leads 1 && echo "pg1 leads"
