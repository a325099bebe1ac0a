"""`api` calls the backends `a` and `b`. $BUG selects a defect that a cheaper default run could miss."""

import os
import socket
import sys
import time
from pathlib import Path

NAME, BUG = sys.argv[1], os.environ.get("BUG")
MARKER = Path("/tmp/starting")
state = {"is_broken": False, "leaked": 0}
errors = {"a": [], "b": []}


def is_down(backend):
    """A timeout does not count, so that partitions do not trigger the defects."""
    try:
        with socket.create_connection((backend, 8000), 1) as connection:
            connection.sendall(b"GET /health HTTP/1.0\r\n\r\n")
            connection.recv(4096)
    except TimeoutError:
        return False
    except OSError:
        return True
    return False


def is_healthy():
    if BUG == "health-leak" and is_down("a"):
        state["leaked"] += 1
        state["is_broken"] |= state["leaked"] > 15
    return True


def works():
    # As in most programs, the first error ends a request.
    down = next((backend for backend in "ab" if is_down(backend)), None)
    now = time.monotonic()
    if down:
        errors[down].append(now)

    if BUG == "hidden-by-restart" and down == "b":
        sys.exit(1)
    has_many_errors = sum(now - at < 10 for at in errors["a"]) > 10
    state["is_broken"] |= {
        "hidden-by-restart": has_many_errors,
        "needs-both-faults": down == "b" and any(now - at < 2.5 for at in errors["a"]),
        "second-call-leaks": len(errors["b"]) > 3,
        "breaker-stays-open": has_many_errors,
    }.get(BUG, False)
    return not down and not state["is_broken"]


if NAME == "api" and BUG in ("exits", "second-start"):
    time.sleep(1)
    if is_down("a") and not (BUG == "second-start" and MARKER.exists()):
        MARKER.touch()
        sys.exit(1)
    state["is_broken"] = is_down("a")

with socket.create_server(("", 8000)) as server:
    while True:
        with server.accept()[0] as client:
            try:
                if request := client.recv(4096):
                    is_ok = is_healthy() if b" /health " in request else works()
                    client.sendall(b"HTTP/1.0 %d -\r\n\r\n{}" % (200 if is_ok else 503))
            except OSError:
                pass
