"""Stores notes in Redis: `PUT /KEY/VALUE` and `GET /KEY`. Responds with 503 while Redis is unavailable."""

import socket
from http.server import BaseHTTPRequestHandler, HTTPServer


def redis(*words):
    """Sends an inline command, and returns the value in the reply, if any."""
    with socket.create_connection(("db", 6379), timeout=2) as connection:
        connection.sendall(" ".join(words).encode() + b"\r\n")
        reply = connection.makefile("rb")
        line = reply.readline().strip()
        if not line.startswith((b"+", b"$")):
            raise OSError(line)
        return b"" if line in (b"+OK", b"$-1") else reply.readline().strip()


class Notes(BaseHTTPRequestHandler):
    def do_GET(self):
        self.forward("GET")

    def do_PUT(self):
        self.forward("SET")

    def forward(self, command):
        try:
            status, body = 200, redis(command, *self.path.split("/")[1:])
        except OSError:
            status, body = 503, b""
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("", 8000), Notes).serve_forever()
