"""A server with one bug that $BUG selects, and none if $FIXED is set."""

import json
import os
import socket
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

BUG, FIXED = os.environ["BUG"], "FIXED" in os.environ
slots = threading.Semaphore(3)
jobs, dead = [], []


def call(host, timeout):
    with socket.create_connection((host, 80), timeout) as connection:
        connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
        connection.recv(1)


def finish(job):
    while True:
        try:
            call("backend", 1)
            return job.update(status="done")
        except OSError:
            if not FIXED:
                return
            time.sleep(1)


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def reply(self, status, value):
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        job = json.loads(self.rfile.read(int(self.headers["content-length"])))
        jobs.append(job := {**job, "status": "pending"})
        self.reply(201, job)
        finish(job)

    def do_GET(self):
        if self.path != "/":
            return self.reply(404, {})
        if BUG == "job":
            return self.reply(200, jobs)
        if not slots.acquire(timeout=1):
            return self.reply(503, "no free slot")
        try:
            self.serve()
        except OSError:
            if not FIXED:
                raise
        slots.release()

    def serve(self):
        if BUG == "hang-up":  # leaks a slot if the response cannot be written
            time.sleep(0.05)
        elif BUG == "third-party":  # has no timeout
            try:
                call("api.example.com", 0.5 if FIXED else None)
            except OSError:
                pass
        elif BUG == "outage":  # stops calling after 15 failures that span a minute
            try:
                if len(dead) > 15 and dead[-1] - dead[0] > 60 and not FIXED:
                    return self.reply(503, "gave up")
                call("backend", 1)
                dead.clear()
            except OSError:
                dead.append(time.time())
                return self.reply(503, "backend is down")
        self.reply(200, {})


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
