#!/usr/bin/env bash
# Tests squall-service against real programs over loopback sockets.
#
#     tests/real/run.sh            all checks; about 90 seconds
#     SECONDS_EACH=1 ROUNDS=1 tests/real/run.sh
#
# Checks
#     a  psql and pgbench against `squall-service postgres`: a SELECT, prepared statements in the extended
#        protocol, an error with its SQLSTATE, a rolled-back transaction, a wrong password
#     b  wrk through `squall-service nginx` to `squall-service users-api`, and through real nginx with the
#        same nginx.conf: no errors, and the requests/s of both
#     c  psql and pgbench through `squall-service haproxy` to a real PostgreSQL, and through real HAProxy
#        with the same haproxy.cfg: no errors, and the transactions/s of both
#
# Needs `cargo build --release --bin squall-service --features all` (or SQUALL_SERVICE=FILE), and from Debian:
#     apt-get install --no-install-recommends postgresql-15 nginx-light haproxy wrk curl
# Installs nothing, writes only to one temporary directory, and stops every process that it starts. As root, it runs
# PostgreSQL as the postgres user, because PostgreSQL does not run as root.
#
# Environment
#     SECONDS_EACH  duration of each measurement (default: 3)
#     ROUNDS        alternating measurements per program; the mean is reported (default: 2)
#
# Exit status: 0 if all checks pass, 1 if one fails, 2 if a prerequisite is missing. Throughput depends on the machine,
# so it is printed but not checked.
set -uo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
service=${SQUALL_SERVICE:-$root/target/release/squall-service}
seconds_each=${SECONDS_EACH:-3}
rounds=${ROUNDS:-2}
pg_bin=/usr/lib/postgresql/15/bin
PATH=$PATH:/usr/sbin:$pg_bin
start_timeout_s=20

failures=0
checks=0
declare -A running=()
work=

# --- prerequisites -------------------------------------------------------------------------------

missing=()
for tool in psql pgbench initdb postgres nginx haproxy wrk curl; do
    command -v "$tool" >/dev/null || missing+=("$tool")
done
if [ ! -x "$service" ]; then
    missing+=("$service")
fi
if [ ${#missing[@]} -gt 0 ]; then
    {
        echo "SKIPPED: missing ${missing[*]}"
        echo "  apt-get install --no-install-recommends postgresql-15 nginx-light haproxy wrk curl"
        echo "  cargo build --release --bin squall-service --features all"
    } >&2
    exit 2
fi

# --- processes and ports -------------------------------------------------------------------------

# start NAME COMMAND...: runs COMMAND in the background, logging to $work/NAME.log.
start() {
    local name=$1
    shift
    "$@" >"$work/$name.log" 2>&1 </dev/null &
    running[$name]=$!
}

# stop NAME: sends SIGTERM, then SIGKILL after 10 s.
stop() {
    local name=$1 pid=${running[$1]:-}
    [ -n "$pid" ] || return 0
    unset "running[$name]"
    kill -TERM "$pid" 2>/dev/null
    for _ in $(seq 100); do
        kill -0 "$pid" 2>/dev/null || break
        sleep 0.1
    done
    if kill -KILL "$pid" 2>/dev/null; then
        check "$name exits on SIGTERM" false
    fi
    wait "$pid" 2>/dev/null
}

cleanup() {
    local name
    for name in "${!running[@]}"; do
        stop "$name"
    done
    [ -z "$work" ] || rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

# shellcheck source=ports.sh
. "$(dirname "${BASH_SOURCE[0]}")/ports.sh"

# --- assertions ----------------------------------------------------------------------------------

# check WHAT COMMAND...
check() {
    local what=$1
    shift
    checks=$((checks + 1))
    if "$@"; then
        echo "  PASS $what"
    else
        echo "  FAIL $what"
        failures=$((failures + 1))
    fi
}

# matches TEXT REGEX: matches against the whole text, which may span several lines.
matches() {
    [[ $1 =~ $2 ]] && return
    printf 'expected /%s/ in:\n%s\n' "$2" "$1" | sed 's/^/      /'
    return 1
}

lacks() {
    [[ ! $1 =~ $2 ]] && return
    printf 'unexpected /%s/ in:\n%s\n' "$2" "$1" | sed 's/^/      /'
    return 1
}

# cpu_ms NAME: prints the CPU time of the process and its children in milliseconds.
cpu_ms() {
    local stat ticks=0 fields pid=${running[$1]}
    for stat in /proc/[0-9]*/stat; do
        # The command name in parentheses may contain spaces. It is followed by state, ppid, ..., utime, stime.
        fields=$(cat "$stat" 2>/dev/null) || continue
        read -r -a fields <<<"${fields%% *} ${fields##*) }"
        if [ "${fields[0]}" = "$pid" ] || [ "${fields[2]}" = "$pid" ]; then
            ticks=$((ticks + fields[12] + fields[13]))
        fi
    done
    echo $((ticks * 1000 / $(getconf CLK_TCK)))
}

# per_item NAME CPU_MS_BEFORE ITEMS: prints the CPU microseconds per item since CPU_MS_BEFORE.
per_item() { awk -v ms="$(($(cpu_ms "$1") - $2))" -v items="${3:-0}" 'BEGIN { printf "%.1f", (items ? ms * 1000 / items : 0) }'; }

# mean NUMBER...; ratio A B
mean() { printf '%s\n' "$@" | awk '{ sum += $1 } END { printf "%.1f", (NR ? sum / NR : 0) }'; }
ratio() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%.2f", (b ? a / b : 0) }'; }

# --- a: psql and postgres -------------------------------------------------------------------------

work=$(mktemp -d)
chmod 755 "$work"
export PGCONNECT_TIMEOUT=10 PGUSER=postgres PGDATABASE=postgres PGHOST=127.0.0.1 PSQLRC=/dev/null
unset PGSERVICE PGSSLMODE PGOPTIONS

echo "a  psql $(psql --version | awk '{ print $3 }') to squall-service postgres"
free_port; stub=$port
# Require a password: by default, as in the official image, loopback connections are trusted.
echo "host all all all scram-sha-256" >"$work/pg_hba.conf"
start postgres env POSTGRES_PASSWORD=secret "$service" postgres \
    -c "port=$stub" -c listen_addresses=127.0.0.1 -c "hba_file=$work/pg_hba.conf"
await postgres "$stub"

stub_psql() { PGPASSWORD=secret psql -p "$stub" -X "$@" 2>&1; }

check "SELECT" matches "$(stub_psql -Atc "SELECT 1 + 1, 'a' || 'b', inet_server_addr()")" '^2\|ab\|127\.0\.0\.1$'

check "an error with its SQLSTATE" matches "$(stub_psql -At <<'SQL'
SELECT * FROM nothing_here;
\errverbose
SQL
)" 'ERROR: +42P01: relation "nothing_here" does not exist'

check "a syntax error with its position" matches "$(stub_psql -At <<'SQL'
SELEC 1;
\errverbose
SQL
)" $'ERROR: +42601: syntax error at or near "SELEC"\nLINE 1: SELEC 1;'

check "a unique violation" matches "$(stub_psql -At -v VERBOSITY=verbose <<'SQL'
CREATE TABLE users (id int PRIMARY KEY, name text NOT NULL);
INSERT INTO users VALUES (1, 'Ann');
INSERT INTO users VALUES (1, 'Bob');
SQL
)" 'ERROR: +23505: duplicate key value violates unique constraint'

check "ROLLBACK discards changes" matches "$(stub_psql -At <<'SQL'
BEGIN;
INSERT INTO users VALUES (2, 'Bob');
SELECT 'inside', count(*) FROM users;
ROLLBACK;
SELECT 'after', count(*) FROM users;
SQL
)" $'inside\\|2\nROLLBACK\nafter\\|1'

check "a failed transaction rejects statements until it ends" matches "$(stub_psql -At -v VERBOSITY=verbose <<'SQL'
BEGIN;
SELECT 1 / 0;
SELECT 1;
COMMIT;
SELECT 'open', count(*) FROM users;
SQL
)" $'ERROR: +22012.*ERROR: +25P02.*ROLLBACK\nopen\\|1'

check "a wrong password" matches "$(PGPASSWORD=wrong psql -p "$stub" -X -c 'SELECT 1' 2>&1)" \
    'password authentication failed for user "postgres"'

cat >"$work/extended.sql" <<'SQL'
\set n random(1, 1000)
SELECT :n * 2, :n::text;
SQL
for protocol in extended prepared; do
    out=$(PGPASSWORD=secret timeout 60 pgbench -p "$stub" -n -M "$protocol" -f "$work/extended.sql" -c 4 -t 250 2>&1)
    check "pgbench -M $protocol: 1000 queries with parameters, none fails" \
        matches "$out" 'actually processed: 1000/1000.*failed transactions: 0 '
done
stop postgres

# --- b: wrk, Squall and nginx ----------------------------------------------------------------------

echo "b  wrk to squall-service users-api, through squall-service nginx and through nginx $(nginx -v 2>&1 | sed 's|.*/||')"
free_port; app=$port
free_port; web=$port
start users-api env LISTEN="127.0.0.1:$app" BACKEND_ID=backend1 "$service" users-api
await users-api "$app"

# nginx_conf UPSTREAM_LINE PROXY_LINES
nginx_conf() {
    cat <<CONF
worker_processes auto;
error_log /dev/stderr warn;
pid $work/nginx.pid;
events {
    worker_connections 1024;
}
http {
    access_log off;
    client_body_temp_path $work/nginx-body;
    proxy_temp_path $work/nginx-proxy;
    upstream backends {
        server 127.0.0.1:$app;
        $1
    }
    server {
        listen 127.0.0.1:$web;
        keepalive_requests 1000000;
        location / {
            proxy_pass http://backends;
            $2
        }
    }
}
CONF
}
nginx_conf "" "" >"$work/close.conf"
nginx_conf "keepalive 32; keepalive_requests 1000000;" \
    'proxy_http_version 1.1; proxy_set_header Connection "";' >"$work/keepalive.conf"

# web_round PROGRAM CONF: adds to rate[PROGRAM.CONF] and cpu_us[PROGRAM.CONF]
declare -A rate=() cpu_us=()
web_round() {
    local program=$1 conf=$2 out before
    if [ "$program" = squall-nginx ]; then
        start squall-nginx "$service" nginx -c "$work/$conf.conf"
    else
        start nginx nginx -e /dev/stderr -c "$work/$conf.conf" -g "daemon off;"
    fi
    await "$program" "$web"
    check "$program, upstream $conf: single request succeeds" matches "$(curl -s -m 10 "http://127.0.0.1:$web/health")" '^OK'
    before=$(cpu_ms "$program")
    out=$(timeout $((seconds_each + 30)) wrk -t1 -c16 -d"${seconds_each}s" "http://127.0.0.1:$web/health" 2>&1)
    cpu_us[$program.$conf]+=" $(per_item "$program" "$before" "$(awk '/requests in/ { print $1 }' <<<"$out")")"
    check "$program, upstream $conf: wrk reports no errors" lacks "$out" 'Socket errors|Non-2xx|unable'
    check "$program, upstream $conf: wrk reports a request rate" matches "$out" 'Requests/sec: +[0-9]'
    rate[$program.$conf]+=" $(awk '/Requests\/sec/ { print $2 }' <<<"$out")"
    stop "$program"
}
for _ in $(seq "$rounds"); do
    for conf in keepalive close; do
        web_round squall-nginx "$conf"
        web_round nginx "$conf"
    done
done
out=$(timeout $((seconds_each + 30)) wrk -t1 -c16 -d"${seconds_each}s" "http://127.0.0.1:$app/health" 2>&1)
rate[none.web]=$(awk '/Requests\/sec/ { print $2 }' <<<"$out")
stop users-api

# --- c: psql, pgbench, Squall and HAProxy -----------------------------------------------------

echo "c  psql and pgbench to PostgreSQL $(postgres --version | awk '{ print $3 }')," \
    "through squall-service haproxy and through HAProxy $(haproxy -v | awk 'NR == 1 { print $3 }')"
free_port; database=$port
free_port; proxy=$port
as_postgres=()
mkdir "$work/pg"
if [ "$(id -u)" = 0 ]; then
    as_postgres=(setpriv --reuid=postgres --regid=postgres --clear-groups)
    chown postgres "$work/pg"
fi
# Run initdb from /, because the postgres user may have no access to the caller's directory.
if ! (cd / && "${as_postgres[@]}" initdb -D "$work/pg/data" -U postgres -A trust -N) >"$work/initdb.log" 2>&1; then
    cat "$work/initdb.log" >&2
    exit 1
fi
start postgres "${as_postgres[@]}" "$pg_bin/postgres" -D "$work/pg/data" -p "$database" -k "$work/pg" \
    -c listen_addresses=127.0.0.1 -c fsync=off -c max_connections=50
await postgres "$database"
for _ in $(seq 100); do
    psql -p "$database" -Xqc 'SELECT 1' >/dev/null 2>&1 && break
    sleep 0.1
done
pgbench -p "$database" -i -q -s 1 >"$work/pgbench-init.log" 2>&1 || { cat "$work/pgbench-init.log" >&2; exit 1; }

cat >"$work/haproxy.cfg" <<CFG
global
    maxconn 256

defaults
    mode tcp
    option redispatch
    timeout connect 5s
    timeout client 1m
    timeout server 1m

listen postgres
    bind 127.0.0.1:$proxy
    balance roundrobin
    option pgsql-check user postgres
    server one 127.0.0.1:$database check
CFG

processed() { awk '/actually processed/ { print $NF }' <<<"$1"; }

# database_round PROGRAM
database_round() {
    local program=$1 out before
    if [ "$program" = squall-haproxy ]; then
        start squall-haproxy "$service" haproxy -f "$work/haproxy.cfg"
    else
        start haproxy haproxy -db -f "$work/haproxy.cfg"
    fi
    await "$program" "$proxy"
    check "$program: forwards a query result" matches \
        "$(psql -p "$proxy" -XAtc 'SHOW server_version; SELECT count(*) FROM pgbench_accounts' 2>&1)" $'^15\\..*\n100000$'
    check "$program: forwards a server error" matches \
        "$(psql -p "$proxy" -XAt -v VERBOSITY=verbose -c 'SELECT 1 / 0' 2>&1)" 'ERROR: +22012: division by zero'
    check "$program: forwards a 1 MB result intact" matches \
        "$(psql -p "$proxy" -XAtc "SELECT repeat('x', 1000000)" 2>&1 | wc -c)" '^1000001$'
    before=$(cpu_ms "$program")
    out=$(timeout $((seconds_each + 30)) pgbench -p "$proxy" -n -S -M prepared -c 8 -T "$seconds_each" 2>&1)
    cpu_us[$program.open]+=" $(per_item "$program" "$before" "$(processed "$out")")"
    check "$program: pgbench -S, no failure" matches "$out" 'failed transactions: 0 .*tps = [0-9]'
    rate[$program.open]+=" $(awk '/^tps/ { print $3 }' <<<"$out")"
    before=$(cpu_ms "$program")
    out=$(timeout $((seconds_each + 30)) pgbench -p "$proxy" -n -S -C -c 4 -T "$seconds_each" 2>&1)
    cpu_us[$program.each]+=" $(per_item "$program" "$before" "$(processed "$out")")"
    check "$program: pgbench -S -C, no failure" matches "$out" 'failed transactions: 0 .*tps = [0-9]'
    rate[$program.each]+=" $(awk '/^tps/ { print $3 }' <<<"$out")"
    stop "$program"
}
for _ in $(seq "$rounds"); do
    database_round squall-haproxy
    database_round haproxy
done

# --- the same without a proxy -------------------------------------------------------------------

out=$(timeout $((seconds_each + 30)) pgbench -p "$database" -n -S -M prepared -c 8 -T "$seconds_each" 2>&1)
rate[none.open]=$(awk '/^tps/ { print $3 }' <<<"$out")
out=$(timeout $((seconds_each + 30)) pgbench -p "$database" -n -S -C -c 4 -T "$seconds_each" 2>&1)
rate[none.each]=$(awk '/^tps/ { print $3 }' <<<"$out")
stop postgres

# --- results -------------------------------------------------------------------------------------

# Word splitting of the number lists is intended.
# shellcheck disable=SC2086
# line WHAT OURS THEIRS DIRECT
line() {
    local ours theirs ours_us theirs_us
    ours=$(mean ${rate[$2]}) theirs=$(mean ${rate[$3]})
    ours_us=$(mean ${cpu_us[$2]}) theirs_us=$(mean ${cpu_us[$3]})
    printf '  %-38s %7.0f %7.0f %5s %8.0f   %7s %7s %5s\n' "$1" \
        "$ours" "$theirs" "$(ratio "$ours" "$theirs")" "${rate[$4]:-0}" \
        "$ours_us" "$theirs_us" "$(ratio "$ours_us" "$theirs_us")"
}
echo
echo "  mean of $rounds x $seconds_each s, $(nproc) cores shared by all programs"
printf '  %-38s %32s   %22s\n' "" "requests/s" "proxy CPU, us/request"
printf '  %-38s %7s %7s %5s %8s   %7s %7s %5s\n' "" ours real ratio direct ours real ratio
line "HTTP, Squall : nginx, keep-alive" squall-nginx.keepalive nginx.keepalive none.web
line "HTTP, new upstream connection each" squall-nginx.close nginx.close none.web
line "SELECT, Squall : HAProxy, 8 sessions" squall-haproxy.open haproxy.open none.open
line "SELECT, new session per query" squall-haproxy.each haproxy.each none.each
echo
if [ "$failures" -gt 0 ]; then
    echo "failed: $failures of $checks checks"
    exit 1
fi
echo "passed: $checks checks"
