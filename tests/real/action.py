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

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
ACTION = yaml.safe_load((ROOT / "action.yml").read_text())


class Quiet(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


def run_action(runner, server, inputs):
    """Runs the steps in the directory `runner`. Returns the exit status of the first failing step, or 0."""
    for name in ("GITHUB_PATH", "GITHUB_STEP_SUMMARY"):
        (runner / name).touch()
    inputs = {name: inputs.get(name, spec["default"]) for name, spec in ACTION["inputs"].items()}
    context = {f"inputs.{name}": value for name, value in inputs.items()}
    context |= {"github.action_repository": "owner/squall", "github.action_ref": "v1", "runner.temp": str(runner)}
    filled = functools.partial(re.sub, r"\$\{\{ *([\w.]+) *\}\}", lambda name: context[name[1]])
    for step in ACTION["runs"]["steps"]:
        if "uses" in step or ("if" in step and not inputs["scenario"]):
            continue
        before = ":".join((runner / "GITHUB_PATH").read_text().split())
        variables = {
            "GITHUB_ACTION_PATH": str(ROOT),
            "GITHUB_PATH": str(runner / "GITHUB_PATH"),
            "GITHUB_SERVER_URL": server,
            "GITHUB_STEP_SUMMARY": str(runner / "GITHUB_STEP_SUMMARY"),
            "HOME": os.environ["HOME"],
            "PATH": f"{before}:/usr/bin:/bin",
            "RUNNER_TEMP": str(runner),
        } | {name: filled(value) for name, value in step["env"].items()}
        shell = ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", step["run"]]
        status = subprocess.run(shell, cwd=ROOT / "examples/tutorial", env=variables).returncode
        if status:
            return status
    return 0


with tempfile.TemporaryDirectory() as directory:
    directory = pathlib.Path(directory)
    shutil.copytree(ROOT / "target/dist", directory / "owner/squall/releases/download/v1")
    handler = functools.partial(Quiet, directory=directory)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        runner = directory / "runner"
        runner.mkdir()
        address = f"http://127.0.0.1:{server.server_port}"
        assert run_action(runner, address, {"scenario": ".", "options": "--seed 7"}) == 0
        reports = {path.name for path in (runner / "squall-reports").iterdir()}
        assert reports == {"run.html", "junit.xml"}, reports
        assert "without api-1" in (runner / "GITHUB_STEP_SUMMARY").read_text()
        assert run_action(runner, address, {"scenario": "missing.yaml"}) == 254
        server.shutdown()
