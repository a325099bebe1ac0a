"""Orders: what was bought, and how often. Knows nothing of Squall."""

import contextlib
import json
import os
import socket
import threading
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg2


def price(fruit):
    """The price, from the cache if it has one."""
    host, port = os.environ["CACHE"].split(":")
    with socket.create_connection((host, int(port)), timeout=2) as cache:
        answers = cache.makefile("rb")
        cache.sendall(f"GET {fruit}\r\n".encode())
        length = int(answers.readline()[1:])
        if length >= 0:
            return int(answers.read(length + 2))
        with urllib.request.urlopen(f"{os.environ['PRICES']}/prices/{fruit}", timeout=2) as answer:
            found = json.load(answer)["price"]
        cache.sendall(f"SET {fruit} {found} EX 10\r\n".encode())
        answers.readline()
        return found


idle = []


@contextlib.contextmanager
def database():
    """A connection that is idle, or a new one. One that has failed is not used again."""
    session = idle.pop() if idle else psycopg2.connect(os.environ["DATABASE"], connect_timeout=2)
    with session:
        yield session
    idle.append(session)


def insert(reference, cost):
    with database() as session, session.cursor() as cursor:
        cursor.execute(
            "INSERT INTO orders (reference, fruit, price) VALUES (%s, 'apple', %s) RETURNING id", (reference, cost)
        )
        return cursor.fetchone()[0]


class Orders(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        with database() as session, session.cursor() as cursor:
            cursor.execute("SELECT count(*), coalesce(sum(price), 0), array_agg(reference ORDER BY id) FROM orders")
            count, total, references = cursor.fetchone()
        self.answer(200, {"orders": count, "total": int(total), "references": references or []})

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        reference = json.loads(body or "{}").get("reference")
        cost = price("apple")
        if os.environ.get("ANSWER") == "early":  # faster, and wrong
            threading.Thread(target=insert, args=(reference, cost)).start()
            return self.answer(201, {"id": None})
        self.answer(201, {"id": insert(reference, cost)})

    def answer(self, status, body):
        text = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def handle_one_request(self):
        try:
            super().handle_one_request()
        except Exception as error:  # any failure is the caller's 503
            self.close_connection = True
            self.answer(503, {"error": str(error).strip()})

    def log_message(self, *_):
        pass


print("orders on port 8000", flush=True)
ThreadingHTTPServer(("0.0.0.0", 8000), Orders).serve_forever()
