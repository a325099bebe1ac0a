#!/usr/bin/env python3
"""Compares the results and the CPU time of widely used servers on Docker and in Squall.

    tests/real/servers/run.py [SERVER…]        names in servers.toml

A client writes a value and reads it. The server is then killed and restarted, and the client reads again. The check
fails if the reads differ from Docker's, or if two simulations have different traces. CPU times are only reported.

Needs Docker, and what examples/databases/bugs/images.py needs. SQUALL is the binary to test (default:
target/release/squall). The images, scenarios and logs are in target/checks/servers. Docker keeps a copy of
each image, as squall-servers-SERVER.
"""

import contextlib
import json
import os
import re
import resource
import statistics
import subprocess
import sys
import tomllib
import uuid
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
sys.path.insert(0, str(ROOT / "examples/databases/bugs"))
import images

SQUALL = os.path.abspath(os.environ.get("SQUALL", ROOT / "target/release/squall"))
OUTPUT = ROOT / "target/checks/servers"
CGROUPS = Path("/sys/fs/cgroup")
DEFAULTS = {"debian": [], "conda": [], "user": "root", "write": "http -X PUT server/key -d 4711", "read": "http server/key"}
SERVERS = {name: DEFAULTS | server for name, server in tomllib.loads((HERE / "servers.toml").read_text()).items()}
TIMEOUT_S = 600
MEAN_RATIO_MAX = 2
RATIO_MAX = 4

# The client polls the port without starting a client program, so that a slow start adds little CPU time.
CLIENT = """
http() { curl --fail --silent --show-error "$@"; }
s3() { http --aws-sigv4 aws:amz:us-east-1:s3 -u minioadmin:minioadmin -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"; }
export -f http s3
retry() { for _ in {1..30}; do bash -eo pipefail -c "$1" && return; sleep 1; done; return 1; }
until sleep 1; (: <>/dev/tcp/server/$1) 2>/dev/null; do :; done
[ -z "$2" ] || retry "$2"
value=$(retry "$3")
echo "read <$value>"
"""


class Failure(Exception):
    """A server failed the check."""


def main():
    names = sys.argv[1:] or list(SERVERS)
    if unknown := [name for name in names if name not in SERVERS]:
        sys.exit(f"error: unknown server {unknown[0]}: expected one of {', '.join(SERVERS)}")
    os.environ.update(SQUALL_IMAGES=str(OUTPUT / "store"), SQUALL_ENGINES="", SQUALL_PULL="never")
    images.store().mkdir(mode=0o700, parents=True, exist_ok=True)
    print("| Server | Version | After the restart | CPU time on Docker | In Squall | Ratio |\n|---|---|---|---|---|---|")
    ratios = {}
    for name in names:
        root = build_image(name)
        try:
            result, docker_s, squall_s = compare(name, root)
            ratios[name] = squall_s / docker_s
            cells = f"{result} | {docker_s:.2f} s | {squall_s:.2f} s | {ratios[name]:.1f}"
        except Failure as failure:
            cells = f"FAILED: {failure} | | |"
        print(f"| {name} | {version(name, root)} | {cells} |", flush=True)
    if ratios:
        mean = statistics.geometric_mean(ratios.values())
        slow = ", ".join(name for name, ratio in ratios.items() if ratio > RATIO_MAX)
        print(f"\nGeometric mean of {len(ratios)} ratios: {mean:.2f} (target: at most {MEAN_RATIO_MAX}).")
        print(f"Ratios above the target of {RATIO_MAX}: {slow or 'none'}.")
    if failed := [name for name in names if name not in ratios]:
        sys.exit(f"error: {', '.join(failed)} failed; the scenarios and logs are in {OUTPUT}")


def compare(name, root):
    """Returns the common result, and the CPU seconds on Docker and in Squall."""
    (OUTPUT / name).mkdir(exist_ok=True)
    expected, docker_s = on_docker(name, root)
    is_volatile = SERVERS[name].get("volatile")
    if expected != ("4711", "" if is_volatile else "4711"):
        raise Failure(f"read {expected} on Docker")
    actual, squall_s, trace_hash = in_squall(name)
    if actual != expected:
        raise Failure(f"read {actual} in Squall and {expected} on Docker")
    _, repeat_s, repeat_hash = in_squall(name)
    if repeat_hash != trace_hash:
        raise Failure("two simulations have different traces")
    return "value lost" if is_volatile else "value read", docker_s, (squall_s + repeat_s) / 2


def on_docker(name, root):
    """Returns the values read, and the CPU seconds of both containers. The Docker daemon's time is not included."""
    project = f"squall{uuid.uuid4().hex}"
    # A parent cgroup retains the CPU time of killed containers. Both cgroup drivers accept this name.
    cgroup = f"{project}.slice"
    compose = ["docker-compose", "--project-name", project, "--file", write_compose(name, "docker.yaml", cgroup_parent=cgroup)]
    import_image(name, root)
    first, second = client_commands(name)
    client, server, output = f"{project}-client-1", f"{project}-server-1", ""
    try:
        images.run(*compose, "up", "--detach")
        for step in ["exec", client, *first], ["kill", server], ["wait", server], ["start", server], ["exec", client, *second]:
            done = capture("docker", *step)
            output += done.stdout + done.stderr
            if done.returncode != 0:
                raise Failure(f"`docker {step[0]}` exited with status {done.returncode}")
        images.run("docker", "kill", client, server)
        return reads(output), cgroup_cpu_s(cgroup)
    finally:
        (OUTPUT / name / "docker.log").write_text(capture(*compose, "logs").stdout + output)
        capture(*compose, "down", "--timeout=0", "--volumes")
        for directory in [CGROUPS / cgroup, *CGROUPS.glob(f"*/{cgroup}")]:
            with contextlib.suppress(OSError):
                directory.rmdir()


def in_squall(name):
    """Returns the values read, the CPU seconds of Squall and its descendants, and the trace hash."""
    first, second = ({"service": "client", "command": command, "within": f"{TIMEOUT_S}s"} for command in client_commands(name))
    scenario = {
        "scenario": name,
        "system": {"compose": write_compose(name, "compose.yaml").name},
        # The negative control is a second run, in which the client polls for minutes. Docker has only one run.
        "negative_control": [],
        "phases": [
            {"phase": "write", "workload": first | {"name": "write"}},
            {"phase": "restart", "workload": second | {"name": "read"}, "steps": [{"kill": "server", "for": "1ms"}]},
        ],
    }
    path = OUTPUT / name / "scenario.yaml"
    path.write_text(json.dumps(scenario))
    before_s = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    done = capture(SQUALL, "run", path, "--format=json", "--logs")
    cpu_s = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before_s
    (OUTPUT / name / "squall.log").write_text(done.stderr + done.stdout)
    if done.returncode != 0:
        raise Failure(f"`squall run` exited with status {done.returncode}")
    return reads(done.stderr), cpu_s, json.loads(done.stdout)["trace_hash"]


def write_compose(name, file_name, **settings):
    def service(hostname, user, script):
        command = ["bash", "-ec", script.replace("$", "$$")]
        common = {"image": image(name), "working_dir": "/data", "volumes": ["/data"], "environment": ["LANG=C.UTF-8"]}
        return {"hostname": hostname, "user": user, "command": command, **common, **settings}

    server = SERVERS[name]
    services = {
        "client": service("client", "root", SERVERS["nginx"]["start"] if server.get("backend") else "exec sleep infinity"),
        "server": service("server", server["user"], server["start"]) | {"depends_on": ["client"]},
    }
    path = OUTPUT / name / file_name
    path.write_text(json.dumps({"services": services}))
    return path


def client_commands(name):
    """Returns the commands that run before and after the restart."""
    server = SERVERS[name]
    return [["bash", "-ec", CLIENT, "client", str(server["port"]), write, server["read"]] for write in [server["write"], ""]]


def reads(output):
    return tuple(re.findall(r"read <([^$>]*)>", output))


def build_image(name):
    """Adds an unpacked image to Squall's store, and returns its root directory."""
    server = SERVERS[name]
    layers = [(images.base,), (images.debian, "curl"), (directories, "data", *server.get("directories", []))]
    layers += [(fill, *server[key]) for key, fill in [("debian", images.debian), ("conda", images.conda)] if server[key]]
    if any(package.startswith("python3-") for package in server["debian"]):
        layers.append((images.debian_python,))
    return images.add_image(image(name), [images.build_layer(*layer) for layer in layers], {"Env": [images.PATH]})


def import_image(name, root):
    """Copies an image to Docker, unless Docker has it already."""
    digest = root.parent.name
    if digest not in capture("docker", "image", "inspect", image(name)).stdout:
        options = [f"--message={digest}", f"--change=ENV {images.PATH}"]
        images.run("bash", "-o", "pipefail", "-c", 'tar -cC "$0" . | docker import "$@"', root, *options, "-", image(name))


def directories(root, *paths):
    images.run("install", "--directory", "--mode=777", *paths, cwd=root)


def image(name):
    return f"squall-servers-{name}:latest"


def version(name, root):
    server = SERVERS[name]
    if server["conda"]:
        [metadata] = root.glob(f"opt/conda/conda-meta/{server['conda'][0].split('=')[0]}-[0-9]*.json")
        return json.loads(metadata.read_text())["version"]
    package = images.run("apt-cache", *images.apt_get("bookworm")[1:], "show", server["debian"][0])
    return re.search(r"^Version: (?:\d+:)?([\d.]+)", package, re.MULTILINE)[1]


def cgroup_cpu_s(cgroup):
    if (CGROUPS / "cpuacct").exists():
        return int((CGROUPS / "cpuacct" / cgroup / "cpuacct.usage").read_text()) / 1e9
    return int(re.search(r"usage_usec (\d+)", (CGROUPS / cgroup / "cpu.stat").read_text())[1]) / 1e6


def capture(*command):
    command = ["timeout", "--foreground", "--kill-after=10", str(TIMEOUT_S), *command]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")


if __name__ == "__main__":
    main()
