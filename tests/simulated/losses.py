#!/usr/bin/env python3
"""Checks that a sweep with generated faults finds a lost write in each example.

    tests/simulated/losses.py            all examples
    tests/simulated/losses.py broker     only the named ones

Needs the programs that the examples run. SQUALL is the binary to test (default: target/release/squall).
"""

import json
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SQUALL = os.path.abspath(os.environ.get("SQUALL", ROOT / "target/release/squall"))
# The first seed of each sweep. With seed 1, the Redis cluster fails before it loses a write.
EXAMPLES = {"sentinel": 1, "redis-cluster": 2, "postgres-pair": 1, "broker": 1}
OPTIONS = ["--explore", "--until-failure", "--run-timeout", "20m", "--format", "json"]
CHECK = "counter"


def finds_loss(example):
    command = [SQUALL, "sweep", f"examples/platform/{example}/explore.yaml", "--seeds", f"{EXAMPLES[example]}..51", *OPTIONS]
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True)
    if not done.stdout:
        sys.exit(f"{example}: the sweep exited with status {done.returncode} and no output")
    summary = json.loads(done.stdout.splitlines()[-1])["summary"]
    failures = [(failure["name"], failure["verdict"]) for failure in summary["failures"]]
    found = done.returncode == 1 and (CHECK, "failed") in failures
    result = "ok" if found else f"expected `{CHECK}` to fail, got {failures}"
    print(f"{example}: {result} ({summary['runs']} runs)", flush=True)
    return found


if __name__ == "__main__":
    sys.exit(0 if all([finds_loss(example) for example in sys.argv[1:] or EXAMPLES]) else 1)
