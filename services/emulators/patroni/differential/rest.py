"""Queries the members started by rest.sh and prints their responses in a form that is stable across runs."""

import base64
import http.client
import json
import sys
import time

PORT = int(sys.argv[1])
MEMBERS = {"pg0": PORT + 2, "pg1": PORT + 3}
LOGIN = {"Authorization": "Basic " + base64.b64encode(b"api:secret").decode()}


def request(member, method, path, body=None, headers=None, timeout=60):
    connection = http.client.HTTPConnection("127.0.0.1", MEMBERS[member], timeout=timeout)
    try:
        if isinstance(body, (dict, list)):
            body = json.dumps(body)
        connection.request(method, path, body=body, headers=headers or {})
        answer = connection.getresponse()
        return answer.status, answer.getheader("Content-Type", ""), answer.read().decode()
    except (OSError, http.client.HTTPException) as error:
        return 0, "", type(error).__name__
    finally:
        connection.close()


def shape(value):
    """Returns the structure of a JSON value: its keys in order and the types of its values."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key}: {shape(of)}" for key, of in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(sorted({shape(of) for of in value})) + "]"
    return type(value).__name__


def report(member, method, path, body=None, headers=None, alone=False):
    """Prints one line per request. `alone` prints only the status, for endpoints whose body is that of /patroni."""
    status, kind, text = request(member, method, path, body, headers)
    if alone:
        print(member, method, path, status)
        return
    if status >= 500 and "<html" in text.lower() or status in (411, 400) and "<html" in text.lower():
        text = "(a page)"
    elif kind.startswith("application/json") and text:
        text = shape(json.loads(text))
    elif path == "/metrics":
        text = " ".join(line.split("{")[0].strip() for line in text.splitlines() if not line.startswith("#"))
    shown = "" if body is None else " " + (body if isinstance(body, str) else json.dumps(body))
    print(member, method, path + shown, status, kind, text)


CHECKS = """/ /primary /master /read-write /leader /standby-leader /replica /replica?lag=0 /replica?lag=16MB /read-only
/read-only-sync /sync /synchronous /async /asynchronous /quorum /health /liveness /readiness /replica?tag_room=east
/replica?tag_room=west /nonsense""".split()
for path in CHECKS:
    for member in MEMBERS:
        for method in ("GET", "HEAD", "OPTIONS"):
            report(member, method, path, alone=True)
for path in ("/", "/patroni", "/cluster", "/history", "/config", "/metrics", "/failsafe"):
    for member in MEMBERS:
        report(member, "GET", path)
        report(member, "OPTIONS", path)

report("pg0", "POST", "/nonsense", {}, LOGIN)
report("pg0", "DELETE", "/config", None, LOGIN)
report("pg0", "PATCH", "/config", {"ttl": 21})
report("pg0", "PATCH", "/config", {"ttl": 21}, {"Authorization": "Basic AAAA"})
report("pg0", "PATCH", "/config", "", LOGIN)
report("pg0", "PATCH", "/config", "[1]", LOGIN)
report("pg0", "PATCH", "/config", "{", LOGIN)
report("pg0", "PATCH", "/config", {"ttl": 21, "postgresql": {"parameters": {"work_mem": "5MB"}}}, LOGIN)
report("pg0", "PATCH", "/config", {"postgresql": {"parameters": {"work_mem": None}}}, LOGIN)
report("pg1", "POST", "/reload", {}, LOGIN)
report("pg0", "POST", "/failsafe", {"name": "x"}, LOGIN)
report("pg0", "POST", "/reinitialize", {}, LOGIN)
report("pg0", "POST", "/restart", {"timeout": "-1"}, LOGIN)
report("pg1", "POST", "/restart", {}, LOGIN)
report("pg0", "POST", "/switchover", {}, LOGIN)
report("pg0", "POST", "/switchover", {"candidate": "pg1"}, LOGIN)
report("pg0", "POST", "/switchover", {"leader": "pg1"}, LOGIN)
report("pg0", "POST", "/switchover", {"leader": "pg0", "candidate": "pg7"}, LOGIN)
report("pg0", "POST", "/failover", {"leader": "pg0"}, LOGIN)
report("pg0", "POST", "/failover", {"candidate": "pg7"}, LOGIN)
report("pg1", "POST", "/switchover", {"leader": "pg0", "candidate": "pg1"}, LOGIN)
# The switchover returns once pg1 has the leader key, possibly before promotion.
# Wait until pg1 has written the `history` key and pg0 is streaming from pg1.
for _ in range(30):
    is_promoted = request("pg1", "GET", "/history")[2].startswith("[[")
    status, kind, text = request("pg1", "GET", "/primary")
    if is_promoted and '"streaming"' in text:
        break
    time.sleep(1)
else:
    sys.exit(f"timed out waiting for promotion and streaming replication: {text}")
print("pg1 GET /primary", status, kind, shape(json.loads(text)))
report("pg1", "GET", "/history")
