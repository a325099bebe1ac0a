"""Runs an etcd member that leaves the cluster once, and then joins it as a new member without data."""

import contextlib
import json
import random
import signal
import subprocess
import sys
import threading
import time
import urllib.request
from pathlib import Path

NAME, PEERS = "etcd1", ["etcd2", "etcd3"]
PEER_URL = f"http://{NAME}:2380"
DATA, REMOVED = Path("/data/member"), Path("/data/removed")


def call(host, path, **body):
    return json.load(urllib.request.urlopen(f"http://{host}:2379/v3/{path}", json.dumps(body).encode(), timeout=2))


def leave():
    while time.sleep(random.uniform(3, 10)) or not REMOVED.exists():
        with contextlib.suppress(OSError):
            call(NAME, "cluster/member/remove", ID=call(NAME, "maintenance/status")["header"]["member_id"])


def join():
    while True:
        for peer in PEERS:
            with contextlib.suppress(OSError):
                if len(call(peer, "cluster/member/list", linearizable=True)["members"]) == len(PEERS):
                    call(peer, "cluster/member/add", peerURLs=[PEER_URL])
                return
            time.sleep(0.5)


def serve():
    """Runs etcd until it is removed from the cluster. Any other exit ends this process too."""
    arguments = ["--name", NAME, "--advertise-client-urls", f"http://{NAME}:2379", "--initial-advertise-peer-urls", PEER_URL]
    arguments += ["--initial-cluster-state", "existing" if REMOVED.exists() else "new"]
    is_removed = False
    with subprocess.Popen(["etcd", *arguments], stderr=subprocess.PIPE, text=True) as etcd:
        signal.signal(signal.SIGTERM, lambda *_: etcd.terminate())
        for line in etcd.stderr:
            print(line, end="", flush=True)
            is_removed |= "permanently removed from the cluster" in line
    if not is_removed or REMOVED.exists():
        sys.exit(etcd.returncode if etcd.returncode >= 0 else 128 - etcd.returncode)


if not REMOVED.exists():
    threading.Thread(target=leave, daemon=True).start()
    serve()
    DATA.rename(REMOVED)
if not (DATA / "wal").exists():
    join()
serve()
