#!/usr/bin/env python3
"""Checks that `squall run .` fails each order system that has a bug, for that bug, and passes the others.

    tests/simulated/default-scenario.py                all projects
    tests/simulated/default-scenario.py lost-update    only the named ones

Needs Python and Redis. SQUALL is the binary to test (default: target/release/squall).
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SQUALL = os.path.abspath(os.environ.get("SQUALL", ROOT / "target/release/squall"))
REQUEST = """curl -d '{"name":"x"}' localhost:8000/orders"""
NGINX = """events {}
http {
  upstream apis { server api:8000; server api2:8000; }
  server { listen 8000; location / { proxy_pass http://apis; proxy_next_upstream RETRY; } }
}
"""


@dataclass
class Project:
    bug: str = "none"
    # Parts of the report. A project without any must pass.
    report: tuple = ()
    backend: str = ""
    redis: str = "--appendonly yes --appendfsync always"
    has_volume: bool = True
    has_openapi: bool = True
    # The value of `proxy_next_upstream` for an nginx in front of two API services.
    proxy: str = ""
    status: int = 201
    seeds: tuple = (1,)
    # Whether an earlier experiment also finds the bug.
    keeps_going: bool = False


PROJECTS = {
    "correct": Project(),
    "correct-worker": Project("queue-idempotent", backend="worker"),
    "correct-proxy": Project(proxy="error timeout"),
    "ack-first": Project("ack-first", ("api received a write, and never forwarded it", "FAIL kill api"), keeps_going=True),
    "swallow": Project("swallow", ("api received a write, and never forwarded it", "FAIL kill redis")),
    "lost-update": Project("lost-update", ("FAIL no faults, 4 concurrent", "stored the values in redis again, and omitted one"), seeds=(1, 2, 3)),
    "queue-pop": Project("queue-pop", ("worker received a write, and never forwarded it", "FAIL kill worker"), "worker", keeps_going=True),
    "accepted": Project("queue-pop", ("worker received a write",), "worker", has_openapi=False, status=202),
    "queue-redeliver": Project("queue-redeliver", ("duplicated", "sent the same write again", "FAIL kill worker"), "worker", keeps_going=True),
    "retry": Project("retry", ("api sent the same write again, to ledger", "FAIL partition"), "ledger"),
    "reset-retry": Project("reset-retry", ("duplicated", "api sent the same write again"), seeds=(1, 2, 3)),
    "proxy-retry": Project(report=("duplicated", "proxy sent the same write again"), proxy="error timeout non_idempotent"),
    "dual-write": Project("dual-write", (" lost",), seeds=(1, 2, 3)),
    "snapshots-only": Project(report=("redis stopped before a write appeared in any of its files", "FAIL kill redis", "`appendonly yes`"), redis=""),
    "everysec": Project(report=("FAIL power loss of redis", "`appendfsync always`"), redis="--appendonly yes", seeds=(1, 2, 3)),
    "no-fsync": Project("file", ("wrote it to /data/orders", "FAIL power loss of api"), seeds=(1, 2, 3)),
    "no-volume": Project(report=("the replacement of the container of redis", "wrote it to /data"), has_volume=False),
    "no-openapi": Project("swallow", ("api received a write, and never forwarded it",), has_openapi=False),
}


def write(directory, project):
    def own(name):
        return {
            "image": "python:3.11-slim",
            "x-squall": {"use": "installed"},
            "command": f"python3 /app/app.py {name}",
            "volumes": ["./app.py:/app/app.py:ro", f"{name}:/data"],
            "restart": "always",
            "environment": {"BUG": project.bug, "STATUS": str(project.status)} | ({} if project.has_openapi else {"NO_OPENAPI": "1"}),
            "depends_on": ["redis"],
        }

    services = {name: own(name) for name in ["api", project.backend] if name}
    services["api"]["ports"] = ["8000:8000"]
    services["redis"] = {
        "image": "redis:7",
        "x-squall": {"use": "installed"},
        "command": f"redis-server {project.redis}",
        "restart": "always",
        "volumes": ["redis:/data"] * project.has_volume,
    }
    directory.mkdir()
    if project.proxy:
        services["api2"] = own("api2")
        services["proxy"] = {
            "image": "nginx:1",
            "x-squall": {"use": "emulator"},
            "ports": services["api"].pop("ports"),
            "volumes": ["./nginx.conf:/etc/nginx/nginx.conf:ro"],
            "restart": "always",
            "depends_on": ["api", "api2"],
        }
        (directory / "nginx.conf").write_text(NGINX.replace("RETRY", project.proxy))
    shutil.copy(ROOT / "sim/cli/tests/orders/app.py", directory)
    compose = {"services": services, "volumes": {name: {} for name in services}}
    (directory / "compose.yaml").write_text(json.dumps(compose, indent=2))


def is_as_expected(directory, project, seed):
    command = [SQUALL, "run", ".", "--seed", str(seed), "--jobs", "1"] + ["--request", REQUEST] * (not project.has_openapi)
    command += ["--keep-going"] * project.keeps_going
    done = subprocess.run(command, cwd=directory, stdout=subprocess.PIPE, text=True)
    report = " ".join(done.stdout.split())
    parts = project.report or ("Writes with POST /orders",)
    is_ok = done.returncode == bool(project.report) and all(part in report for part in parts)
    print(f"{directory.name}, seed {seed}:", done.stdout.splitlines()[-1] if is_ok else f"expected {parts} in\n{done.stdout}", flush=True)
    return is_ok


def check(directory, project):
    write(directory, project)
    return all(is_as_expected(directory, project, seed) for seed in project.seeds)


if __name__ == "__main__":
    names = sys.argv[1:] or PROJECTS
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = pool.map(lambda name: check(Path(temporary) / name, PROJECTS[name]), names)
        wrong = [name for name, is_ok in zip(names, results) if not is_ok]
    print("wrong result:", ", ".join(wrong) or "none")
    sys.exit(bool(wrong))
