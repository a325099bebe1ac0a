"""A Squall client that uses the replicated list of server.py as a set."""

import json, socket, sys


def perform(f, node, value=None, **_):
    global stream
    if f == "open":
        stream = socket.create_connection((node, 8000), timeout=2).makefile("rw")  # the server's timeout is 1 s
    elif f in ("add", "read"):
        print(value if f == "add" else "read", file=stream, flush=True)
        response = json.loads(stream.readline())
        if isinstance(response, dict):
            raise RuntimeError(response["error"])
        return response


for line in sys.stdin:
    try:
        response = {"type": "ok", "value": perform(**json.loads(line))}
    except Exception as error:
        response = {"type": "info", "error": repr(error)}
    print(json.dumps(response), flush=True)
