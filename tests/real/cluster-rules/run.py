#!/usr/bin/env python3
"""Runs the variants of `scenario.yaml` in the simulation and on kubectl's current cluster.

    SQUALL=target/release/squall tests/real/cluster-rules/run.py [VARIANT]...

Fails unless each has its expected result on both. A chart with hooks is also installed with `helm install`, because
Squall orders the hooks itself on either platform. Needs Helm, PyYAML, the cluster of `cargo xtask cluster` and the
chart's image in Docker.
"""

import functools
import json
import os
import subprocess
import sys
from pathlib import Path

import yaml

HERE = Path(__file__).resolve().parent
NAMESPACE = "squall-helm"


def main():
    scenario = yaml.safe_load((HERE / "scenario.yaml").read_text())
    failed = False
    for name in sys.argv[1:] or scenario["variants"]:
        variant = scenario["variants"][name]
        failures = variant.get("expected", {}).get("failures", [])
        results = {platform: has_failures(name, platform, failures) for platform in ("simulation", "kubernetes")}

        values = variant.get("system", {}).get("helm", {}).get("set", {})
        if "hook" in values:
            results["helm"] = helm_installs(values, scenario["system"]["startup_timeout"]) == (not failures)

        wrong = [platform for platform, is_expected in results.items() if not is_expected]
        print(f"{name}: {'unexpected result on ' + ', '.join(wrong) if wrong else 'ok'}", flush=True)
        failed |= bool(wrong)
    return int(failed)


def has_failures(variant, platform, expected):
    """Returns true if exactly the `expected` checks of a variant fail."""
    on = [] if platform == "simulation" else ["--on", platform, "--context", "squall"]
    command = [os.environ["SQUALL"], "run", HERE / "scenario.yaml", "--variant", variant, "--pull", "never", *on]
    result = subprocess.run([*command, "--format", "json"], capture_output=True, text=True, timeout=900)
    summary = json.loads(result.stdout or sys.exit(result.stderr))

    failed = [check["name"] for check in summary["invariants"] if check.get("passed") is False]
    for phase in summary["phases"]:
        checks = [check for check in phase.get("expectations", []) if check.get("passed") is False]
        failed += [f'{check["what"]} in "{phase["name"]}"' for check in checks]

    is_expected = failed == expected and summary["verdict"] == ("failed" if expected else "passed")
    if not is_expected:
        print(f"{platform}: {summary['verdict']}, {failed}, {summary.get('unsupported', '')} {summary['invariants']}")
    return is_expected


@functools.cache
def load_image() -> None:
    """Gives the nodes the chart's image under its own name. Squall loads it under another."""
    image = yaml.safe_load((HERE / "chart/values.yaml").read_text())["image"]
    archive = subprocess.run(["docker", "save", image], stdout=subprocess.PIPE, check=True).stdout
    for socket in Path("/var/lib/squall-cluster").glob("node-*/containerd.sock"):
        command = ["ctr", "--address", str(socket), "--namespace", "k8s.io", "images", "import", "-"]
        subprocess.run(command, input=archive, stdout=subprocess.DEVNULL, check=True)


def helm_installs(values, timeout):
    """Returns true if `helm install` succeeds and the Deployment becomes ready."""
    load_image()
    options = ["--namespace", NAMESPACE, "--timeout", timeout]
    settings = [f"--set={key}={value}" for key, value in values.items()]
    commands = [
        ["helm", "install", "rules", HERE / "chart", "--create-namespace", *options, *settings],
        ["kubectl", "rollout", "status", "deployment/web", *options],
    ]
    try:
        return all(subprocess.run(command, capture_output=True).returncode == 0 for command in commands)
    finally:
        subprocess.run(["kubectl", "delete", "namespace", NAMESPACE], capture_output=True, check=True)


if __name__ == "__main__":
    sys.exit(main())
