#!/usr/bin/env python3
"""Holds the table "Losses that a seed finds" in docs/src/explore.md to what a sweep finds now. The examples' READMEs tell the same runs.

    tests/losses.py            all systems, in about six minutes
    tests/losses.py broker     only those with this word in the name of their folder

Needs the programs that each README names. SQUALL names the program, by default target/release/squall.
Exit: 1 if a seed of the table is not the first that loses a write.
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
    rows = [(folder, int(seed)) for folder, seed in rows if word in folder]
    if not rows:
        sys.exit(f"the table in {PAGE} has no row for `{word}`")
    return 0 if all([holds(folder, seed) for folder, seed in rows]) else 1


def holds(folder, seed):
    command = [SQUALL, "sweep", f"{folder}/explore.yaml", "--explore", "--seeds", SEEDS, "--jobs", "1", "--until-failure"]
    done = subprocess.run([*command, "--format", "json"], cwd=ROOT, capture_output=True, text=True)
    if not done.stdout:
        sys.exit(f"the sweep of {folder} did not begin:\n{done.stderr}")
    summary = json.loads(done.stdout.splitlines()[-1])["summary"]
    found = next((one["first_seed"] for one in summary["failures"] if one["name"] == "no-lost-write"), None)
    seen = f"no lost write in {summary['runs']} runs" if found is None else f"seed {found} loses a write"
    wrong = "" if found == seed else f", but {PAGE} and {folder}/README.md tell of seed {seed}"
    print(f"{folder}: {seen} after {summary['wall_ms'] // 1000} s{wrong}", flush=True)
    return found == seed


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:2]))
