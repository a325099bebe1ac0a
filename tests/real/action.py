#!/usr/bin/env python3
"""Runs the shell steps of `action.yml` with the environment variables of a GitHub runner. Serves `target/dist` (built by
`cargo xtask release`) as the release. Needs PyYAML."""

import functools
import http.server
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading
from collections.abc import Callable

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
ACTION = yaml.safe_load((ROOT / "action.yml").read_text())
RUN_REPORTS = {"run.html", "junit.xml", "run.json"}

# `run_action` with only its inputs left to pass.
Action = Callable[[dict[str, str]], tuple[int, list[str]]]

FAILING_SCENARIO = """\
scenario: outage
system: {compose: docker-compose.yml}
clients: [{name: load, get: 'http://localhost:8080/', rate: 5/s}]
phases:
  - {phase: outage, for: 2s, steps: [{at: 1s, kill: web}], expect: {failed: 0}}
invariants: [no-failed-request]
properties:
  - {unreachable: '100%: up, always', log: '.', service: web}
"""


class Quiet(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


def run_action(runner, server, inputs):
    """Runs the steps with `runner` as their temporary directory. Returns the exit status of the first failing step, or 0,
    and the annotations."""
    (runner / "GITHUB_PATH").touch()
    # Each step has its own summary.
    (runner / "GITHUB_STEP_SUMMARY").write_text("")
    inputs = {name: inputs.get(name, spec["default"]) for name, spec in ACTION["inputs"].items()}
    context = {f"inputs.{name}": value for name, value in inputs.items()}
    context |= {"github.action_repository": "owner/squall", "github.action_ref": "v1", "runner.temp": str(runner)}
    filled = functools.partial(re.sub, r"\$\{\{ *([\w.]+) *\}\}", lambda name: context[name[1]])
    for step in ACTION["runs"]["steps"]:
        if "uses" in step or ("if" in step and not inputs["scenario"]):
            continue
        assert "${{" not in step["run"], "the shell would evaluate the value of an expression"
        before = ":".join((runner / "GITHUB_PATH").read_text().split())
        variables = {
            "GITHUB_ACTION_PATH": str(ROOT),
            "GITHUB_PATH": str(runner / "GITHUB_PATH"),
            "GITHUB_SERVER_URL": server,
            "GITHUB_STEP_SUMMARY": str(runner / "GITHUB_STEP_SUMMARY"),
            "HOME": os.environ["HOME"],
            "PATH": f"{before}:/usr/bin:/bin",
            "RUNNER_TEMP": str(runner),
            "SQUALL_ENGINES": "",
            "SQUALL_PULL": "never",
        } | {name: filled(value) for name, value in step["env"].items()}
        shell = ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", step["run"]]
        result = subprocess.run(shell, cwd=runner / "workspace", env=variables, stdout=subprocess.PIPE, text=True)
        print(result.stdout, end="")
        if result.returncode:
            break
    return result.returncode, [line for line in result.stdout.splitlines() if line.startswith("::")]


def files(directory):
    return {str(path.relative_to(directory)) for path in directory.rglob("*") if path.is_file()}


def check_run(action, runner):
    assert action({"scenario": "shop", "options": "--seed 7"}) == (0, [])
    assert files(runner / "squall-reports") == RUN_REPORTS
    assert "kill api-1" in (runner / "GITHUB_STEP_SUMMARY").read_text()

    (runner / "workspace/shop/a,b.yaml").write_text(FAILING_SCENARIO)
    status, annotations = action({"scenario": "shop/a,b.yaml"})
    assert status == 1 and len(annotations) == 3, annotations
    assert annotations[0].startswith("::error file=shop/a%2Cb.yaml,title=no-failed-request::"), annotations
    assert annotations[1].startswith("::error file=shop/a%2Cb.yaml,line=8,title=100%25%3A up%2C always::"), annotations
    assert annotations[2].startswith("::error file=shop/a%2Cb.yaml,title=failed in outage::"), annotations


def check_sweep(action, runner):
    options = "--seeds 0..2 \\\n  --shrink\n"
    status, annotations = action({"command": "sweep", "scenario": "shop/a,b.yaml", "options": options})
    assert status == 1 and all("%0Areplay: squall run " in line for line in annotations), annotations
    assert any(line.startswith("::error file=shop/a%2Cb.yaml,line=8,") for line in annotations), annotations
    assert files(runner / "squall-reports") == {"sweep.html", "junit.xml", "sweep.jsonl"}
    findings = files(runner / "squall-findings")
    assert findings and findings == {path for path in files(runner / "workspace") if path.startswith("shop/squall/findings/")}


def check_invalid_inputs(action, runner):
    for inputs in [{"scenario": "missing.yaml"}, {"scenario": "--help"}, {"command": "clean"}, {"options": "--test 'a"}, {"experiments": "yes"}]:
        status, annotations = action({"scenario": "shop"} | inputs)
        assert status == 254 and len(annotations) == 1 and annotations[0].startswith("::error title=Squall::"), annotations
        assert not files(runner / "squall-reports") and not files(runner / "squall-findings")


def check_upgrade(action, runner):
    """The workspace lacks the base revision, like a shallow checkout."""
    base = runner / "base"
    shutil.copytree(ROOT / "examples/tutorials/failover", base / "shop")
    shutil.rmtree(runner / "workspace/shop")  # the previous checks have added scenarios
    shutil.copytree(base / "shop", runner / "workspace/shop")
    script = f"git init -qb main; git add .; git -c user.name=a -c user.email=a@example.com commit -qm base; cd ../workspace; git init -q; git remote add origin {base}"
    subprocess.run(["sh", "-ec", script], cwd=base, check=True)
    with (runner / "workspace/shop/nginx.conf").open("a") as config:
        config.write("# the next release\n")

    assert action({"scenario": "shop", "from": "main"}) == (0, [])
    assert "roll back to" in (runner / "GITHUB_STEP_SUMMARY").read_text()
    assert files(runner / "squall-reports") == RUN_REPORTS
    assert "kill api-1" not in (runner / "GITHUB_STEP_SUMMARY").read_text()
    assert action({"scenario": "shop", "from": "missing"})[0] == 254


def check_experiments_and_upgrade(action: Action, runner: pathlib.Path) -> None:
    """Uses the repository of `check_upgrade`."""
    reports, summary = runner / "squall-reports", runner / "GITHUB_STEP_SUMMARY"
    both = {"scenario": "shop", "from": "main", "experiments": "true"}
    assert action(both) == (0, [])
    assert files(reports) == RUN_REPORTS | {f"upgrade/{name}" for name in RUN_REPORTS}
    assert "kill api-1" in summary.read_text() and "roll back to" in summary.read_text()
    assert "roll back to" not in (reports / "run.json").read_text()
    assert "roll back to" in (reports / "upgrade/run.json").read_text()

    # The property fails in both invocations.
    (runner / "workspace/shop/failing.yaml").write_text(FAILING_SCENARIO)
    failing = both | {"scenario": "shop/failing.yaml"}
    status, annotations = action(failing)
    assert status == 1, status
    for title in ("title=100%25", "title=upgrade%3A 100%25"):
        assert any(line.startswith(f"::error file=shop/failing.yaml,line=8,{title}") for line in annotations), annotations

    for version, expected in [("", (1, 3)), ("missing", (254, 4))]:
        status, annotations = action(failing | {"from": version})
        assert (status, len(annotations)) == expected, annotations
        assert files(reports) == RUN_REPORTS


def check_worst_status(action: Action, runner: pathlib.Path) -> None:
    """Replaces `squall` with a script that exits with one status for the upgrade, and with another otherwise."""
    for first, second, worst in [(0, 2, 2), (2, 0, 2), (1, 2, 1), (2, 1, 1), (254, 1, 254), (1, 255, 255), (255, 254, 255)]:
        (runner / "squall/bin/squall").write_text(f'#!/bin/sh\ncase "$*" in *--from=*) exit {second} ;; esac\nexit {first}\n')
        for command in ("run", "sweep"):
            status, annotations = action({"command": command, "scenario": "shop", "from": "shop", "experiments": "true"})
            assert (status, len(annotations)) == (worst, bool(first) + bool(second)), (first, second, status, annotations)


def check_quoting(action, runner):
    """Replaces `squall` with a script that saves its arguments."""
    (runner / "squall/bin/squall").write_text("#!/bin/sh\nprintf '%s\\n' \"$@\" >arguments\n")
    options = r"""--test 'tests: pytest -x' --request "curl -d '{\"a\": 1}' localhost" $(id) `id` ; * $HOME #"""
    assert action({"scenario": "a b; id", "options": options}) == (0, [])
    expected = ["--test", "tests: pytest -x", "--request", """curl -d '{"a": 1}' localhost"""]
    expected += ["$(id)", "`id`", ";", "*", "$HOME", "#", "--", "a b; id"]
    assert (runner / "workspace/arguments").read_text().splitlines()[-len(expected) :] == expected


with tempfile.TemporaryDirectory() as directory:
    directory = pathlib.Path(directory)
    shutil.copytree(ROOT / "target/dist", directory / "owner/squall/releases/download/v1")
    handler = functools.partial(Quiet, directory=directory)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        runner = directory / "runner"
        shutil.copytree(ROOT / "examples/tutorials/failover", runner / "workspace/shop")
        action = functools.partial(run_action, runner, f"http://127.0.0.1:{server.server_port}")
        for check in (
            check_run,
            check_sweep,
            check_invalid_inputs,
            check_upgrade,
            check_experiments_and_upgrade,
            check_worst_status,
            check_quoting,
        ):
            check(action, runner)
        server.shutdown()
