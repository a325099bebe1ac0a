#!/usr/bin/env python3
"""Checks that the tests of an external suite that pass on Docker also pass in a guest, deterministically.

`differences.toml` lists the tests that do not, with the reason. The output of each test is saved in
`target/checks/conformance`. SQUALL is the binary to test (default: target/release/squall).
"""

import argparse
import fnmatch
import hashlib
import json
import os
import shutil
import subprocess
import sys
import tomllib
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path

from platforms import IMAGE, Execution, Outcome, Result, in_guest, on_docker, run_group
from suites import HERE, OUTPUT, SUITES, Suite, lines

CPUS = len(os.sched_getaffinity(0))
# Tests of timers can fail on a busy machine.
DOCKER_ATTEMPTS = 3


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("suite", choices=SUITES)
    parser.add_argument("tests", nargs="*", default=["*"], help="names, which may contain `*` (default: all)")
    parser.add_argument("--timeout", type=int, default=180, metavar="SECONDS", help="real time limit of a container")
    options = parser.parse_args()
    suite, directory = SUITES[options.suite](), OUTPUT / options.suite
    tests = [test for group in suite.groups for test in group]
    selected = {test for pattern in options.tests for test in fnmatch.filter(tests, pattern)}
    differences = tomllib.loads((HERE / "differences.toml").read_text())[options.suite]
    known = {
        test: Outcome.UNSUPPORTED if difference.get("does_not_end") else Outcome.FAILED
        for difference in differences
        for test in difference["tests"]
    }

    reference = passing_on_docker(suite, selected, options.timeout, directory)
    if not reference:
        sys.exit(f"none of the {len(selected)} selected tests passes on Docker; see {directory}/docker")
    execute = partial(in_guest, suite, options.timeout)
    shutil.rmtree(directory / "guest", ignore_errors=True)
    results = run_all(execute, suite, reference, CPUS, directory / "guest")
    counts = Counter(result.outcome for result in results.values())
    percent = 100 * counts[Outcome.PASSED] / len(reference)
    print(f"{len(reference)} of {len(selected)} tests pass on Docker. In a guest:", end=" ")
    print(", ".join(f"{counts[outcome]} {outcome}" for outcome in Outcome), f"({percent:.1f} %)", flush=True)

    problems = [f"{test}: is in differences.toml, but not in the suite" for test in sorted(known.keys() - tests)]
    for test, result in results.items():
        if result.outcome == Outcome.PASSED:
            if test in known:
                problems.append(f"{test}: passed; remove it from differences.toml")
        elif result.outcome != known.get(test):
            problems.append(f"{test}: {result.outcome}; see {directory}/guest/{test}.log")
    if len(selected) == len(tests) and percent < suite.target_percent:
        problems.append(f"the target is {suite.target_percent} %")
    problems += nondeterministic(execute, suite, results, directory / "guest/repeated")
    print("\n".join(problems) or "ok")
    return int(bool(problems))


def passing_on_docker(suite: Suite, tests: set[str], timeout_s: int, directory: Path) -> set[str]:
    if subprocess.run(["docker", "image", "inspect", IMAGE], capture_output=True).returncode != 0:
        subprocess.run(["docker", "pull", IMAGE], check=True)
    cache = directory / f"docker-{cache_key(suite)}.json"
    passes: dict[str, bool] = json.loads(cache.read_text()) if cache.exists() else {}
    pending = tests.difference(passes)
    for _ in range(DOCKER_ATTEMPTS):
        # Most of a test's time on Docker is spent sleeping.
        results = run_all(partial(on_docker, suite, timeout_s), suite, pending, 2 * CPUS, directory / "docker")
        passes |= {test: result.outcome == Outcome.PASSED for test, result in results.items()}
        pending = {test for test in pending if not passes[test]}
    cache.write_text(json.dumps(passes, indent=0))
    return {test for test in tests if passes[test]}


def cache_key(suite: Suite) -> str:
    versions = lines("docker", "info", "--format={{.ServerVersion}} {{.KernelVersion}}")
    image = lines("docker", "image", "inspect", "--format={{.Id}}", IMAGE)
    digest = hashlib.sha256(repr([versions, image]).encode())
    for path in [*suite.inputs, HERE / "platforms.py", HERE / "suites.py"]:
        digest.update(path.read_bytes())
    return digest.hexdigest()[:16]


def nondeterministic(
    execute: Callable[[list[str]], Execution], suite: Suite, first: dict[str, Result], logs: Path
) -> list[str]:
    """Repeats the groups in which every run has a trace hash, and describes those in which one differs."""
    groups = [tests for group in suite.groups if (tests := [test for test in group if test in first])]
    groups = [group for group in groups if all(first[test].trace_hash for test in group)]
    second = run_all(execute, suite, {test for group in groups for test in group}, CPUS, logs)
    return [
        f"{' to '.join(dict.fromkeys([group[0], group[-1]]))}: two runs have different trace hashes"
        for group in groups
        if any(first[test].trace_hash != second[test].trace_hash for test in group)
    ]


def run_all(
    execute: Callable[[list[str]], Execution], suite: Suite, tests: set[str], jobs: int, logs: Path
) -> dict[str, Result]:
    def run(group: list[str]) -> dict[str, Result]:
        results = run_group(execute, [test for test in group if test in tests])
        for test, result in results.items():
            if result.outcome == Outcome.FAILED and suite.timeout_message and suite.timeout_message in result.output:
                results[test] = result = replace(result, outcome=Outcome.HUNG)
            (logs / f"{test}.log").write_text(f"{result.output}{result.outcome}\n")
        return results

    logs.mkdir(parents=True, exist_ok=True)
    with ThreadPoolExecutor(jobs) as pool:
        return {test: result for results in pool.map(run, suite.groups) for test, result in results.items()}


if __name__ == "__main__":
    sys.exit(main())
