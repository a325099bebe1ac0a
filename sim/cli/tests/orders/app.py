"""An order API, a worker and a ledger. $BUG selects how they lose or duplicate an order."""

import json
import os
import socket
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

BUG = os.environ["BUG"]
ITEM = {"type": "object", "required": ["name"], "properties": {"name": {"type": "string"}}}
ONE = {"application/json": {"schema": ITEM}}
ALL = {"application/json": {"schema": {"type": "array", "items": ITEM}}}
ORDERS = {
    "get": {"responses": {"200": {"description": "all", "content": ALL}}},
    "post": {
        "requestBody": {"required": True, "content": ONE},
        "responses": {"201": {"description": "created", "content": ONE}},
    },
}
DOCUMENT = {"openapi": "3.0.0", "info": {"title": "orders", "version": "1"}, "paths": {"/orders": ORDERS}}


def parse(stream):
    line = stream.readline()
    if line[:1] in (b"", b"-"):
        raise OSError(line)
    if line[:1] in b"+:":
        return line[1:-2].decode()
    length = int(line[1:])
    if length < 0:
        return None
    if line[:1] == b"$":
        return stream.read(length + 2)[:-2].decode()
    return [parse(stream) for _ in range(length)]


def redis(*words, timeout=3):
    with socket.create_connection(("redis", 6379), timeout) as connection:
        command = f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
        connection.sendall(command.encode())
        return parse(connection.makefile("rb"))


def encode(name):
    """Hides the name in traffic to Redis, as TLS would. It is its own inverse."""
    return name[::-1] if BUG == "encoded" else name


class Cache:
    """Keeps the last list for ever, once Redis has been unavailable."""

    names, is_frozen = [], False

    @classmethod
    def load(cls):
        try:
            if not cls.is_frozen:
                cls.names = redis("LRANGE", "orders", "0", "-1")
        except OSError:
            print("serving the cached list", flush=True)
            cls.is_frozen = True
        return cls.names


def load():
    if BUG == "stale-cache":
        return Cache.load()
    if BUG == "lost-update":
        return json.loads(redis("GET", "all") or "[]")
    if BUG == "file":
        with open("/data/orders", "a+") as file:
            file.seek(0)
            return file.read().split()
    if BUG == "queue-idempotent":
        return redis("SMEMBERS", "done")
    return [encode(name) for name in redis("LRANGE", "orders", "0", "-1")]


def save(name):
    if BUG == "ack-first":  # responds, and writes 20 ms later
        threading.Timer(0.02, redis, ("RPUSH", "orders", name)).start()
    elif BUG.startswith("queue"):
        redis("LPUSH", "jobs", name)
    elif BUG == "lost-update":  # reads, modifies and writes without a lock
        redis("SET", "all", json.dumps(load() + [name]))
    elif BUG == "file":  # never syncs
        with open("/data/orders", "a") as file:
            print(name, file=file)
    elif BUG == "reset-retry":  # repeats a command at once, which fails if Redis is down
        try:
            redis("RPUSH", "orders", name, timeout=None)
        except ConnectionResetError:
            redis("RPUSH", "orders", name, timeout=None)
    elif BUG == "dual-write":  # ignores a failure of the second write, unless Redis is down
        redis("RPUSH", "audit", name)
        try:
            redis("RPUSH", "orders", name, timeout=None)
        except ConnectionResetError:
            redis("PING")
    elif BUG == "round-trip":  # the ledger enqueues the order, and a thread of the API takes it
        urlopen("http://ledger:8000/", name.encode(), timeout=1).read()
    elif BUG == "retry":  # repeats a call that is not idempotent
        for attempt in range(10):
            try:
                return urlopen("http://ledger:8000/", name.encode(), timeout=1).read()
            except OSError:
                if attempt == 9:
                    raise
    else:
        try:
            redis("RPUSH", "orders", encode(name))
        except OSError:
            if BUG != "swallow":
                raise


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        """Logs, because tracing a value must not reorder log lines in the event trace."""
        if self.command == "POST":
            print("handled a write", flush=True)

    def reply(self, status, value):
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        try:
            if self.path == "/openapi.json" and "NO_OPENAPI" not in os.environ:
                self.reply(200, DOCUMENT)
            elif self.path == "/":
                self.reply(200, {"orders": "/orders", "count": redis("LLEN", "orders")})
            elif self.path.split("?")[0] == "/orders":
                self.reply(200, [{"name": name} for name in load()])
            else:
                self.reply(404, {})
        except OSError:
            self.reply(503, {})

    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        try:
            if sys.argv[1] == "ledger":
                redis("RPUSH", "jobs" if BUG == "round-trip" else "orders", body.decode())
                self.reply(200, {})
            else:
                save(json.loads(body)["name"])
                self.reply(int(os.environ.get("STATUS", 201)), json.loads(body))
        except OSError:
            self.reply(503, {})


def work():
    while True:
        try:
            if BUG == "queue-pop":  # removes each job from the queue before it is done
                if job := redis("BRPOP", "jobs", "2"):
                    time.sleep(0.02)
                    redis("RPUSH", "orders", job[1])
            elif job := redis("LINDEX", "taken", "0") or redis("BRPOPLPUSH", "jobs", "taken", "2"):
                # A job is repeated if the worker stops before it removes it.
                redis(*(("SADD", "done") if BUG == "queue-idempotent" else ("RPUSH", "orders")), job)
                time.sleep(0.02)
                redis("LPOP", "taken")
        except OSError:
            time.sleep(1)


def work_until_error():
    while True:
        redis("RPUSH", "orders", redis("BLPOP", "jobs", "0", timeout=None)[1])


if sys.argv[1] == "api" and BUG == "round-trip":
    threading.Timer(1, work_until_error).start()
if sys.argv[1] == "worker":
    work()
else:
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()
