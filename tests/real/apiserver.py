#!/usr/bin/env python3
"""Submits small manifests with one error each to a real API server and records its responses.

    tests/real/apiserver.sh                 starts a temporary server and runs this script
    tests/real/apiserver.py                 uses the server of kubectl's current context, with --dry-run=server
    KUBECONFIG=FILE tests/real/apiserver.py

The manifests and responses are in `sim/orchestrators/kubernetes/tests/it/apiserver.txt`; `apiserver.rs` compares `squall validate`
with them. No objects are created on the cluster.
"""

import pathlib
import re
import subprocess
import sys

FILE = pathlib.Path(__file__).resolve().parents[2] / "sim/orchestrators/kubernetes/tests/it/apiserver.txt"


def dry_run(manifest):
    """Returns the server's error message, or an empty string if it accepts the manifest."""
    command = ["kubectl", "apply", "--dry-run=server", "-f", "-"]
    done = subprocess.run(command, input=manifest, capture_output=True, text=True, timeout=60)
    if "no matches for kind" in done.stderr and "v1beta1" not in manifest:
        # Before Kubernetes 1.21, some kinds existed only as v1beta1.
        return dry_run(re.sub(r"(batch|policy)/v1\b", r"\1/v1beta1", manifest))
    if done.returncode == 0:
        return ""
    message = " ".join(done.stderr.split())
    # Keep the field and the error; strip the object name and variable values.
    message = re.sub(r"^.*? is invalid: |^error: error validating.*?: error validating data: |^Error from server \(\w+\): ", "", message)
    message = re.sub(r"\b[0-9a-f]{8}-[0-9a-f-]{27}\b", "UID", message)
    return message.split("; if you choose")[0].lstrip("* ")[:110].strip()


def main():
    base, change, responses, lines = [], None, 0, []
    text = FILE.read_text().splitlines()
    text = [line for line in text if not line.startswith(("! ", "= ok"))]

    def record_response():
        nonlocal responses
        if change is None:
            manifest, wanted = "\n".join(base), True
            if not manifest:
                return
            message = dry_run(manifest)
            assert not message, f"{message}\n{manifest}"
            return
        old, new = ("\n".join(part) for part in change)
        manifest = "\n".join(base)
        assert old in manifest, f"`{old}` is not in\n{manifest}"
        message = dry_run(manifest.replace(old, new, 1))
        message = f"! {message}" if message else "= ok"
        # Insert the response before a `~` line, which explains why Squall's result differs.
        lines.insert(len(lines) - lines[-1].startswith("~ "), message)
        responses += 1
        print(f"{message:60.60} {new.splitlines()[0]}", file=sys.stderr)

    for line in [*text, "== "]:
        if line.startswith(("== ", "-- ")):
            while lines and not lines[-1]:
                lines.pop()
            record_response()
            if line.startswith("== "):
                base, change = [], None
                lines.append("")
            else:
                change = ([], [])
        elif change is not None and line[:2] in ("- ", "+ "):
            change[line[0] == "+"].append(line[2:])
        elif not line.startswith("#") and change is None:
            base.append(line)
        lines.append(line)
    FILE.write_text("\n".join(lines[:-1]).rstrip() + "\n")
    print(f"{responses} responses in {FILE}", file=sys.stderr)


main()
