"""Counts the visitors of three pages. Each page is on another master, to which MOVED leads."""

import itertools
import json
import os
import socket
from http.server import BaseHTTPRequestHandler, HTTPServer

COPIES = int(os.environ["COPIES"])  # replicas that must have a visit before it counts
PAGES = ["home", "news", "about"]
next_page = itertools.cycle(PAGES)
masters = {}  # the connection for each page


def connect(host, port):
    return socket.create_connection((host, port), timeout=1).makefile("rwb")


def ask(server, command):
    server.write(command.encode() + b"\r\n")
    server.flush()
    line = server.readline().decode().strip()
    if not line or line[0] == "-":
        raise OSError(line or "the connection is closed")
    if line[0] == "$":
        return int(server.read(int(line[1:]) + 2)) if line != "$-1" else 0
    return int(line[1:])


def find_master(page):
    for number in range(1, 7):
        try:
            server = connect(f"redis{number}", 6379)
            ask(server, f"GET {page}")
            return server
        except OSError as error:
            if str(error).startswith("-MOVED"):
                host, port = str(error).split()[2].rsplit(":", 1)
                try:
                    return connect(host, int(port))
                except OSError:
                    pass
    raise OSError(f"no master answers for {page}")


def redis(page, command):
    try:
        masters[page] = masters.get(page) or find_master(page)
        return ask(masters[page], command)
    except OSError:
        masters[page] = None
        raise


class Visits(BaseHTTPRequestHandler):
    def do_GET(self):
        self.serve(lambda: sum(redis(page, f"GET {page}") for page in PAGES))

    def do_POST(self):
        self.serve(self.visit)

    def visit(self):
        page = next(next_page)
        visits = redis(page, f"INCR {page}")
        if COPIES and redis(page, f"WAIT {COPIES} 500") < COPIES:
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
