#!/usr/bin/env python3
"""Checks that standard tools read the output of `squall inspect`, which verifies the trace hash.

    tests/real/debuggers/run.py            everything
    tests/real/debuggers/run.py go pcap    only these: c, go, python, java, pcap

Each language has a deadlock that runs from an image of local files. Needs the compilers, gdb, dlv,
pystack, jhsdb and tshark. SQUALL is the binary to test (default: target/release/squall).
"""

import hashlib
import io
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
SQUALL = os.path.abspath(os.environ.get("SQUALL", ROOT / "target/release/squall"))
SCENARIO = "scenario: deadlock\nsystem: {compose: compose.yaml, images: [app.tar]}\nphases: [{phase: all, for: 20s}]\n"
CAPTURED = "scenarios/postgres-compose/shrunk-restless.yaml"

# For each language: a native frame of the deadlock, its debugger, and what to append to the printed command.
LANGUAGES = {
    "c": ("lock_both", "gdb", " -batch -ex 'thread apply all bt'"),
    "go": ("runtime.futex", "dlv", " --allow-non-terminal-interactive <<<$'goroutines -t\\nexit'"),
    "python": ("PyThread_acquire_lock", "pystack", ""),
    "java": ("libjvm.so", "jhsdb", ""),
}


def run(*command, cwd=None, statuses=(0,)):
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True)
    if done.returncode not in statuses:
        sys.exit(f"{command} exited with status {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def build(language, app):
    """Builds a program in the image's /app. Returns its command, and the local paths that it needs."""
    if language == "c":
        run("cc", "-pthread", "-o", app / "deadlock", ROOT / "sim/cli/tests/it/inspect/bugs.c")
    elif language == "go":
        run("go", "build", "-o", app / "deadlock", HERE / "deadlock.go")
    elif language == "python":
        shutil.copy(HERE / "deadlock.py", app)
        python = Path("/usr/bin/python3").resolve()
        return [str(python), "/app/deadlock.py"], [python, Path("/usr/lib", python.name)]
    else:
        run("javac", "-d", app, HERE / "Deadlock.java")
        home = Path(shutil.which("javac")).resolve().parents[1]
        return [f"{home}/bin/java", "-cp", "/app", "Deadlock"], [home / "bin/java", home / "lib", home / "conf"]
    return ["/app/deadlock"], []


def libraries(file):
    if not file.is_file() or not (os.access(file, os.X_OK) or file.suffix == ".so"):
        return []
    return [Path(path) for path in re.findall(r"(/\S+) \(0x", run("ldd", file, statuses=(0, 1)))]


def add_with_links(layer, path, added):
    """Adds a local path to a layer, with its ancestors and the targets of their symlinks."""
    for part in [*reversed(path.parents[:-1]), path]:
        part = part.parent.resolve() / part.name
        if part not in added and os.path.lexists(part):
            added.add(part)
            layer.add(part, recursive=False)
            if part.is_symlink():
                add_with_links(layer, Path(os.path.normpath(part.parent / os.readlink(part))), added)


def save_image(archive, app, paths):
    """Writes the image `app:1` in the format of `docker save`."""
    files = [file for path in paths for file in [path, *path.rglob("*")]]
    programs = [*app.iterdir(), *paths, *(file for file in files if file.name in ("libjvm.so", "libzip.so"))]
    data, added = io.BytesIO(), set()
    with tarfile.open(fileobj=data, mode="w") as layer:
        layer.add(app, "app")
        for path in files + [library for program in programs for library in libraries(program)]:
            add_with_links(layer, Path(os.path.normpath(path)), added)
    digest = "sha256:" + hashlib.sha256(data.getbuffer()).hexdigest()
    architecture = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]
    config = {"architecture": architecture, "os": "linux", "rootfs": {"type": "layers", "diff_ids": [digest]}, "config": {}}
    manifest = [{"Config": "config.json", "RepoTags": ["app:1"], "Layers": ["layer.tar"]}]
    entries = {"manifest.json": json.dumps(manifest).encode(), "config.json": json.dumps(config).encode()}
    with tarfile.open(archive, "w") as image:
        for name, content in {**entries, "layer.tar": data.getvalue()}.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            image.addfile(entry, io.BytesIO(content))


def record_deadlock(language, project):
    app = project / "app"
    app.mkdir()
    command, paths = build(language, app)
    save_image(project / "app.tar", app, paths)
    (project / "compose.yaml").write_text(json.dumps({"services": {"app": {"image": "app:1", "command": command}}}))
    (project / "deadlock.yaml").write_text(SCENARIO)
    run(SQUALL, "run", "deadlock.yaml", "--record", "run.json", cwd=project)


def check_deadlock(language, project):
    """Returns what is wrong, if anything."""
    record_deadlock(language, project)
    frame, debugger, options = LANGUAGES[language]
    output = run(SQUALL, "inspect", "run.json", "--at", "15s", "--stacks", "--core", "app", cwd=project)
    command = next((line for line in output.splitlines() if re.match(rf"  (\S+=\S+ )?{debugger} ", line)), None)
    if frame not in output or not command:
        return f"no frame `{frame}`, or no command for {debugger}:\n{output}"
    shutil.rmtree(os.environ["SQUALL_IMAGES"])  # The debugger must not need the image.
    stacks = run("bash", "-c", command + options)
    if "charge" not in stacks or "refund" not in stacks:
        return f"{debugger} does not show both sides of the deadlock:\n{stacks}"
    return None


def check_capture(project):
    capture = project / "run.pcapng"
    run(SQUALL, "inspect", CAPTURED, "--pcap", capture, cwd=ROOT)
    protocols = ["ip", "tcp", "udp"]
    options = [f"-o{protocol}.check_checksum:TRUE" for protocol in protocols]
    select = lambda condition: run("tshark", "-r", capture, "-N", "n", *options, "-Y", condition)
    invalid = select(" || ".join(["_ws.malformed", *(f"{name}.checksum.status == 0" for name in protocols)]))
    if invalid:
        return f"invalid packets:\n{invalid}"
    missing = [it for it in ["arp", "dns", "http", "pgsql", "frame.comment", 'ip.host contains "nginx"'] if not select(it)]
    return f"no packet matches {missing}" if missing else None


def main():
    has_failed = False
    for name in sys.argv[1:] or [*LANGUAGES, "pcap"]:
        with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
            project = Path(directory, "project")
            project.mkdir()
            os.environ.update(TMPDIR=directory, SQUALL_IMAGES=f"{directory}/images")
            error = check_capture(project) if name == "pcap" else check_deadlock(name, project)
        print(f"{name}: {error or 'ok'}", flush=True)
        has_failed |= error is not None
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
