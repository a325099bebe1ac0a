#!/usr/bin/env python3
"""Checks that `--each-call` finds a retry bug in one of ten calls, and passes the fixed program.

Usage: SQUALL=target/release/squall tests/simulated/calls/check.py [CASE...]
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

SQUALL = os.path.abspath(os.environ["SQUALL"])

# The call that has the bug in each case.
CASES = {"http": "POST /refund", "postgres": "COMMIT during POST /refund"}


def sweep(directory, case, *args):
    """Returns the exit status, the summary, and the calls and faults that did not pass."""
    command = [SQUALL, "sweep", f"{case}.yaml", "--each-call=network", "--format", "json", *args]
    result = subprocess.run(command, cwd=directory, stdout=subprocess.PIPE, text=True)
    summary = json.loads(result.stdout.splitlines()[-1])["summary"]
    rows = summary["calls"]["rows"]
    others = {(row["call"], fault, verdict) for row in rows for fault, verdict in row["verdicts"].items() if verdict != "passed"}
    print(f"{case}: {len(rows)} calls, {summary['planned']} runs, not passed: {sorted(others)}", flush=True)
    assert len(rows) >= 10 and summary["planned"] == 5 * len(rows)
    return result.returncode, summary, others


def check(directory, case):
    shutil.copytree(Path(__file__).parent, directory)
    status, summary, others = sweep(directory, case, "--shrink")
    assert status == 1
    assert others == {(CASES[case], fault, "failed") for fault in ["response-lost", "callee-killed", "late-then-killed"]}
    [finding] = summary["findings"]
    assert subprocess.run([SQUALL, "run", finding["file"], "--quiet"], cwd=directory).returncode == 1

    shop = directory / "shop.py"
    shop.write_text(shop.read_text().replace('NOT_IDEMPOTENT = "refund"', "NOT_IDEMPOTENT = None"))
    status, summary, others = sweep(directory, case)
    assert (status, others) == (0, set())
    assert [finding["status"] for finding in summary["findings"]] == ["fixed"], summary["findings"]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        for name in sys.argv[1:] or CASES:
            check(Path(temporary) / name, name)
