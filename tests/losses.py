#!/usr/bin/env python3
"""Checks the table "Losses that a seed finds" in docs/src/explore.md against a new sweep. The examples' READMEs cite the same seeds.

    tests/losses.py            all systems, in about six minutes
    tests/losses.py broker     only systems whose directory name contains this word

Needs the programs listed in each README. SQUALL is the binary to test (default: target/release/squall).
Exits with 1 if a seed in the table is not the first seed that loses a write.
"""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PAGE = "docs/src/explore.md"
SQUALL = os.path.abspath(os.environ.get("SQUALL", ROOT / "target/release/squall"))
SEEDS = "1..21"


def main(word=""):
    table = (ROOT / PAGE).read_text().partition("## Losses that a seed finds")[2].partition("\n## ")[0]
    rows = re.findall(r"^\| \[.*?\]\(\.\./\.\./(examples/[\w-]+)/README\.md\).*?\| (\d+) \|", table, re.M)
    rows = [(directory, int(seed)) for directory, seed in rows if word in directory]
    if not rows:
        sys.exit(f"the table in {PAGE} has no row for `{word}`")
    return 0 if all([check_row(directory, seed) for directory, seed in rows]) else 1


def check_row(directory, seed):
    command = [SQUALL, "sweep", f"{directory}/explore.yaml", "--explore", "--seeds", SEEDS, "--jobs", "1", "--until-failure"]
    done = subprocess.run([*command, "--format", "json"], cwd=ROOT, capture_output=True, text=True)
    if not done.stdout:
        sys.exit(f"the sweep of {directory} did not start:\n{done.stderr}")
    summary = json.loads(done.stdout.splitlines()[-1])["summary"]
    found = next((one["first_seed"] for one in summary["failures"] if one["name"] == "counter"), None)
    seen = f"no lost write in {summary['runs']} runs" if found is None else f"seed {found} loses a write"
    wrong = "" if found == seed else f", but {PAGE} and {directory}/README.md cite seed {seed}"
    print(f"{directory}: {seen} after {summary['wall_ms'] // 1000} s{wrong}", flush=True)
    return found == seed


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:2]))
