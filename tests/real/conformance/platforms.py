"""Runs a group of tests on Docker or in a guest, and determines the outcome of each test.

The command prints `conformance: INDEX started` and `conformance: INDEX status N` for each test, and then
`conformance: finished`. Status 0 means that the test passed. A skipped test has another status. The markers do not
contain the test's name, because Squall redacts words that resemble secrets from logs.
"""

import json
import math
import os
import re
import subprocess
import tempfile
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from suites import ROOT, Suite, chunks

IMAGE = "debian:bookworm-slim"
SQUALL = os.path.abspath(os.environ.get("SQUALL", ROOT / "target/release/squall"))
VIRTUAL_TIMEOUT = "10m"
# The exit status of timeout(1).
TIMED_OUT = 124
# The exit statuses of `docker run` if the command did not start.
DOCKER_ERRORS = [125, 126, 127]


class Outcome(StrEnum):
    PASSED = "passed"
    FAILED = "failed"
    # The test did not end, and Squall reported the cause as unsupported behaviour.
    UNSUPPORTED = "did not end (unsupported)"
    HUNG = "hung"
    ABORTED = "aborted"


@dataclass(frozen=True)
class Execution:
    """One container or simulation."""

    output: str
    # The outcome of a test that started and did not end.
    interruption: Outcome
    trace_hash: str | None = None


@dataclass(frozen=True)
class Result:
    outcome: Outcome
    output: str
    trace_hash: str | None


def run_group(execute: Callable[[list[str]], Execution], tests: list[str]) -> dict[str, Result]:
    """Runs the tests. Those after a hang or an abort run again in a new container."""
    if not tests:
        return {}
    execution = execute(tests)
    output, results = execution.output, {}
    for index, test in enumerate(tests):
        start = output.find(f"conformance: {index} started\n")
        if start < 0:
            continue
        if end := re.compile(rf"conformance: {index} status (\d+)\n").search(output, start):
            outcome = Outcome.PASSED if end[1] == "0" else Outcome.FAILED
            results[test] = Result(outcome, output[start : end.end()], execution.trace_hash)
        else:
            results[test] = Result(execution.interruption, output[start:], execution.trace_hash)
    remaining = [test for test in tests if test not in results]
    is_clean_exit = execution.interruption == Outcome.FAILED
    if is_clean_exit and "conformance: finished\n" in output:
        # The fixture of the remaining tests failed or skipped them.
        return results | {test: Result(Outcome.FAILED, "not started\n", execution.trace_hash) for test in remaining}
    if any(result.outcome == execution.interruption for result in results.values()):
        return results | run_group(execute, remaining)
    if len(tests) == 1:
        return {tests[0]: Result(execution.interruption, output, execution.trace_hash)}
    # The output does not identify the test that interrupted the run.
    parts = chunks(tests, math.ceil(len(tests) / 16))
    return {test: result for part in parts for test, result in run_group(execute, part).items()}


def on_docker(suite: Suite, timeout_s: int, tests: list[str]) -> Execution:
    name = f"squall-conformance-{uuid.uuid4().hex}"
    command = ["docker", "run", "--rm", "--init", f"--name={name}", f"--user={suite.user}", "--workdir=/tmp"]
    command += ["--sysctl=net.ipv6.conf.lo.disable_ipv6=0"]  # the default since Docker 26
    command += [f"--volume={source}:{target}:ro" for target, source in suite.mounts.items()]
    command += [f"--env={key}={value}" for key, value in suite.environment.items()]
    done = capture([*command, IMAGE, *suite.command(tests)], timeout_s)
    if done.returncode in DOCKER_ERRORS:
        raise RuntimeError(f"Docker cannot run {tests[0]}: {done.stderr}")
    if done.returncode == TIMED_OUT:
        capture(["docker", "rm", "--force", name], timeout_s)
    return Execution(done.stdout + done.stderr, Outcome.HUNG if done.returncode == TIMED_OUT else Outcome.FAILED)


def in_guest(suite: Suite, timeout_s: int, tests: list[str]) -> Execution:
    service = {
        "image": IMAGE,
        "init": True,
        "command": ["sleep", "infinity"],
        "user": suite.user,
        "working_dir": "/tmp",
        "environment": suite.environment,
        "volumes": [f"{source}:{target}:ro" for target, source in suite.mounts.items()],
    }
    workload = {"service": "tests", "name": "tests", "command": suite.command(tests), "within": VIRTUAL_TIMEOUT}
    scenario = {
        "scenario": "conformance",
        # A preemption is an injected delay, which tests of timers would measure.
        "system": {"compose": "compose.yaml", "preemptions": []},
        "antithesis": {"sdk": False},
        "workload": workload,
    }
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "compose.yaml").write_text(json.dumps({"name": "conformance", "services": {"tests": service}}))
        Path(directory, "scenario.yaml").write_text(json.dumps(scenario))
        command = ["env", "SQUALL_ENGINES=docker", SQUALL, "run", f"{directory}/scenario.yaml"]
        command += ["--pull=never", "--format=json", "--logs"]
        done = capture(command + [f"--allow-path={source}" for source in suite.mounts.values()], timeout_s)
    if done.returncode == TIMED_OUT:
        return Execution(f"{done.stderr}no result after {timeout_s} s of real time\n", Outcome.HUNG)
    report = json.loads(done.stdout or "{}")
    if report.get("verdict") not in ["passed", "failed", "inconclusive"]:
        report.pop("fingerprint", None)
        return Execution(f"{done.stderr}{json.dumps(report)}\nexit status {done.returncode}\n", Outcome.ABORTED)
    [exits] = [check for check in report["invariants"] if check["property"]["kind"] == "command"]
    interruption = Outcome.FAILED
    if exits["passed"] is None:
        interruption = Outcome.UNSUPPORTED if report.get("unsupported") else Outcome.HUNG
    return Execution(f"{done.stderr}{exits['detail']}\n", interruption, report["trace_hash"])


def capture(command: list[str], timeout_s: int) -> subprocess.CompletedProcess[str]:
    command = ["timeout", "--foreground", "--kill-after=10", str(timeout_s), *command]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
