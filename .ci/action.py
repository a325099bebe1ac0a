"""The main step of `action.yml`, which sets its environment variables. Runs `squall` once or twice, prints an annotation for each
failure in its JSON output, and copies the findings. The working directory is the root of the repository under test."""

import json
import os
import pathlib
import shlex
import shutil
import subprocess
import sys

REPORTS = pathlib.Path(os.environ["REPORTS"])
FINDINGS = pathlib.Path(os.environ["FINDINGS"])
# Squall's exit status for invalid arguments.
BAD_INPUT = 254


class InvalidInput(Exception):
    """An input that prevents one invocation of `squall`, but not the other."""


def main():
    # An earlier step of the job may have used the action.
    for directory in (REPORTS, FINDINGS):
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()
    command, version, experiments = os.environ["COMMAND"], os.environ["FROM"], os.environ["WITH_EXPERIMENTS"]
    if command not in ("run", "sweep"):
        fail(f"invalid `command` {command!r}: expected run or sweep", BAD_INPUT)
    if experiments not in ("true", "false", ""):
        fail(f"invalid `experiments` {experiments!r}: expected true or false", BAD_INPUT)
    try:
        # `shlex` does not support line continuations.
        options = shlex.split(os.environ["OPTIONS"].replace("\\\n", ""))
    except ValueError as error:
        fail(f"invalid `options`: {error}", BAD_INPUT)
    if version and experiments == "true":
        statuses = [invoke(command, options, ""), invoke(command, options, version, label="upgrade")]
        sys.exit(max(statuses, key=severity))
    sys.exit(invoke(command, options, version))


def severity(status: int) -> tuple[int, int]:
    """Orders exit statuses: passed, inconclusive, failed, and then errors."""
    return {0: 0, 2: 1, 1: 2}.get(status, 3), status


def invoke(command: str, options: list[str], version: str, label: str = "") -> int:
    """Runs `squall` once, reports its results, and returns its exit status. A `label` is the subdirectory of its reports, and
    the prefix of the titles of its annotations."""
    prefix = f"{label}: " if label else ""
    if version:
        try:
            options = [*options, f"--from={fetch(version)}"]
        except InvalidInput as error:
            annotate("error", str(error), title=f"{prefix}Squall")
            return BAD_INPUT
    reports = REPORTS / label
    reports.mkdir(exist_ok=True)
    # `--markdown` replaces its file, so it cannot write to the step summary twice.
    markdown = reports / "summary.md"
    outputs: list[str | pathlib.Path] = ["--html", reports / f"{command}.html", "--junit", reports / "junit.xml"]
    if command == "run":
        results, read = reports / "run.json", read_run
        outputs += ["--record", results, "--markdown", markdown]
    else:
        results, read = reports / "sweep.jsonl", read_sweep
        outputs += ["--output", results]
    # A Compose file may use a variable with the name of an input.
    inputs = {"COMMAND", "SCENARIO", "OPTIONS", "FROM", "WITH_EXPERIMENTS", "REPORTS", "FINDINGS"}
    environment = {name: value for name, value in os.environ.items() if name not in inputs}
    status = subprocess.call(["squall", command, *outputs, *options, "--", os.environ["SCENARIO"]], env=environment)

    if markdown.exists():
        with open(os.environ["GITHUB_STEP_SUMMARY"], "ab") as summary:
            summary.write(markdown.read_bytes() + b"\n")
        markdown.unlink()
    problems = list(read(results.read_text(encoding="utf-8"))) if results.exists() else []
    for is_failure, title, message, scenario, location in problems:
        # A sweep with `allow_failure` can pass despite failures.
        annotate("error" if is_failure and status else "warning", message, **position(scenario, location), title=prefix + title)
    if status and not problems:
        annotate("error", f"squall {command} exited with status {status}; see the log", title=f"{prefix}Squall")
    return status


def fetch(version):
    """Returns a name of the version that exists locally. By default, `actions/checkout` fetches only one commit."""

    def commit(revision):
        parse = ["git", "rev-parse", "--quiet", "--verify", "--end-of-options", f"{revision}^{{commit}}"]
        return subprocess.run(parse, stdout=subprocess.PIPE, text=True).stdout.strip()

    if not os.path.isdir(version) and not commit(version):
        if subprocess.call(["git", "fetch", "--quiet", "--no-tags", "--end-of-options", "origin", version]):
            raise InvalidInput(f"invalid `from` {version!r}: it is not a directory, and cannot be fetched from `origin`")
        return commit("FETCH_HEAD")
    return version


def read_run(text):
    """Yields (is_failure, title, message, scenario file, location) for each check of a run record that did not pass."""
    record = json.loads(text)
    summary, scenario = record["summary"], record["origin"]["replay"]["file"]
    checks = [(it["passed"], it["name"], it["detail"], it.get("property", {}).get("location")) for it in summary["invariants"]]
    for phase in summary["phases"]:
        for it in phase["expectations"]:
            checks.append((it["passed"], f"{it['what']} in {phase['name']}", f"expected {it['expected']}, got {it['actual']}", None))
    checks += [(None, "unsupported behaviour", what, None) for what in summary.get("unsupported", [])]
    result = record.get("experiment_set", summary)
    checks += [(False, it["name"], it["reason"], None) for it in result.get("experiments", []) if it["verdict"] == "failed"]
    for finding in result.get("findings", []):
        if finding["file"]:
            copy_finding(finding["file"])
    for passed, title, message, location in checks:
        if not passed:
            yield passed is False and summary["verdict"] == "failed", title, message, scenario, location


def read_sweep(text):
    """Like `read_run`, for each distinct failure of a sweep. Also copies its findings."""
    # An interrupted sweep may have no summary, and `--shrink` appends an updated one.
    summaries = [line["summary"] for line in map(json.loads, text.split("\n")[:-1]) if "summary" in line]
    for summary in summaries[-1:]:
        for finding in summary.get("findings", []):
            if finding["file"]:
                copy_finding(finding["file"])
        locations = {(it["file"], it["name"]): it.get("location") for it in summary.get("properties", [])}
        for it in summary["failures"]:
            message = f"{it['text']}\nreplay: {it['replay']}"
            yield it["verdict"] != "inconclusive", it["name"], message, it["file"], locations.get((it["file"], it["name"]))


def copy_finding(file):
    if path := repository_file(str(file)):
        (FINDINGS / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, FINDINGS / path)


def position(scenario, location):
    """Returns the `file` and `line` of an annotation. The location of an SDK assertion may be relative to the scenario."""
    file, _, line = (location or "").rpartition(":")
    path = repository_file(file) or repository_file(pathlib.Path(scenario).parent / file)
    if path and line.isdigit():
        return {"file": path, "line": line}
    return {"file": repository_file(scenario)}


def repository_file(path):
    """Returns the path relative to the repository, or None if it is not a file there."""
    path = os.path.relpath(os.path.realpath(path))
    return path if os.path.isfile(path) and not path.startswith("../") else None


def annotate(level, message, **properties):
    """Prints a workflow command. Both arguments can contain output of the system under test."""

    def escape(text, separators=""):
        return "".join(f"%{ord(char):02X}" if char in "%\r\n" + separators else char for char in text)

    properties = ",".join(f"{key}={escape(value, ':,')}" for key, value in properties.items() if value)
    # The next invocation of `squall` writes to the same stream.
    print(f"::{level} {properties}::{escape(message)}", flush=True)


def fail(message, status):
    annotate("error", message, title="Squall")
    sys.exit(status)


main()
