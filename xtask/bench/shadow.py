"""Runs a workload of the benchmark in Shadow (https://shadow.github.io)."""

import json
import shutil
from pathlib import Path


def configure(scenario, project, data):
    """Writes the configuration of a scenario without faults, and returns its path. Shadow's files are in `data`."""
    hosts = {}
    for name, program in scenario["system"]["use"].items():
        # Shadow's hosts share the local file system, and each has its own working directory.
        paths = {".": project, "/tmp/etcd": "etcd"}
        path, *args = [str(paths.get(word, word)) for word in program["run"]]
        process = {
            "path": str(project / path) if path.startswith("./") else shutil.which(path),
            "args": args,
            "environment": {"PATH": "/usr/bin:/bin"},
            "expected_final_state": "running",
        }
        hosts[name] = {"network_node_id": 0, "processes": [process]}
    general = {
        "stop_time": scenario["phases"][0]["for"],
        "data_directory": str(data),
        "parallelism": 1,
        # Without this, the busy loops of Go and of the JVM never end. It slows down other programs.
        "model_unblocked_syscall_latency": any(it["run"][0] in ("etcd", "java") for it in scenario["system"]["use"].values()),
    }
    path = project / "shadow.yaml"
    path.write_text(json.dumps({"general": general, "network": {"graph": {"type": "1_gbit_switch"}}, "hosts": hosts}))
    return path


def take_output(data):
    """Returns the standard output of all processes, and removes their files."""
    output = "".join(path.read_text(errors="replace") for path in Path(data).glob("hosts/*/*.stdout"))
    shutil.rmtree(data, ignore_errors=True)
    return output
