#!/usr/bin/env python3
# Sweeps the scenarios of the reference systems within a time budget.
#
#     cargo xtask sweep [FILTER] [--minutes 60] [--first-seed N]
#
# FILTER selects the sweeps whose arguments contain it. The budget is divided equally among them. If it is too small
# for all, the first seed selects a sample. A sweep in which no run ends in time runs one seed without `--max-time`, so the
# budget can be exceeded. The default first seed depends on the date, so each night covers other sweeps and new seeds.
# Exits with 1 if any sweep did not pass.

import argparse
import json
import math
import os
import random
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
MAX_SEEDS = 1000
MIN_SWEEP_SECONDS = 8
INCONCLUSIVE = 2


def main():
    parser = argparse.ArgumentParser(prog="cargo xtask sweep")
    parser.add_argument("filter", nargs="?", default="")
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--first-seed", type=int, default=int(time.time() // 86400) * MAX_SEEDS)
    options = parser.parse_args()
    sweeps = [sweep for sweep in list_sweeps() if options.filter in " ".join(sweep)]
    if not sweeps:
        parser.error(f"no sweep matches `{options.filter}`")
    random.Random(options.first_seed).shuffle(sweeps)
    del sweeps[math.ceil(options.minutes * 60 / MIN_SWEEP_SECONDS) or 1 :]

    seeds = f"{options.first_seed}..{options.first_seed + MAX_SEEDS}"
    deadline = time.monotonic() + options.minutes * 60
    failed = []
    single_seed = []
    for index, sweep in enumerate(sweeps):
        seconds = max(1, math.ceil((deadline - time.monotonic()) / (len(sweeps) - index)))
        status, has_runs = run_sweep(*sweep, "--seeds", seeds, "--max-time", f"{seconds}s")
        if status == INCONCLUSIVE and not has_runs:
            status, _ = run_sweep(*sweep, "--seeds", f"{options.first_seed}..{options.first_seed + 1}")
            single_seed.append(f"rerun    {' '.join(sweep)}: one seed, because no run ended within {seconds} s")
        if status:
            failed.append(f"failed   {' '.join(sweep)}: status {status}")
    print(f"\n{len(sweeps) - len(failed)} of {len(sweeps)} sweeps passed", *single_seed, *failed, sep="\n")
    return 1 if failed else 0


def run_sweep(*args):
    """Returns the exit status, and whether any run ended."""
    print("\n=== squall sweep", *args, flush=True)
    with tempfile.TemporaryDirectory() as directory:
        results = Path(directory, "results.jsonl")
        status = subprocess.run([os.environ["SQUALL"], "sweep", *args, "--output", results], cwd=ROOT).returncode
        lines = results.read_text().splitlines() if results.exists() else []
    return status, any("seed" in json.loads(line) for line in lines)


def list_sweeps():
    """Yields the arguments of each sweep. A scenario with a fault budget is explored in each of its variants."""
    for file in sorted((ROOT / "scenarios").rglob("*.yaml")):
        text, path = file.read_text(), str(file.relative_to(ROOT))
        # A scenario with `expected` reproduces a failure at one seed.
        if not re.search(r"^scenario:", text, re.M) or re.search(r"^expected:", text, re.M):
            continue
        if not re.search(r"^ *explore:", text, re.M):
            yield [path]
            continue
        yield [path, "--explore"]
        variants = re.split(r"\n\w", text.partition("\nvariants:\n")[2])[0]
        # `name: {}` is identical to the base scenario.
        for variant in re.findall(r"^  ([\w.-]+):(?! \{\})", variants, re.M):
            yield [path, "--explore", "--variant", variant]


sys.exit(main())
