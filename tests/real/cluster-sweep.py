#!/usr/bin/env python3
"""Checks `squall sweep --cluster` on the cluster of `cargo xtask cluster`, against a local sweep.

    SQUALL=target/release/squall tests/real/cluster-sweep.py [CHECK]...

Starts the cluster and stops it afterwards, unless it is already running. The last check kills a node.
"""

import functools
import hashlib
import io
import json
import os
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SQUALL = str(Path(os.environ.get("SQUALL", ROOT / "target/release/squall")).resolve())
KUBECONFIG = Path("/var/lib/squall-cluster/kubeconfig")
NAMESPACE = f"sweep-{os.getpid()}"
SEEDS = 200
FEW_SEEDS = 30

# Some seeds lose a packet and exceed the latency limit.
SCENARIO = """\
scenario: lossy
system: {compose: docker-compose.yml, %s}
clients:
  - {name: load, get: 'http://localhost:8080/', rate: 5/s, timeout: 5s}
phases:
  - {phase: all, for: 2s, steps: [{loss: {percent: 1%%, target: web}}], expect: {max_latency: < 150ms}}
"""
FILES = {
    "image.yaml": SCENARIO % "images: [web.tar]",
    "installed.yaml": SCENARIO % "use: {web: {run: [busybox, httpd, -f, -p, '8000', -h, /www]}}",
    "emulated.yaml": SCENARIO % "use: {web: stub}",
    "docker-compose.yml": """\
services:
  web:
    image: web:1
    command: [/busybox, httpd, -f, -p, '${PORT}', -h, /www]
    user: '1000'
    ports: ['8080:${PORT}']
    volumes: ['./www:/www:ro']
""",
    ".env": "PORT=8000\n",
    "www/index.html": "hello\n",
}


def tar(files):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def write_project():
    Path("www").mkdir()
    for name, text in FILES.items():
        Path(name).write_text(text)
    layer = tar({"busybox": Path(shutil.which("busybox")).read_bytes()})
    rootfs = {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(layer).hexdigest()]}
    config = json.dumps({"architecture": "amd64", "os": "linux", "config": {}, "rootfs": rootfs})
    manifest = json.dumps([{"Config": "config.json", "RepoTags": ["web:1"], "Layers": ["layer.tar"]}])
    Path("web.tar").write_bytes(tar({"manifest.json": manifest.encode(), "config.json": config.encode(), "layer.tar": layer}))


def cluster(*args):
    subprocess.run([ROOT / "xtask/cluster.sh", *args], check=True)


def kubectl(*args):
    return subprocess.run(["kubectl", *args], check=True, text=True, stdout=subprocess.PIPE).stdout


def jobs():
    return kubectl("get", "jobs", "--output=name").split()


class Sweep:
    """A running `squall sweep`. `runs` has the results so far, without their real durations."""

    def __init__(self, *options, file="image.yaml", seeds=FEW_SEEDS, context="squall", workers=2):
        command = [SQUALL, "sweep", file, f"--seeds=0..{seeds}", "--format=json", *options]
        command += [f"--cluster={context}", f"--workers={workers}"] if context else []
        self.stderr = tempfile.TemporaryFile("w+")
        self.process = subprocess.Popen(command, text=True, stdout=subprocess.PIPE, stderr=self.stderr)
        self.runs, self.summary = [], None

    def read(self, count=None):
        """Reads until there are `count` results, or until the sweep exits."""
        for line in self.process.stdout:
            value = json.loads(line)
            value.get("summary", value).pop("wall_ms")
            if "summary" in value:
                self.summary = value["summary"]
            else:
                self.runs.append(value)
            if len(self.runs) == count:
                return self
        self.status = self.process.wait()
        self.stderr.seek(0)
        self.messages = self.stderr.read()
        print(self.messages, end="")
        assert count is None, f"the sweep exited with status {self.status}"
        return self

    def expect(self, status, message=""):
        self.read()
        assert self.status == status and message in self.messages, f"status {self.status}, expected {status}: {message}"
        assert not jobs(), "a Job remains"
        return self

    def expect_same_as(self, local, message=""):
        self.expect(local.status, message)
        assert self.runs == local.runs, next(pair for pair in zip(self.runs + [None], local.runs + [None]) if pair[0] != pair[1])
        for key in local.summary.keys() - {"fingerprints"}:
            assert self.summary[key] == local.summary[key], key
        print(f"{len(self.runs)} identical runs, {sum(run['verdict'] == 'failed' for run in self.runs)} failed")


@functools.cache
def local(*options, **settings):
    return Sweep(*options, context=None, **settings).read()


def same_results_and_lost_pod():
    expected = local(seeds=SEEDS)
    assert {run["verdict"] for run in expected.runs} >= {"passed", "failed"}
    Sweep(seeds=SEEDS).expect_same_as(expected)
    sweep = Sweep(seeds=SEEDS).read(SEEDS // 2)
    # Stopping the client ensures that the sweep is still in progress when the pod is gone.
    sweep.process.send_signal(signal.SIGSTOP)
    kubectl("delete", "pods", "--selector=batch.kubernetes.io/job-completion-index=0")
    sweep.process.send_signal(signal.SIGCONT)
    sweep.expect_same_as(expected, "lost the worker")


def reattach():
    killed = Sweep().read(FEW_SEEDS // 3)
    killed.process.kill()
    killed.read()
    [job] = jobs()
    sweep = Sweep()
    sweep.expect_same_as(local(), "resuming after")
    assert job.split("/")[1] in sweep.messages


def clean():
    killed = Sweep(seeds=10**6, workers=1).read(1)
    subprocess.run([SQUALL, "clean", "--context=squall"], check=True)
    assert jobs(), "an active Job was deleted"
    killed.process.kill()
    killed.read()
    subprocess.run([SQUALL, "clean", "--context=squall"], check=True)
    assert not jobs()


def ctrl_c():
    sweep = Sweep(seeds=10**6, workers=1).read(1)
    sweep.process.send_signal(signal.SIGINT)
    sweep.read()
    assert sweep.summary["ended"] == "interrupted" and not jobs()


def stop_conditions():
    Sweep("--until-failure", "--jobs=2", workers=1).expect_same_as(local("--until-failure"))
    # The limit includes the start of the worker.
    sweep = Sweep("--max-time=45s", "--html=../sweep.html", "--junit=../sweep.xml", seeds=10**6, workers=1).read()
    assert sweep.summary["ended"] == "time" and sweep.runs and not jobs()
    assert [run["seed"] for run in sweep.runs] == list(range(len(sweep.runs)))
    assert Path("../sweep.html").exists() and Path("../sweep.xml").exists()


def installed_program():
    Sweep(file="installed.yaml", workers=1).expect(254, "--worker-image")
    cluster("image", "localhost/worker:1", "busybox")
    expected = local(file="installed.yaml", seeds=10)
    Sweep("--worker-image=localhost/worker:1", file="installed.yaml", seeds=10, workers=1).expect_same_as(expected)


def pod_security():
    kubectl("label", "namespace", NAMESPACE, "pod-security.kubernetes.io/enforce=baseline")
    try:
        Sweep().expect(254, "enforce=privileged")
        Sweep(file="emulated.yaml", workers=1).expect_same_as(local(file="emulated.yaml"))
    finally:
        kubectl("label", "namespace", NAMESPACE, "pod-security.kubernetes.io/enforce-")


def pods_that_cannot_start():
    Sweep("--jobs=1000").expect(254, "Insufficient cpu")
    Sweep("--worker-image=localhost/missing:1").expect(254, "cannot pull the image")


def lost_node():
    expected = local(seeds=SEEDS // 2)
    sweep = Sweep(seeds=SEEDS // 2).read(SEEDS // 4)
    nodes = kubectl("get", "pods", "--output=jsonpath={.items[*].spec.nodeName}")
    assert set(nodes.split()) == {"node-1", "node-2"}, nodes
    cluster("kill-node", "2")
    sweep.expect_same_as(expected, "lost the worker")


CHECKS = [same_results_and_lost_pod, reattach, clean, ctrl_c, stop_conditions, installed_program, pod_security, pods_that_cannot_start, lost_node]


def main():
    by_name = {check.__name__: check for check in CHECKS}
    checks = [by_name[name] for name in sys.argv[1:] or by_name]
    is_own_cluster = not KUBECONFIG.parent.exists()
    try:
        if is_own_cluster:
            cluster("up")
        with tempfile.TemporaryDirectory() as directory:
            os.environ.update(KUBECONFIG=shutil.copy(KUBECONFIG, directory), SQUALL_PULL="never", SQUALL_ENGINES="")
            os.environ.update(XDG_STATE_HOME=f"{directory}/state", SQUALL_IMAGES=f"{directory}/images")
            kubectl("create", "namespace", NAMESPACE)
            kubectl("config", "set-context", "squall", f"--namespace={NAMESPACE}")
            os.mkdir(f"{directory}/project")
            os.chdir(f"{directory}/project")
            write_project()
            for check in checks:
                print(f"--- {check.__name__}", flush=True)
                start = time.monotonic()
                check()
                print(f"passed in {time.monotonic() - start:.0f} s", flush=True)
    finally:
        os.chdir(ROOT)
        if is_own_cluster:
            cluster("down")


if __name__ == "__main__":
    main()
