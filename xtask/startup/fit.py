#!/usr/bin/env python3
"""Calibrates the startup model of guests (sim/guest/src/sandbox/startup.rs, docs/src/cpu.md).

    fit.py fit        measures each program natively and in the simulation, and fits the costs
    fit.py redeploy   compares the failed requests of redeploy.yaml with Docker's, given the startup times on Docker

Both exit with 1 if a result differs from the measurement by more than a factor of 2. Use an idle machine.

`cargo xtask check docker-systems --install` installs what `redeploy` needs. `fit` needs these Debian packages, and installs
others with pip and npm:
    python3-venv npm golang-go default-jdk-headless curl libjetty9-java libh2-java libspring-context-java
    libtomcat10-embed-java libjakarta-annotation-api-java

Environment: SQUALL (default: target/release/squall). Builds and measurements are cached in $TMPDIR/squall-startup.
"""
import json
import os
import re
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
SQUALL = os.path.abspath(os.environ.get("SQUALL", HERE / "../../target/release/squall"))
WORK = Path(tempfile.gettempdir()) / "squall-startup"
FACTOR_MAX = 2


def classpath(names):
    return ":".join(f"/usr/share/java/{name}.jar" for name in names.split()) + ":."


JETTY = classpath(
    "jetty9-server jetty9-servlet jetty9-util jetty9-util-ajax jetty9-http jetty9-io jetty9-security servlet-api"
    " h2 spring3-core spring3-beans spring3-context spring3-aop spring3-expression commons-logging"
)
TOMCAT = classpath("tomcat10-embed-core jakarta-annotation-api")

# Each command ends by listening on port 8000.
PROGRAMS = {
    "Go": "exec ./server",
    "10 × `curl -V`": "for i in 1 2 3 4 5 6 7 8 9 10; do curl -V; done; exec ./server",
    "50 × `true`": "for i in $(seq 50); do /bin/true; done; exec ./server",
    "Python": "exec venv/bin/python server.py bare",
    "Flask": "exec venv/bin/python server.py flask",
    "Flask, no bytecode": "exec venv/bin/python -B -X pycache_prefix=/none server.py flask",
    "Django": "exec venv/bin/python server.py django",
    "FastAPI": "exec venv/bin/python server.py fastapi",
    "FastAPI, pandas": "exec venv/bin/python server.py fastapi pandas sqlalchemy.orm boto3",
    "Node": "exec node server.js bare",
    "Express": "exec node server.js express",
    "Fastify": "exec node server.js fastify",
    "Node, TypeScript": "exec node server.js bare typescript",
    "JVM": "exec java Bare",
    "Jetty": f"exec java -cp {JETTY} Jetty",
    "Tomcat": f"exec java -cp {TOMCAT} Catalina",
    "Jetty, Spring": f"exec java -cp {JETTY} Jetty spring",
}


def shell(command, directory=WORK):
    subprocess.run(command, shell=True, check=True, cwd=directory, timeout=1800)


def build():
    shutil.copytree(HERE / "programs", WORK, dirs_exist_ok=True)
    if not (WORK / "server").exists():
        shell("/usr/bin/python3 -m venv venv && venv/bin/pip -q install flask fastapi uvicorn django sqlalchemy pandas boto3")
        shell("npm install --silent --prefix . express fastify typescript@5")
        shell(f"javac -cp {JETTY}:{TOMCAT} *.java && CGO_ENABLED=0 go build -o server server.go")


def measure_ms(command):
    """Returns the time until the command listens: its wall time or, if that is less, its CPU time."""
    started = time.monotonic()
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    process = subprocess.Popen(["sh", "-c", command], cwd=WORK, start_new_session=True, **quiet)
    while process.poll() is None and time.monotonic() < started + 60:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", 8000)) == 0:
                wall = time.monotonic() - started
                os.killpg(process.pid, signal.SIGKILL)
                usage = os.wait4(process.pid, 0)[2]
                return 1000 * min(wall, usage.ru_utime + usage.ru_stime)
        time.sleep(0.002)
    process.kill()
    sys.exit(f"error: `{command}` does not listen on port 8000")


def measurements():
    cache = WORK / "measured.json"
    if not cache.exists():
        medians = {name: statistics.median(measure_ms(command) for _ in range(3)) for name, command in PROGRAMS.items()}
        cache.write_text(json.dumps(medians))
    return json.loads(cache.read_text())


def run(*args):
    command = [SQUALL, "run", *args, "--format", "json"]
    return json.loads(subprocess.run(command, cwd=WORK, stdout=subprocess.PIPE, timeout=1800).stdout)


def simulate(command):
    """Returns the count of each kind of work, and the startup times of the report."""
    (WORK / "compose.yaml").write_text("services: {api: {image: api}}")
    system = {"compose": "compose.yaml", "preemptions": [], "use": {"api": {"run": ["sh", "-c", command]}}}
    scenario = {"scenario": "startup", "system": system, "phases": [{"phase": "start", "for": "4s"}]}
    (WORK / "scenario.yaml").write_text(json.dumps(scenario))
    with tempfile.TemporaryDirectory() as directory:
        trace = Path(directory, "trace")
        startup = run("scenario.yaml", "--trace", trace)["startups"]["api"]
        return json.loads(re.search(r"startup work (\[.*\])", trace.read_text())[1]), startup


def least_squares(rows, targets):
    """Minimizes the squared error with non-negative coefficients, by coordinate descent."""
    costs = [0.0] * len(rows[0])
    for _ in range(2000):
        for index in range(len(costs)):
            errors = [target - sum(a * b for a, b in zip(row, costs)) for row, target in zip(rows, targets)]
            step = sum(row[index] * error for row, error in zip(rows, errors)) / sum(row[index] ** 2 for row in rows)
            costs[index] = max(0, costs[index] + step)
    return costs


def fit():
    build()
    rows, targets, ratios = [], [], []
    print("| program | measured, ms | simulated, ms |\n|---|--:|--:|")
    for name, measured_ms in measurements().items():
        work, startup = simulate(PROGRAMS[name])
        print(f"| {name} | {measured_ms:.0f} | {startup['listening_ms']} |", flush=True)
        ratios.append(startup["listening_ms"] / measured_ms)
        # Fit the relative error of the time that the fixed costs of syscalls do not explain.
        rows.append([count / measured_ms for count in work])
        targets.append(1 - (startup["listening_ms"] - startup["assumed_ms"]) / measured_ms)
    print("\nCOSTS_NS =", [round(float(f"{cost * 1e6:.2g}")) for cost in least_squares(rows, targets)])
    return ratios


def redeploy():
    context = WORK / "image"
    shutil.copytree(HERE / "programs", context, dirs_exist_ok=True)
    (context / "classpath").write_text(JETTY)
    shell(f"javac --release 17 -cp {JETTY} Jetty.java && docker build -q --network host -t squall-startup .", context)

    scenario = HERE / "redeploy.yaml"
    real = [run(scenario, "--on", "docker") for _ in range(3)]

    # The estimates are for the machine on which `fit` ran, so use the startup times of this one, as `squall compare` suggests.
    startup = {}
    for name, estimate in run(scenario)["startups"].items():
        measured_ms = statistics.median(it["startups"][name]["listening_ms"] for it in real)
        startup[name] = f"{max(0, measured_ms + estimate['assumed_ms'] - estimate['listening_ms'])}ms"
    system = f"compose: {HERE}/docker-compose.yml\n  startup: {json.dumps(startup)}"
    (WORK / "redeploy.yaml").write_text(scenario.read_text().replace("compose: docker-compose.yml", system))

    phases = run("redeploy.yaml", "--allow-path", HERE)["phases"]

    ratios = []
    for phase, name in enumerate(("python", "jvm"), 1):
        simulated = phases[phase]["failed"]
        on_docker = statistics.median(it["phases"][phase]["failed"] for it in real)
        print(f"{name}: {simulated} failed requests in the simulation, {on_docker} on Docker")
        ratios.append(simulated / max(on_docker, 1))
    return ratios


if __name__ == "__main__":
    commands = {"fit": fit, "redeploy": redeploy}
    if len(sys.argv) != 2 or sys.argv[1] not in commands:
        sys.exit(__doc__)
    WORK.mkdir(exist_ok=True)
    sys.exit(not all(1 / FACTOR_MAX <= ratio <= FACTOR_MAX for ratio in commands[sys.argv[1]]()))
