#!/usr/bin/env python3
# Counts the third-party Compose projects that serve requests in the simulation without modification.
#
#     cargo xtask stacks DIR [--program users-api] [--url http://localhost:9999/health] [--jobs 2] [--json FILE]
#
# Each subdirectory of DIR is a project. Services without an emulator run --program, and a client sends 25 requests to
# --url. A project is `ok` if any response has status 200. Prints the count of each outcome and the most common errors;
# --json saves the outcome of each project. Needs PyYAML. Read SECURITY.md before running untrusted projects.

import argparse
import json
import os
import re
import subprocess
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import yaml

EMULATED = re.compile(r"(docker\.io/)?(library/)?(nginx|haproxy|postgres|etcd)([:@].*)?")


def main():
    parser = argparse.ArgumentParser(prog="cargo xtask stacks")
    parser.add_argument("directory", type=Path)
    parser.add_argument("--program", default="users-api")
    parser.add_argument("--url", default="http://localhost:9999/health")
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--json", type=Path)
    options = parser.parse_args()
    files = sorted(options.directory.glob("*/*"), reverse=True)
    files = {file.parent.name: file for file in files if re.fullmatch(r"(docker-)?compose\.ya?ml", file.name, re.I)}
    if not files:
        parser.error(f"no subdirectory of {options.directory} has a Compose file")
    with ThreadPoolExecutor(options.jobs) as pool:
        outcomes = dict(zip(files, pool.map(lambda file: run_project(file, options), files.values())))
    if options.json:
        options.json.write_text(json.dumps(outcomes, indent=1, ensure_ascii=False, sort_keys=True))
    counts = Counter(outcome for outcome, _ in outcomes.values())
    print(f"{len(outcomes)} projects:", ", ".join(f"{count} {outcome}" for outcome, count in counts.most_common()))
    reasons = Counter(f"{outcome}: {reason[:110]}" for outcome, reason in outcomes.values() if outcome != "ok")
    for reason, count in reasons.most_common(25):
        print(f"{count:5} {reason}")


def run_project(compose, options):
    """Returns the project's outcome and, unless that is `ok`, the reason."""
    try:
        # BaseLoader accepts Compose's custom tags, such as `!reset`.
        services = yaml.load(compose.read_text(errors="replace"), yaml.BaseLoader)["services"].items()
    except (yaml.YAMLError, AttributeError, KeyError, TypeError) as error:
        return "invalid", str(error).splitlines()[0]
    images = {name: str(service.get("image")) for name, service in services if isinstance(service, dict)}
    programs = {name: options.program for name, image in images.items() if not EMULATED.fullmatch(image)}
    scenario = {
        "scenario": "stack",
        "system": {"compose": compose.name, "use": {**programs, "*": "emulator"}},
        "clients": [{"name": "load", "get": options.url, "rate": "5/s", "timeout": "2s"}],
        "phases": [{"phase": "all", "for": "5s"}],
    }
    with tempfile.NamedTemporaryFile("w", dir=compose.parent, prefix="squall-", suffix=".yaml") as file:
        yaml.safe_dump(scenario, file, sort_keys=False)
        file.flush()
        command = [os.environ["SQUALL"], "run", file.name, "--format", "json"]
        try:
            run = subprocess.run(command, capture_output=True, text=True, timeout=60)
        except subprocess.TimeoutExpired:
            return "timed out", "still running after 60 s"
    if run.returncode not in (0, 1, 2):
        error = re.search(r"^error\S* (?:\S+:\d+: )?(.*)", run.stderr, re.M)
        return "rejected" if run.returncode == 254 else "crashed", error[1] if error else f"status {run.returncode}"
    summary = json.loads(run.stdout)
    for check in summary["invariants"]:
        if check["name"] == "the-system-starts" and not check["passed"]:
            return "failed to start", check["detail"].splitlines()[0]
    statuses = summary["phases"][0].get("by_status", {})
    return ("ok", "") if "200" in statuses else ("without status 200", ", ".join(statuses) or "no response")


main()
