#!/usr/bin/env python3
"""Checks that the tests of examples/backend/step-fixtures have the same verdicts in the simulation and on Docker.

Needs Docker and the image `debian:bookworm-slim`. SQUALL is the binary to test (default: target/release/squall).
"""

import itertools
import json
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SQUALL = os.path.abspath(os.environ.get("SQUALL", ROOT / "target/release/squall"))
TESTS = {"pytest": [], "node": ["--test", "tests: node --test"]}
VARIANTS = {"passed": [], "failed": ["--variant", "snapshots"]}
PLATFORMS = {"simulation": [], "docker": ["--on", "docker"]}


def main():
    errors = 0
    for test, expected, platform in itertools.product(TESTS, VARIANTS, PLATFORMS):
        options = TESTS[test] + VARIANTS[expected] + PLATFORMS[platform]
        command = [SQUALL, "run", "examples/backend/step-fixtures/scenario.yaml", "--format", "json", *options]
        output = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True).stdout
        verdict = json.loads(output)["verdict"] if output else "no result"
        # A broken test would also fail.
        is_correct = verdict == expected and (expected == "passed" or "the note was lost" in output)
        print(f"{test:7} {platform:11} {verdict:13} {'ok' if is_correct else f'expected {expected}'}", flush=True)
        if not is_correct:
            print(output, file=sys.stderr)
            errors += 1
    return errors > 0


if __name__ == "__main__":
    sys.exit(main())
