"""The service of commands.py. With arguments, it forwards /items to those hosts. Otherwise it stores the items."""

import json
import os
import signal
import sys
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

STORES = sys.argv[1:]
LOG = Path("/data/items")


def forward(host: str, method: str, body: bytes) -> bytes:
    connection = HTTPConnection(host, 8000, timeout=3)
    connection.request(method, "/items", body)
    return connection.getresponse().read()


def handle(method: str, body: bytes) -> bytes:
    if STORES:
        responses = [forward(host, method, body) for host in STORES]
        return responses[0]
    if method == "GET":
        return json.dumps([json.loads(line) for line in LOG.read_text().splitlines()]).encode()
    with LOG.open("ab", buffering=0) as log:
        log.write(body + b"\n")
        os.fsync(log.fileno())
    return body


class Handler(BaseHTTPRequestHandler):
    def log_message(self, format: str, *args: object) -> None:
        pass

    def respond(self) -> None:
        request = self.rfile.read(int(self.headers.get("content-length", 0)))
        status, body = (200 if self.path in ("/items", "/health") else 404), b"{}"
        try:
            if self.path == "/items":
                body = handle(self.command, request)
        except (OSError, HTTPException):
            status = 503
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = respond


if not STORES:
    LOG.touch()
    os.sync()
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
