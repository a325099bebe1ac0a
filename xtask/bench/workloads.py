"""The benchmark's workloads. Results are only comparable over time if these do not change.

Each function writes a project into a directory and returns a `Workload`.
"""

import io
import json
import subprocess
import tarfile
from dataclasses import dataclass
from functools import partial
from pathlib import Path

HERE = Path(__file__).resolve().parent


@dataclass
class Workload:
    scenario: dict
    # The run completed its work if its output and logs contain `marker` at least `count` times.
    marker: str
    count: int = 1
    # The scenario in the format of commit 877a7ca0, if that differs.
    old_scenario: Path | None = None


def nginx(directory, requests, connections):
    (directory / "nginx.conf").write_text(
        "daemon off; master_process off; pid /tmp/nginx.pid; error_log stderr; events {}\n"
        'http { access_log off; keepalive_requests 1000000; server { listen 80; location / { return 200 "ok\\n"; } } }\n'
    )
    programs = {"web": ["nginx", "-p", ".", "-c", "nginx.conf"], "load": ab(f"-k -n {requests} -c {connections}")}
    return Workload(compose(directory, programs, 10 + requests // 200), f"{requests} requests complete")


def etcd(directory, seconds):
    compile_c(directory, "put")
    members = ["etcd1", "etcd2", "etcd3"]
    cluster = ",".join(f"{name}=http://{name}:2380" for name in members)
    programs = {
        name: f"etcd --name {name} --data-dir /tmp/etcd --initial-cluster {cluster} --listen-peer-urls http://0.0.0.0:2380 "
        f"--initial-advertise-peer-urls http://{name}:2380 --listen-client-urls http://0.0.0.0:2379 "
        f"--advertise-client-urls http://{name}:2379".split()
        for name in members
    }
    # The members need up to 5 s to start and elect a leader.
    programs["load"] = ["./put", "etcd1", str(50 * (seconds - 5))]
    return Workload(compose(directory, programs, seconds), "puts complete")


def jdk(directory):
    subprocess.run(["javac", "-d", directory, HERE / "Server.java"], check=True)
    programs = {"web": ["java", "-cp", ".", "Server"], "load": ab("-n 10 -c 1")}
    return Workload(compose(directory, programs, 5), "10 requests complete")


def ring(directory, hosts):
    compile_c(directory, "ring")
    programs = {f"n{index}": ["./ring", f"n{(index + 1) % hosts}", "100"] for index in range(hosts)}
    return Workload(compose(directory, programs, 10), "exchanges complete", hosts)


def shop(directory):
    """`examples/guests` as of commit 56ca5c02: a cold start, and one database connection per request."""
    archive = subprocess.run(["git", "archive", "56ca5c02:examples/guests"], cwd=HERE.parent.parent, check=True, capture_output=True)
    tarfile.open(fileobj=io.BytesIO(archive.stdout)).extractall(directory)
    orders = {"timeout": "5s"}
    url = "http://localhost:8080/orders"
    scenario = {
        "scenario": "database-dies",
        # A baseline of version 0.1.0 accepts only this alias of `installed`.
        "system": {"compose": "docker-compose.yml", "use": {"*": "installed"}},
        "clients": [
            {"name": "buyers", "post": url, "rate": "5/s", "operation": {"f": "add", "value": 1}, **orders},
            {"name": "office", "get": url, "rate": "2/s", "operation": {"f": "read", "value": "$.orders"}, **orders},
        ],
        "phases": [
            {"phase": "baseline", "for": "5s", "expect": {"success": "100%"}},
            {"phase": "without the database", "for": "5s", "steps": [{"kill": "db"}]},
            {"phase": "recovered", "for": "10s", "steps": [{"start": "db"}]},
        ],
        "invariants": ["counter", {"recovers": {"within": "5s"}}],
    }
    return Workload(scenario, "database system is ready to accept connections", 2, directory / "database-dies.yaml")


# The workloads that are compared between builds.
TABLE = {
    "nginx-16": partial(nginx, requests=20_000, connections=16),
    "nginx-1": partial(nginx, requests=20_000, connections=1),
    "etcd-60s": partial(etcd, seconds=60),
    "etcd-6s": partial(etcd, seconds=6),
    "jdk": jdk,
    "ring-100": partial(ring, hosts=100),
    "ring-1000": partial(ring, hosts=1000),
    "shop": shop,
}

# Series that show how the cost grows with hosts, requests and virtual time.
SCALING = {
    **{f"hosts-{hosts}": partial(ring, hosts=hosts) for hosts in (10, 100, 300, 1000)},
    **{f"requests-{count}": partial(nginx, requests=count, connections=16) for count in (2_000, 20_000, 200_000)},
    **{f"seconds-{seconds}": partial(etcd, seconds=seconds) for seconds in (6, 20, 60, 180)},
}


def ab(options):
    """Returns a command that waits for the server, and then runs ApacheBench against it."""
    wait = "until ab -n 1 http://web/ >/dev/null 2>&1; do sleep 0.5; done"
    report = r"sed -n 's/^Complete requests: *\([0-9]*\)/\1 requests complete/p'"
    return ["sh", "-c", f"sleep 1; {wait}; ab -q {options} http://web/ | {report}; exec sleep 1000000"]


def compile_c(directory, name):
    subprocess.run(["cc", "-O2", "-o", directory / name, HERE / f"{name}.c"], check=True)


def compose(directory, programs, seconds):
    """Writes a Compose file with one service per program, and returns a scenario that runs it without faults."""
    services = {name: {"image": f"bench-{name}"} for name in programs}
    (directory / "docker-compose.yml").write_text(json.dumps({"services": services}, indent=1))
    return {
        "scenario": "bench",
        "system": {"compose": "docker-compose.yml", "use": {name: {"run": command} for name, command in programs.items()}},
        "phases": [{"phase": "run", "for": f"{seconds}s"}],
    }
