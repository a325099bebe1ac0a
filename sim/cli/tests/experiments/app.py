"""A server with one bug that $BUG selects, and none if $FIXED is set."""

import json
import os
import socket
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from queue import Queue

BUG, FIXED = os.environ["BUG"], "FIXED" in os.environ
queue = Queue()
slots = threading.Semaphore(3)
jobs, dead, done = [], [], []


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


def consume():
    """Ends at its first error."""
    while True:
        job = queue.get()
        try:
            call("backend", 1)
        except OSError:
            if not FIXED:
                raise
        done.append(job)


def connect():
    """Is called only at startup. The fix is to exit, so that the container is restarted."""
    try:
        call("backend", 1)
        return True
    except OSError:
        if FIXED:
            raise
        return False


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
        if BUG == "stalled":
            queue.put(job)
            return self.reply(201, job)
        jobs.append(job := {**job, "status": "pending"})
        self.reply(201, job)
        finish(job)

    def do_GET(self):
        if self.path != "/":
            return self.reply(404, {})
        if BUG == "job":
            return self.reply(200, jobs)
        if BUG == "stalled":
            return self.reply(200, done[: int(os.environ.get("LIMIT", 1000))])
        if BUG == "connect-once":
            return self.reply(200 if is_connected else 503, "no connection")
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
        elif BUG == "no-timeout":
            call("backend", 8 if FIXED else None)
        elif BUG == "retries":  # has no pause between attempts
            for _ in range(4):
                try:
                    call("backend", 1)
                    break
                except OSError:
                    time.sleep(0.5 if FIXED else 0)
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


is_connected = BUG == "connect-once" and connect()
threading.Thread(target=consume, daemon=True).start()
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
