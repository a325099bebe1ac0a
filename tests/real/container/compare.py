#!/usr/bin/env python3
"""Runs `probe.sh` on Docker and in Squall, and compares what it observes of its container.

Fails on a difference that `differences.txt` does not list, and on a listed one that no longer exists. Pods are
compared with `pods.txt`. Needs `$SQUALL`, `docker-compose` and the image `debian:bookworm-slim`.

With `--cluster`, it only checks that `pods.txt` holds on kubectl's current cluster.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from fnmatch import fnmatchcase
from pathlib import Path

HERE = Path(__file__).resolve().parent
TIMEOUT_S = 300
PHASES = """
phases:
  - {phase: start, for: 20s}
"""
LIFECYCLE = """  - {phase: restart, for: 5s, steps: [restart: mounts]}
  - {phase: recreate, for: 5s, steps: [recreate: mounts]}
"""


def main():
    with tempfile.TemporaryDirectory() as directory:
        project = Path(shutil.copytree(HERE, Path(directory, "probe")))
        (project / "bind/old").mkdir(parents=True)
        (project / "bind/old/file").touch()
        run(project, "git", "init", "-q")
        probe = {"probe.sh": (HERE / "probe.sh").read_text()}
        metadata = {"name": "probe", "namespace": "probe"}
        config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": probe}
        with open(project / "pods.yaml", "a") as manifest:
            manifest.write(f"---\n{json.dumps(config_map)}\n")
        on_cluster = ["--on", "kubernetes", "--context", "squall"] if "--cluster" in sys.argv else []
        pods = simulate(project, "system: {kubernetes: pods.yaml}" + PHASES, *on_cluster)
        if on_cluster:
            return "\n".join(compare_pods(pods)) or 0
        simulated = simulate(project, "system: {compose: compose.yaml}" + PHASES + LIFECYCLE)
        real = run_on_docker(project)  # last, because it modifies the bind mount
    problems = [*compare_services(real, simulated), *compare_pods(pods)]
    print("\n".join(problems) or f"{len(real)} observations match Docker or are listed")
    return 1 if problems else 0


def compare_services(real, simulated):
    patterns = [line.split()[0] for line in lines("differences.txt")]
    different = [key for key in sorted({*real, *simulated}) if real.get(key) != simulated.get(key)]
    for key in different:
        if not any(fnmatchcase(key, pattern.lstrip("?")) for pattern in patterns):
            yield f"{key}: Docker {real.get(key)!r}, Squall {simulated.get(key)!r}"
    for pattern in patterns:
        if not pattern.startswith("?") and not any(fnmatchcase(key, pattern) for key in different):
            yield f"{pattern}: no longer differs; remove it from differences.txt"


def compare_pods(observed):
    for pod, key, value in (line.split(" ", 2) for line in lines("pods.txt")):
        if (found := observed.get(f"{pod}/{key}")) != value:
            yield f"{pod}/{key}: expected {value!r}, observed {found!r}"


def simulate(project, scenario, *options):
    (project / "scenario.yaml").write_text(f"scenario: probe\n{scenario}")
    result = run(project, os.environ["SQUALL"], "run", "scenario.yaml", "--pull", "never", "--logs", *options, check=False)
    return observations(result.stderr) or sys.exit(result.stdout + result.stderr)


def run_on_docker(project):
    def compose(*args):
        return run(project, "docker-compose", "--project-name", f"probe{os.getpid()}", *args).stdout

    def wait_for(start, services):
        deadline = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline:
            found.update(observations(compose("logs", "--no-color")))
            if all(f"{service}/{start}.done" in found for service in services):
                return
            time.sleep(1)
        sys.exit(f"the probe did not finish on Docker after `{start}`")

    found = {}
    try:
        compose("up", "--detach", "--pull", "never")
        wait_for("start", compose("config", "--services").split())
        compose("restart", "mounts")
        wait_for("restart", ["mounts"])
        compose("up", "--detach", "--force-recreate", "mounts")
        wait_for("recreate", ["mounts"])
    finally:
        compose("down", "--volumes")
    return found


def observations(log):
    """Returns the values in a log of Compose or Squall, by `SERVICE/KEY`."""
    line = r"^(?: *[\d.]+ s )?(?:probe-)?(?!root )([a-z]+)(?:-1|/main)? +\| (?!squall:)(\S+)(.*)$"
    return {f"{service}/{key}": value.strip() for service, key, value in re.findall(line, log, re.MULTILINE)}


def lines(name):
    return [line for line in (HERE / name).read_text().splitlines() if not line.startswith("#")]


def run(directory, *command, check=True):
    result = subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=TIMEOUT_S)
    if check and result.returncode != 0:
        sys.exit(f"{' '.join(command)}: {result.stderr}")
    return result


if __name__ == "__main__":
    sys.exit(main())
