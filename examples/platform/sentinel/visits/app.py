"""Counts visits. Asks Sentinel for the master, and keeps the connection until it breaks, as most pools do."""

import json
import os
import socket
from http.server import BaseHTTPRequestHandler, HTTPServer

COPIES = int(os.environ["COPIES"])  # replicas that must have a visit before it counts
master = None


def connect(host, port):
    return socket.create_connection((host, port), timeout=1).makefile("rwb")


def ask(server, command):
    """One command; its answer, as a list if it has several parts."""
    server.write(command.encode() + b"\r\n")
    server.flush()
    return answer(server)


def answer(server):
    line = server.readline().decode().strip()
    if not line or line[0] == "-":
        raise OSError(line or "the connection is closed")
    if line[0] == "*":
        return [answer(server) for _ in range(int(line[1:]))]
    if line[0] == "$":
        return server.read(int(line[1:]) + 2).decode().strip() if line != "$-1" else "0"
    return line[1:]


def find_master():
    for number in 1, 2, 3:
        try:
            host, port = ask(connect(f"sentinel{number}", 26379), "SENTINEL GET-MASTER-ADDR-BY-NAME shop")
            return connect(host, int(port))
        except OSError:
            pass
    raise OSError("no Sentinel knows a master that answers")


def redis(command):
    global master
    master = master or find_master()
    try:
        return int(ask(master, command))
    except OSError:
        master = None
        raise


class Visits(BaseHTTPRequestHandler):
    def do_GET(self):
        self.serve(lambda: redis("GET visits"))

    def do_POST(self):
        self.serve(self.visit)

    def visit(self):
        visits = redis("INCR visits")
        if COPIES and redis(f"WAIT {COPIES} 500") < COPIES:
            raise OSError("too few replicas have it")
        return visits

    def serve(self, work):
        try:
            status, body = 200, {"visits": work()}
        except OSError as error:
            status, body = 503, {"error": str(error)}
        body = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("", 8080), Visits).serve_forever()
