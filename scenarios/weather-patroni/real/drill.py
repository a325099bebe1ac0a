#!/usr/bin/python3
"""Failover test on the local machine: etcd, two PostgreSQL 15 servers and two Patroni agents, under write load.

    scenarios/weather-patroni/real/drill.py                     Squall's agents, synchronous mode, one round
    scenarios/weather-patroni/real/drill.py --rounds 10         ten rounds
    scenarios/weather-patroni/real/drill.py --agent both        Squall's agents, then Debian's Patroni

Each round bootstraps a cluster, then runs: a switchover with Debian's patronictl; kill -9 of the leader's postgres;
kill -9 of its postgres and agent, and a restart (with a rewind if the WAL diverged); kill -9 of its agent alone, and a
restart; `patronictl reinit` of the replica. After each step it measures the time until a write is acknowledged. At the
end, no acknowledged write may be missing (in synchronous mode), and both members must be on the same timeline.

Requires `cargo build --release --bin squall-service --features all`, and Debian's postgresql-15, etcd-server, patroni
and python3-psycopg2. Run it as root: it starts the servers as the `postgres` user.

Exit status: 0 passed, 1 failed, 2 inconclusive (missing prerequisite).
"""

import argparse
import json
import os
import pwd
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.error
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.abspath(os.path.join(HERE, "../../.."))
BIN = "/usr/lib/postgresql/15/bin"
NODE = os.environ.get("SQUALL_SERVICE", os.path.join(ROOT, "target/release/squall-service"))
ETCD_PORT, ETCD_PEER_PORT = 23790, 23800
MEMBERS = {"pg0": (54320, 18008), "pg1": (54321, 18009)}
TTL_S, LOOP_S, RETRY_S = 20, 5, 5
SCOPE = "drill"


def missing(what):
    print(f"INCONCLUSIVE: {what}", file=sys.stderr)
    sys.exit(2)


def patroni_yml(name, directory, synchronous):
    pg, rest = MEMBERS[name]
    return f"""
scope: {SCOPE}
namespace: /service/
name: {name}
restapi:
  listen: 127.0.0.1:{rest}
  connect_address: 127.0.0.1:{rest}
etcd3:
  hosts: [127.0.0.1:{ETCD_PORT}]
bootstrap:
  dcs:
    ttl: {TTL_S}
    loop_wait: {LOOP_S}
    retry_timeout: {RETRY_S}
    maximum_lag_on_failover: 1048576
    synchronous_mode: {str(synchronous).lower()}
    unique_timelines: true  # emulator only; real Patroni ignores it
    postgresql:
      use_pg_rewind: true
      use_slots: true
  initdb:
    - encoding: UTF8
    - data-checksums
postgresql:
  listen: 127.0.0.1:{pg}
  connect_address: 127.0.0.1:{pg}
  data_dir: {directory}/{name}
  bin_dir: {BIN}
  pgpass: {directory}/{name}.pgpass
  authentication:
    superuser: {{username: postgres, password: postgres}}
    replication: {{username: replicator, password: replicator}}
    rewind: {{username: rewind, password: rewind}}
  parameters:
    unix_socket_directories: {directory}
  pg_hba:
    - local all all trust
    - host replication replicator 127.0.0.1/32 scram-sha-256
    - host all all 127.0.0.1/32 scram-sha-256
"""


def as_postgres(*command, **more):
    user = pwd.getpwnam("postgres")
    if os.geteuid() == 0:
        more.update(user=user.pw_uid, group=user.pw_gid, extra_groups=[])
    env = dict(os.environ, PATH=f"{BIN}:{os.environ['PATH']}", HOME="/tmp", LC_ALL="C.UTF-8")
    return subprocess.Popen(command, env=env, start_new_session=True, **more)


class Group:
    """etcd and two members."""

    def __init__(self, agent, directory, synchronous):
        self.agent, self.directory, self.synchronous = agent, directory, synchronous
        self.agents, self.logs = {}, []
        self.etcd = as_postgres(
            "etcd", "--data-dir", f"{directory}/etcd", "--name", "e0",
            "--listen-client-urls", f"http://127.0.0.1:{ETCD_PORT}",
            "--advertise-client-urls", f"http://127.0.0.1:{ETCD_PORT}",
            "--listen-peer-urls", f"http://127.0.0.1:{ETCD_PEER_PORT}",
            "--initial-advertise-peer-urls", f"http://127.0.0.1:{ETCD_PEER_PORT}",
            "--initial-cluster", f"e0=http://127.0.0.1:{ETCD_PEER_PORT}",
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        time.sleep(2)
        for name in MEMBERS:
            with open(f"{directory}/{name}.yml", "w") as file:
                file.write(patroni_yml(name, directory, synchronous))

    def start(self, name):
        log = open(f"{self.directory}/agent-{name}.log", "a")
        config = f"{self.directory}/{name}.yml"
        command = ["patroni", config] if self.agent == "patroni" else [NODE, "patroni", config]
        self.agents[name] = as_postgres(*command, stdout=log, stderr=subprocess.STDOUT)

    def rest(self, name, path):
        """Returns the status and JSON body of a member's response."""
        url = f"http://127.0.0.1:{MEMBERS[name][1]}{path}"
        try:
            with urllib.request.urlopen(url, timeout=2) as answer:
                return answer.status, json.load(answer)
        except urllib.error.HTTPError as error:
            return error.code, None
        except (OSError, ValueError):
            return 0, None

    def leader(self):
        return next((name for name in MEMBERS if self.rest(name, "/primary")[0] == 200), None)

    def other(self, name):
        return next(other for other in MEMBERS if other != name)

    def kill_postgres(self, name):
        """SIGKILL for the postmaster and all of its children."""
        try:
            with open(f"{self.directory}/{name}/postmaster.pid") as file:
                pid = int(file.readline())
        except OSError:
            return
        children = subprocess.run(["pgrep", "-P", str(pid)], capture_output=True, text=True).stdout.split()
        for one in [pid, *map(int, children)]:
            try:
                os.kill(one, signal.SIGKILL)
            except ProcessLookupError:
                pass

    def kill_agent(self, name):
        self.agents[name].kill()
        self.agents[name].wait()

    def patronictl(self, *words):
        command = ["patronictl", "-c", f"{self.directory}/pg0.yml", *words]
        done = subprocess.run(command, capture_output=True, text=True, timeout=120,
                              env=dict(os.environ, LC_ALL="C.UTF-8"))
        return done.returncode, done.stdout + done.stderr

    def end(self):
        for name, agent in self.agents.items():
            agent.terminate()
        for name, agent in self.agents.items():
            try:
                agent.wait(30)
            except subprocess.TimeoutExpired:
                agent.kill()
            self.kill_postgres(name)
        self.etcd.kill()
        self.etcd.wait()


class Writer(threading.Thread):
    """Writes sequential numbers to the member whose REST API reports it as leader, as HAProxy would route them, and
    records the acknowledged ones."""

    def __init__(self, group):
        super().__init__(daemon=True)
        self.group = group
        self.acknowledged, self.last_ok, self.stopped = [], 0.0, False
        self.lock = threading.Lock()

    def run(self):
        import psycopg2
        number, connection = 0, None
        while not self.stopped:
            number += 1
            try:
                if connection is None:
                    leader = self.group.leader()
                    if leader is None:
                        time.sleep(0.05)
                        continue
                    connection = psycopg2.connect(
                        host="127.0.0.1", port=MEMBERS[leader][0], user="postgres", password="postgres",
                        dbname="postgres", connect_timeout=2, target_session_attrs="read-write",
                        options="-c statement_timeout=3000")
                    connection.autocommit = True
                    with connection.cursor() as cursor:
                        cursor.execute("create table if not exists drill (n bigint primary key)")
                del connection.notices[:]
                # No server timeout interrupts the wait for a standby. A cancel request
                # does, with a warning, and the write then counts as unacknowledged.
                cancel = threading.Timer(3.0, connection.cancel)
                cancel.start()
                try:
                    with connection.cursor() as cursor:
                        cursor.execute("insert into drill values (%s)", (number,))
                finally:
                    cancel.cancel()
                if any("canceling wait" in notice for notice in connection.notices):
                    connection.close()
                    connection = None
                else:
                    with self.lock:
                        self.acknowledged.append(number)
                        self.last_ok = time.monotonic()
                time.sleep(0.01)
            except psycopg2.Error:
                if connection is not None:
                    try:
                        connection.close()
                    except psycopg2.Error:
                        pass
                connection = None
                time.sleep(0.05)

    def count(self):
        with self.lock:
            return len(self.acknowledged)


def wait(what, condition, limit_s):
    deadline = time.monotonic() + limit_s
    while time.monotonic() < deadline:
        value = condition()
        if value:
            return value
        time.sleep(0.05)
    raise TimeoutError(f"{what}: not within {limit_s} s")


def outage(writer, since, limit_s=90):
    """Returns the seconds from an event to the first acknowledged write that started after the longest gap."""
    longest, last = 0.0, since
    deadline = time.monotonic() + limit_s
    calm = 0
    while time.monotonic() < deadline:
        seen = writer.last_ok
        if seen > last:
            longest = max(longest, seen - last)
            last = seen
            calm = calm or time.monotonic()
        elif time.monotonic() - last > 0.5:
            calm = 0
        # Stop once writes have succeeded without a gap for long enough.
        if calm and time.monotonic() - calm > TTL_S + LOOP_S:
            return longest
        time.sleep(0.02)
    raise TimeoutError("no write was acknowledged again")


def settled(group):
    """Checks that both members are on the same timeline, with one leader and one streaming replica."""
    leader = group.leader()
    if not leader:
        return None
    status, cluster = group.rest(leader, "/cluster")
    if status != 200:
        return None
    members = cluster["members"]
    states = sorted(member["state"] for member in members)
    timelines = {member.get("timeline") for member in members}
    ok = len(members) == 2 and len(timelines) == 1 and all(state in ("running", "streaming") for state in states)
    status, patroni = group.rest(leader, "/patroni")
    replication = (patroni or {}).get("replication") or []
    streams = any(one.get("state") == "streaming" for one in replication)
    # The member must also be recorded as synchronous in etcd before it can be promoted.
    is_sync = not group.synchronous or any(member["role"] == "sync_standby" for member in members)
    return leader if ok and streams and is_sync else None


def one_round(agent, synchronous, keep):
    directory = tempfile.mkdtemp(prefix="squall-drill-")
    os.chmod(directory, 0o755)
    shutil.chown(directory, "postgres", "postgres")
    group, took, wrong = Group(agent, directory, synchronous), {}, []
    writer = Writer(group)

    def step(what, act, limit_s=90):
        wait(f"settled before {what}", lambda: settled(group), 120)
        before = time.monotonic()
        act(group.leader())
        took[what] = outage(writer, before, limit_s)

    try:
        began = time.monotonic()
        group.start("pg0")
        wait("a first leader", lambda: group.leader() == "pg0", 60)
        took["bootstrap"] = time.monotonic() - began
        group.start("pg1")
        writer.start()
        wait("a replica", lambda: settled(group), 90)
        took["replica"] = time.monotonic() - began

        status, text = group.patronictl("list")
        if status != 0 or "Leader" not in text:
            wrong.append(f"patronictl list: {text}")

        def switch(leader):
            status, text = group.patronictl("switchover", SCOPE, "--master", leader, "--candidate",
                                            group.other(leader), "--force")
            if status != 0 or "Successfully" not in text:
                wrong.append(f"patronictl switchover: {text}")
        step("switchover", switch)
        step("kill -9 postgres", group.kill_postgres)

        def kill_both(leader):
            group.kill_agent(leader)
            group.kill_postgres(leader)
            kill_both.killed = leader
        step("kill -9 postgres and agent", kill_both)
        group.start(kill_both.killed)

        def kill_agent(leader):
            group.kill_agent(leader)
            kill_agent.killed = leader
        step("kill -9 agent", kill_agent)
        group.start(kill_agent.killed)

        leader = wait("settled before reinit", lambda: settled(group), 120)
        status, text = group.patronictl("reinit", SCOPE, group.other(leader), "--force")
        if status != 0 or "Success" not in text:
            wrong.append(f"patronictl reinit: {text}")
        time.sleep(2)
        before = time.monotonic()
        wait("settled after reinit", lambda: settled(group), 120)
        took["reinit"] = time.monotonic() - before + 2

        writer.stopped = True
        writer.join(10)
        import psycopg2
        leader = wait("settled at the end", lambda: settled(group), 60)
        connection = psycopg2.connect(host="127.0.0.1", port=MEMBERS[leader][0], user="postgres",
                                      password="postgres", dbname="postgres")
        with connection.cursor() as cursor:
            cursor.execute("select n from drill")
            kept = {row[0] for row in cursor.fetchall()}
        connection.close()
        lost = [number for number in writer.acknowledged if number not in kept]
        took["acknowledged"], took["lost"] = len(writer.acknowledged), len(lost)
        if synchronous and lost:
            wrong.append(f"{len(lost)} acknowledged writes are gone: {lost[:10]}")
    except TimeoutError as error:
        wrong.append(str(error))
        keep = True
    finally:
        writer.stopped = True
        group.end()
        if keep or wrong:
            print(f"        logs: {directory}")
        else:
            shutil.rmtree(directory, ignore_errors=True)
    return took, wrong


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--agent", choices=["squall", "patroni", "both"], default="squall")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--asynchronous", action="store_true", help="without synchronous mode; writes may be lost")
    parser.add_argument("--keep", action="store_true", help="keep data and logs")
    args = parser.parse_args()
    for tool in ("etcd", "patronictl"):
        shutil.which(tool) or missing(f"no {tool}")
    os.path.exists(f"{BIN}/postgres") or missing("no PostgreSQL 15")
    args.agent == "patroni" or os.path.exists(NODE) or missing("cargo build --release --bin squall-service --features all")
    try:
        import psycopg2  # noqa: F401
    except ImportError:
        missing("no python3-psycopg2")
    if os.geteuid() != 0:
        missing("run it as root: the servers run as postgres")

    agents = ["squall", "patroni"] if args.agent == "both" else [args.agent]
    failed = False
    for round_number in range(1, args.rounds + 1):
        for agent in agents:
            took, wrong = one_round(agent, not args.asynchronous, args.keep)
            shown = ", ".join(f"{what} {value:.1f} s" if isinstance(value, float) else f"{what} {value}"
                              for what, value in took.items())
            print(f"{'FAILED' if wrong else 'ok':6}  round {round_number}, {agent}: {shown}", flush=True)
            for line in wrong:
                print(f"        {line}")
            failed |= bool(wrong)
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
