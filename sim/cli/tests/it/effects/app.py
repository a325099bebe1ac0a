"""An API, and the store that it calls. `BUG` selects a defect of the API, or another correct behaviour."""

import json
import os
import socket
import sys
import threading
import time
from socketserver import StreamRequestHandler, ThreadingTCPServer

BUG = os.environ.get("BUG", "")
lock = threading.Lock()
cache = {}


def call(name, *changes):
    """Applies the changes to the store in one step, and returns its items."""
    with socket.create_connection(("store", 8000), 2) as connection:
        body = json.dumps(changes).encode()
        head = f"{name} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n"
        connection.sendall(head.encode() + body)
        return json.loads(connection.makefile().read().split("\n\n", 1)[1])


def store(_method, _path, changes):
    with lock, open("/data/items", "a+") as file:
        file.writelines(json.dumps(change) + "\n" for change in changes)
        file.seek(0)
        items = {}
        for key, fields in map(json.loads, file):
            items.setdefault(key, {"id": key}).update(fields)
        return 200, items


def order(key):
    stock = call("GET /items")[key]["stock"]
    changes = [key, {"stock": stock - 1}], [os.urandom(4).hex() + "123", {"status": "paid"}]
    if BUG == "half":
        call("POST /stock", changes[0])
        call("POST /order", changes[1])
    elif BUG == "saga":
        # The order is recorded as failed until the stock has changed.
        call("POST /order", [changes[1][0], {"status": "failed"}])
        call("POST /stock", *changes)
    else:
        call("POST /order", *changes)


def api(method, path, body):
    key = path.rsplit("/", 1)[-1]
    if (method, path) == ("POST", "/products"):
        key = os.urandom(4).hex() + "123"
        call("POST /product", [key, {**body, "created": time.time()}])
        return 201, {"id": key}
    if (method, path) == ("POST", "/orders"):
        with threading.Lock() if BUG == "race" else lock:
            order(body["product"])
        return 201, {}
    if method == "PUT" and BUG == "volatile":
        cache[key] = {**call("GET /items").get(key, {}), **body}
        return 200, {}
    if method == "PUT":
        call("POST /product", [key, body])
        return 200, {}

    items = call("GET /items")
    if path == "/orders":
        return 200, [it for it in items.values() if "status" in it]
    if key not in items:
        return (200, cache[key]) if key in cache else (404, {})
    if BUG == "expiry":
        return 200, {**items[key], "is_new": time.time() < items[key]["created"] + 6}
    return 200, cache.setdefault(key, items[key]) if BUG == "stale" else cache.get(key, items[key])


class Handler(StreamRequestHandler):
    def handle(self):
        method, path, _ = self.rfile.readline().decode().split()
        length = 0
        while line := self.rfile.readline().strip().lower():
            if line.startswith(b"content-length:"):
                length = int(line[15:])
        body = json.loads(self.rfile.read(length) or "null")
        try:
            status, reply = (api if sys.argv[1] == "api" else store)(method, path, body)
        except (OSError, IndexError):
            status, reply = 500, {}
        self.wfile.write(f"HTTP/1.0 {status} -\r\n\r\n{json.dumps(reply)}".encode())


ThreadingTCPServer.allow_reuse_address = True
ThreadingTCPServer(("", 8000), Handler).serve_forever()
