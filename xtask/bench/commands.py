"""Times each command, and the library, on a small input and on one that is ten times larger.

Results are only comparable over time if the projects do not change.
"""

import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
SCALES = (1, 10)
# Services whose names differ only in a number would be replicas of each other.
NAMES = ("orders", "users", "prices", "stock", "mail", "tax", "carts", "ads", "bills", "news")
INSTALLED = "--use '*=installed'"
REQUESTS = 'curl --json \'{"name":"lamp"}\' localhost:30080/items\ncurl localhost:30080/items\n'

# The first word of a command that runs its scenario through `squall::Test`.
LIBRARY = "library"


@dataclass(frozen=True)
class Command:
    line: str
    status: int = 0


@dataclass(frozen=True)
class Cost:
    cpu_s: float
    wall_s: float
    memory_mb: float


def write_json(path: Path, value: object) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(value, indent=1))


def compose(directory: Path, scale: int) -> list[Command]:
    """A gateway and `scale` stores, with health checks."""
    stores = [f"{name}-store" for name in NAMES[:scale]]

    def service(*arguments: str) -> dict[str, object]:
        return {
            "image": "bench/service",
            "command": ["/usr/bin/python3", "/service.py", *arguments],
            "restart": "always",
            "healthcheck": {"test": "curl -fs localhost:8000/health", "interval": "10s"},
        }

    code = "./service.py:/service.py:ro"
    services = {name: service() | {"volumes": [code, f"{name}:/data"]} for name in stores}
    services["gateway"] = service(*stores) | {"volumes": [code], "ports": ["30080:8000"]}
    write_json(directory / "compose.yaml", {"services": services, "volumes": {name: {} for name in stores}})
    shutil.copy(HERE / "service.py", directory)
    (directory / "example.curl").write_text(REQUESTS)
    options = f"{INSTALLED} --request example.curl"
    return [
        Command("validate compose.yaml " + INSTALLED),
        Command(f"init compose.yaml {options} --expand --output -"),
        Command(f"run compose.yaml {options}"),
    ]


def manifests(directory: Path, scale: int, release: str) -> None:
    """Writes a gateway with two replicas, and `scale` stores."""
    stores = [f"{name}-store" for name in NAMES[:scale]]
    code = {"service.py": (HERE / "service.py").read_text()}
    objects: list[object] = [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "code"}, "data": code}]
    for name in ["gateway", *stores]:
        is_gateway = name == "gateway"
        container = {
            "name": name,
            "image": "bench/service",
            "command": ["/usr/bin/python3", "/code/service.py", *(stores if is_gateway else [])],
            "env": [{"name": "RELEASE", "value": release if is_gateway else ""}],
            "volumeMounts": [{"name": "code", "mountPath": "/code"}]
            + ([] if is_gateway else [{"name": "data", "mountPath": "/data"}]),
            "readinessProbe": {"httpGet": {"path": "/health", "port": 8000}},
            "lifecycle": {"preStop": {"sleep": {"seconds": 3}}},
        }
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        pod = {"containers": [container], "volumes": [{"name": "code", "configMap": {"name": "code"}}]}
        spec = {"selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}}, "spec": pod}}
        port: dict[str, object] = {"selector": {"app": name}, "ports": [{"port": 8000}]}
        if is_gateway:
            kind = "Deployment"
            own: dict[str, object] = {"replicas": 2}
            port |= {"type": "NodePort", "ports": [{"port": 8000, "nodePort": 30080}]}
        else:
            kind = "StatefulSet"
            own = {"serviceName": name, "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}]}
        objects.append({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec | own})
        objects.append({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": port})

    directory.mkdir(exist_ok=True)
    (directory / "app.yaml").write_text(f"apiVersion: v1\nkind: List\nitems: {json.dumps(objects)}\n")
    (directory / "example.curl").write_text(REQUESTS)


def kubernetes(directory: Path, scale: int) -> list[Command]:
    manifests(directory, scale, "2")
    return [Command("validate app.yaml " + INSTALLED), Command(f"run app.yaml {INSTALLED} --request example.curl")]


def upgrade(directory: Path, scale: int) -> list[Command]:
    """The gateway of `kubernetes` changes."""
    manifests(directory, scale, "2")
    manifests(directory / "old", scale, "1")
    return [Command(f"run app.yaml {INSTALLED} --request example.curl --from old")]


def jvm(directory: Path, scale: int) -> list[Command]:
    """`scale` replicas of a Java server."""
    subprocess.run(["javac", "-d", directory, HERE / "Server.java"], check=True)
    service = {"image": "bench/java", "command": "java -cp /app Server", "volumes": [".:/app:ro"], "init": True}
    services = {"web": service | {"ports": ["30080:80"]}, "worker": service | {"scale": scale}}
    write_json(directory / "compose.yaml", {"services": services})
    return [Command(f"run compose.yaml {INSTALLED}")]


def shared_mount(directory: Path, scale: int) -> list[Command]:
    """Two containers mount a project with 5,000 × `scale` files in `node_modules`, and a tenth of that in `src`."""
    for top, count in (("node_modules", 5_000 * scale), ("src", 500 * scale)):
        for number in range(count):
            package = directory / top / f"package{number // 20}"
            package.mkdir(parents=True, exist_ok=True)
            (package / f"file{number}.js").write_text(f"exports.a = {number};\n" * 200)
    service = {"image": "bench/idle", "command": "sleep infinity", "volumes": [".:/app"], "init": True}
    write_json(directory / "compose.yaml", {"services": {"api": service, "worker": service}})
    phases = [{"phase": "run", "for": "3s", "steps": [{"at": "1s", "kill": "api", "for": "1s"}]}]
    write_json(directory / "s.yaml", {"scenario": "s", "system": {"compose": "compose.yaml"}, "phases": phases})
    return [Command(f"sweep s.yaml {INSTALLED} --seeds 0..3")]


def requests(directory: Path, scale: int) -> list[Command]:
    """A failing run with 2,000 × `scale` requests to an emulated nginx."""
    (directory / "nginx.conf").write_text('events {}\nhttp { server { listen 80; location / { return 200 "ok"; } } }\n')
    web = {"image": "nginx", "ports": ["30080:80"], "volumes": ["./nginx.conf:/etc/nginx/nginx.conf:ro"]}
    write_json(directory / "compose.yaml", {"services": {"web": web}})
    kill = {"at": f"{20 * scale - 2}s", "kill": "web", "for": "1s"}
    scenario = {
        "scenario": "s",
        "system": {"compose": "compose.yaml", "use": {"web": "emulator"}},
        "clients": [{"name": "load", "get": "http://localhost:30080/", "rate": "100/s"}],
        "phases": [{"phase": "run", "for": f"{20 * scale}s", "steps": [kill], "expect": {"success": "100%"}}],
    }
    write_json(directory / "s.yaml", scenario)
    return [
        Command("run s.yaml --record run.json", 1),
        Command(f"{LIBRARY} s.yaml", 1),
        Command("sweep s.yaml --seeds 0..4", 1),
        Command("shrink s.yaml", 1),
        Command("why run.json"),
        Command("inspect run.json --pcap run.pcapng"),
        Command("report run.json --html run.html"),
        Command("compare run.json run.json"),
    ]


PROJECTS: dict[str, Callable[[Path, int], list[Command]]] = {
    "compose": compose,
    "kubernetes": kubernetes,
    "upgrade": upgrade,
    "jvm": jvm,
    "shared-mount": shared_mount,
    "requests": requests,
}


def build_library() -> Path:
    """Builds sim/squall/benches/scenario.rs in the profile of `cargo test`, in which the library is used."""
    cargo = ["cargo", "test", "--workspace", "--bench=scenario", "--no-run", "--message-format=json"]
    lines = subprocess.run(cargo, cwd=HERE, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
    artifacts = (json.loads(line) for line in lines)
    return next(Path(it["executable"]) for it in artifacts if it.get("target", {}).get("name") == "scenario")


def measure(binary: Path, command: Command, directory: Path) -> Cost:
    """Runs a command with an empty cache. Exits if it has another status than expected."""
    words = shlex.split(command.line)
    arguments = [str(build_library()), *words[1:]] if words[0] == LIBRARY else [str(binary), *words]
    with tempfile.TemporaryDirectory() as temporary:
        counters, log = Path(temporary, "perf.csv"), Path(temporary, "log")
        environment = os.environ | {
            "LC_ALL": "C",
            "SQUALL_PULL": "never",
            "XDG_CACHE_HOME": f"{temporary}/cache",
            "DOCKER_HOST": "unix:///nonexistent",
        }
        # `getrusage` omits processes that are killed with their pid namespace. The counter includes them.
        perf = ["perf", "stat", "--event=task-clock", "--field-separator=;", f"--output={counters}", "--"]
        start = time.monotonic()
        with log.open("w") as output:
            process = subprocess.Popen(perf + arguments, cwd=directory, env=environment, stdout=output, stderr=output)
        _, status, usage = os.wait4(process.pid, 0)
        wall_s = time.monotonic() - start

        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode != command.status:
            sys.exit(
                f"{log.read_text()[-4000:]}\nerror: {binary} {command.line}: status {process.returncode}, expected {command.status}"
            )
        milliseconds, unit, *_ = counters.read_text().splitlines()[-1].split(";")
        assert unit == "msec", counters.read_text()
    return Cost(float(milliseconds) / 1000, wall_s, usage.ru_maxrss / 1024)


def measure_project(name: str, binary: Path, scale: int, has_library: bool) -> dict[str, Cost]:
    """Returns the cost of each command by its first word."""
    with tempfile.TemporaryDirectory() as temporary:
        commands = PROJECTS[name](Path(temporary), scale)
        commands = [it for it in commands if has_library or not it.line.startswith(LIBRARY)]
        return {it.line.split()[0]: measure(binary, it, Path(temporary)) for it in commands}


def main(names: list[str], squall: str, baseline: str | None) -> None:
    if unknown := [name for name in names if name not in PROJECTS]:
        sys.exit(f"error: unknown project {unknown[0]}; expected one of {', '.join(PROJECTS)}")

    print(
        f"{'project':14}{'command':10}{'size':>5}{'CPU s':>9}{'wall s':>9}{'peak MB':>9}"
        + ("  CPU / baseline" if baseline else "")
    )
    for name in names or PROJECTS:
        for scale in SCALES:
            costs = measure_project(name, Path(squall).resolve(), scale, has_library=True)
            before = measure_project(name, Path(baseline).resolve(), scale, has_library=False) if baseline else {}
            for command, cost in costs.items():
                ratio = f"{cost.cpu_s / before[command].cpu_s:16.2f}" if command in before else ""
                print(
                    f"{name:14}{command:10}{scale:4}×{cost.cpu_s:9.2f}{cost.wall_s:9.2f}{cost.memory_mb:9.0f}{ratio}", flush=True
                )
