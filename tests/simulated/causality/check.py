#!/usr/bin/env python3
"""Checks that `squall why --causality` finds the causes of ten injected failures of different kinds.

Each case takes the first failing seed, and reads the time of the cause from the record of that run.
At most one case in five may miss its cause.
Usage: SQUALL=target/release/squall tests/simulated/causality/check.py [CASE...]
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

SQUALL = os.path.abspath(os.environ["SQUALL"])
RUNS_MAX = 100
# The cases have similar events without consequences at this interval, which a window must exclude.
WINDOW_US_MAX = 200_000
# The report also lists the events that are this close to the window.
MARGIN_US = 2_000

NGINX = """events {}
http { server { listen 80; location = /13 { return 500; } location / { return 200 "ok"; } } }
"""
WEB = {"image": "nginx:1.27", "x-squall": {"use": "emulator"}, "volumes": ["./nginx.conf:/etc/nginx/nginx.conf:ro"]}


def log(pattern):
    return lambda record: next(it["at_us"] for it in record["log"]["lines"] if re.search(pattern, it["text"]))


def fault(host):
    return lambda record: next(it["at_us"] for it in record["events"] if "fault" in it["event"] and host in it["targets"])


def failed_request(record):
    return next(it["sent_us"] for it in record["requests"] if it["outcome"] != record["requests"][0]["outcome"])


def preemption(record):
    """Returns the time of the first preemption in the round that lost an update."""
    return next(it["at_us"] for it in record["preemptions"] if it["at_us"] >= log("round 12")(record))


def web(phase, path="", spares=0, **client):
    """Returns nginx with a client whose requests must succeed, and servers that it does not use."""
    services = {"web": {**WEB, "ports": ["8080:80"]}, **{f"spare{index}": WEB for index in range(spares)}}
    client = {"name": "load", "get": f"http://localhost:8080/{path}", "rate": "5/s", "timeout": "500ms", **client}
    phases = [{"phase": "before", "for": "1s"}, {"phase": "test", "for": "8s", **phase}, {"phase": "after", "for": "2s"}]
    return services, {"clients": [client], "phases": phases, "invariants": ["no-failed-request"]}


def guests(*steps, **modes):
    """Returns guests that run the given modes of guest.c."""
    services = {name: {"image": "acme/guest", "volumes": ["/data"]} for name in modes}
    system = {"use": {name: {"run": ["./guest", mode]} for name, mode in modes.items()}}
    phases = [{"phase": "test", "for": "8s", "steps": list(steps)}]
    return services, {"system": system, "phases": phases, "exits": {"*": "never"}}


def datagrams(mode, **faults):
    steps = [{kind: {**fault, "from": "sender"}} for kind, fault in faults.items()]
    return guests(*steps, sender="send", receiver=mode)


# The system and scenario of each case, and the function that returns the time of its cause.
CASES = {
    "generated kill": (web({"explore": {"faults": ["kill"], "duration": "2s..4s"}}, spares=5), fault("web")),
    "HTTP error": (web({"steps": [{"http": {"target": "web", "port": 80, "respond": 503, "percent": "0.5%"}}]}), failed_request),
    "client value": (web({}, "${id}", generate={"id": "1..300"}), failed_request),
    "lost packet": (datagrams("loss", loss={"percent": "20%"}), log("sending 12")),
    "reordering": (datagrams("order", latency={"delay": "5ms"}, reorder={"percent": "25%"}), log("sending 12")),
    "disk error": (guests({"disk": {"errors": "EIO", "percent": "20%", "operations": ["append"], "target": "app"}}, app="disk"), log("triggered")),
    "power loss": (guests({"at": "3s", "power_off": "app", "for": "1s"}, app="power"), fault("app")),
    "getrandom": (guests(app="getrandom"), log("triggered")),
    "/dev/urandom": (guests(app="urandom"), log("triggered")),
    "data race": (guests({"stress": {"cpu": 4, "target": "app"}}, app="race"), preemption),
}


def squall(directory, *args):
    return subprocess.run([SQUALL, *args], cwd=directory, stdout=subprocess.PIPE, text=True).stdout


def write_case(directory, services, scenario):
    """Writes the files of a case, and returns the arguments that select it."""
    scenario = {"scenario": "case", **scenario, "system": {"compose": "compose.yaml", **scenario.get("system", {})}}
    (directory / "compose.yaml").write_text(json.dumps({"services": services}))
    (directory / "case.yaml").write_text("".join(f"{key}: {json.dumps(value)}\n" for key, value in scenario.items()))
    return ["case.yaml"] + ["--explore"] * any("explore" in phase for phase in scenario["phases"])


def finds_cause(directory, name):
    files, cause = CASES[name]
    args = write_case(directory, *files)
    record = directory / "run.json"
    for seed in range(1, 100):
        record.unlink(missing_ok=True)
        squall(directory, "run", *args, "--seed", str(seed), "--record", record.name, "--quiet")
        run = json.loads(record.read_text())
        if run["summary"]["verdict"] == "failed":
            break
    else:
        sys.exit(f"{name}: no seed fails")
    cause_us = cause(run)
    result = json.loads(squall(directory, "why", record.name, "--causality", "--format", "json"))
    conclusion = result["conclusion"]
    print(f"{name}: seed {seed}, cause at {cause_us / 1000} ms, {result['runs']} runs, {conclusion}", flush=True)
    if conclusion["kind"] != "window":
        return False
    from_us, to_us = (conclusion[end]["at_ms"] * 1000 for end in ("before", "after"))
    is_narrow = to_us - from_us < WINDOW_US_MAX
    return from_us - MARGIN_US <= cause_us < to_us + MARGIN_US and is_narrow and result["runs"] <= RUNS_MAX


def main():
    with tempfile.TemporaryDirectory() as directory:
        directory = Path(directory)
        (directory / "nginx.conf").write_text(NGINX)
        source = Path(__file__).with_name("guest.c")
        subprocess.run(["cc", "-w", "-pthread", "-o", directory / "guest", source], check=True)
        names = sys.argv[1:] or CASES
        misses = [name for name in names if not finds_cause(directory, name)]
    print("missed:", ", ".join(misses) or "none")
    sys.exit(len(misses) > len(names) // 5)


if __name__ == "__main__":
    main()
