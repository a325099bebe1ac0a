#!/usr/bin/env python3
"""Applies a series of changes in the simulation and on a real platform, and compares which containers stop and start, and
in what order.

    SQUALL=target/release/squall tests/real/deployments.py docker|kubernetes

Each container logs its start and its termination. Needs `debian:bookworm-slim` in Docker, and either Compose v2 or the
cluster of `cargo xtask cluster`.
"""

import copy
import json
import os
import pathlib
import subprocess
import sys
import tempfile

BASE_IMAGE = "debian:bookworm-slim"
IMAGES = ["localhost/squall-deployments:1", "localhost/squall-deployments:2"]


def server(name):
    """The delays order the events of containers that depend on each other, despite the noise of real timestamps."""
    return ["sh", "-c", f"trap 'sleep 0.4; echo event: stop {name}; exit' TERM; echo event: start {name}; sleep 9999 & wait"]


def job(name):
    return ["sh", "-c", f"echo event: run {name}; sleep 0.4"]


def compose_versions():
    """Returns the changes by name, and the files that they modify."""
    healthy = {"condition": "service_healthy"}
    check = {"test": ["CMD", "true"], "interval": "500ms"}
    db = {"image": IMAGES[0], "command": server("db"), "healthcheck": check, "volumes": ["data:/data"]}
    migrate = {"image": IMAGES[0], "command": job("migrate"), "depends_on": {"db": dict(healthy)}}
    api = {"image": IMAGES[0], "command": server("api"), "healthcheck": dict(check), "env_file": "api.env"}
    api["depends_on"] = {"migrate": {"condition": "service_completed_successfully"}}
    proxy = {"build": ".", "command": server("proxy"), "volumes": ["./proxy.conf:/proxy.conf:ro"], "depends_on": {"api": dict(healthy)}}
    services = {"db": db, "migrate": migrate, "api": api, "proxy": proxy}
    project = {"services": services, "volumes": {"data": {}, "cache": {}}}
    files = {"compose.yaml": project, "api.env": "A=1", "proxy.conf": "1", "Dockerfile": f"FROM {BASE_IMAGE}", ".dockerignore": "*"}
    first = copy.deepcopy(files)

    changes = {
        "start": lambda: None,
        "nothing": lambda: None,
        "image": lambda: api.update(image=IMAGES[1]),
        "variable": lambda: api.update(environment={"B": "1"}),
        "env file": lambda: files.update({"api.env": "A=2"}),
        "command": lambda: api["command"].append("name"),
        "label": lambda: api.update(labels={"a": "b"}),
        "health check": lambda: api["healthcheck"].update(retries=5),
        "new volume": lambda: api.update(volumes=["cache:/cache"]),
        "mounted file": lambda: files.update({"proxy.conf": "2"}),
        "Dockerfile": lambda: files.update(Dockerfile=f"FROM {BASE_IMAGE}\nENV A=1"),
        "job": lambda: migrate.update(image=IMAGES[1]),
        "dependency": lambda: db.update(image=IMAGES[1]),
        "several services": lambda: [it.update(environment={"C": "1"}) for it in (db, api, proxy)],
        "first deploy section": lambda: api.update(deploy={"replicas": 1}),
        "more replicas": lambda: api.update(deploy={"replicas": 3}),
        "replicated service": lambda: api.update(environment={"C": "2"}),
        "fewer replicas": lambda: api.update(deploy={"replicas": 1}),
        "depends_on": lambda: proxy["depends_on"]["api"].update(restart=True),
        "dependency with restart": lambda: api.update(environment={"C": "3"}),
        "new service": lambda: services.update(worker={"image": IMAGES[0], "command": server("worker"), "depends_on": {"api": healthy}}),
        "removed service": lambda: services.pop("worker"),
        "rollback": lambda: files.update(first),
    }
    return changes, files


def kubernetes_versions():
    def workload(kind, name, containers, **spec):
        labels = {"app": name}
        template = {"metadata": {"labels": labels}, "spec": {"containers": containers}}
        spec |= {"selector": {"matchLabels": labels}, "template": template}
        return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}

    def container(name, command):
        return {"name": name, "image": IMAGES[0], "imagePullPolicy": "IfNotPresent", "command": command}

    def ready(name):
        probe = {"exec": {"command": ["sh", "-c", ":"]}, "initialDelaySeconds": 2, "periodSeconds": 1, "timeoutSeconds": 9}
        return container("main", server(name)) | {"readinessProbe": probe}

    # The record of a real cluster has no logs of init containers, so the main container prints that event.
    mounts = {"volumeMounts": [{"name": "init", "mountPath": "/init"}]}
    init = container("init", ["sh", "-c", "echo event: run init >/init/event"]) | mounts
    main = ready("api") | mounts | {"envFrom": [{"configMapRef": {"name": "settings"}}]}
    main["command"][2] = "cat /init/event 2>/dev/null && sleep 0.1; " + main["command"][2]
    api = workload("Deployment", "api", [main], replicas=1)
    pod = api["spec"]["template"]
    pod["spec"]["volumes"] = [{"name": "init", "emptyDir": {}}]
    store = workload("StatefulSet", "store", [ready("$HOSTNAME")], replicas=2, serviceName="store")
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"A": "1"}}
    migrate = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "migrate"}}
    migrate["spec"] = {"template": {"spec": {"restartPolicy": "Never", "containers": [container("main", job("migrate"))]}}}
    worker = workload("Deployment", "worker", [ready("worker")])
    objects = [settings, api, store]

    changes = {
        "start": lambda: None,
        "nothing": lambda: None,
        "image": lambda: main.update(image=IMAGES[1]),
        "variable": lambda: main.update(env=[{"name": "B", "value": "1"}]),
        "ConfigMap": lambda: settings["data"].update(A="2"),
        "pod annotation": lambda: pod["metadata"].update(annotations={"checksum": "2"}),
        "workload label": lambda: api["metadata"].update(labels={"a": "b"}),
        "init container": lambda: pod["spec"].update(initContainers=[init]),
        "strategy": lambda: api["spec"].update(strategy={"type": "Recreate"}),
        "image with Recreate": lambda: main.update(image=IMAGES[0]),
        "StatefulSet": lambda: store["spec"]["template"]["spec"]["containers"][0].update(image=IMAGES[1]),
        "more replicas": lambda: store["spec"].update(replicas=3),
        "fewer replicas": lambda: store["spec"].update(replicas=1),
        "new Job": lambda: objects.append(migrate),
        "new workload": lambda: objects.append(worker),
        "removed workload": lambda: objects.remove(worker),
    }
    return changes, {"k8s.yaml": {"apiVersion": "v1", "kind": "List", "items": objects}}


def write_project(directory, platform):
    """Writes a directory for each version, and a scenario with a phase for each."""
    changes, files = compose_versions() if platform == "docker" else kubernetes_versions()
    phases = []
    for index, (name, change) in enumerate(changes.items()):
        change()
        (directory / f"v{index}").mkdir()
        for file, content in files.items():
            (directory / f"v{index}" / file).write_text(content if isinstance(content, str) else json.dumps(content))
        if index:
            phases.append({"phase": name, "wait": {"within": "90s"}, "steps": [{"apply": f"v{index}"}]})
        # `kubectl rollout status` does not wait for the pods that are deleted.
        phases.append({"phase": f"after {name}", "for": "2s" if platform == "docker" else "8s"})

    system = {"compose": "v0/compose.yaml"} if platform == "docker" else {"kubernetes": "v0/k8s.yaml"}
    scenario = {"scenario": "deployments", "system": system, "phases": phases, "recovery": False, "allow_ineffective_faults": True}
    (directory / "scenario.yaml").write_text(json.dumps(scenario))


def events(directory, platform):
    """Returns the events of each change, in order."""
    output = directory / f"{platform}.json"
    on = ["--on", platform, *(["--context", "squall"] if platform == "kubernetes" else [])]
    subprocess.run([os.environ["SQUALL"], "run", directory / "scenario.yaml", *on, "--record", output], check=True)
    record = json.loads(output.read_text())

    lines = sorted((it["at_us"] / 1000, it["text"][7:]) for it in record["log"]["lines"] if it["text"].startswith("event: "))
    phases = record["summary"]["phases"]
    periods = {it["name"]: (it["from_ms"], after["to_ms"]) for it, after in zip(phases[1::2], phases[2::2])}
    return {name: [text for at_ms, text in lines if from_ms <= at_ms < to_ms] for name, (from_ms, to_ms) in periods.items()}


def main(platform):
    for image in IMAGES:
        subprocess.run(["docker", "tag", BASE_IMAGE, image], check=True)
    try:
        with tempfile.TemporaryDirectory() as directory:
            write_project(pathlib.Path(directory), platform)
            simulated, real = (events(pathlib.Path(directory), it) for it in ("simulation", platform))
    finally:
        subprocess.run(["docker", "rmi", *IMAGES], stdout=subprocess.DEVNULL)

    for name, expected in real.items():
        print(f"{'ok  ' if simulated[name] == expected else 'FAIL'}  {name}: {', '.join(expected)}")
        if simulated[name] != expected:
            print(f"      simulated: {', '.join(simulated[name])}")
    return int(simulated != real or not any(real.values()))


sys.exit(main(sys.argv[1]))
