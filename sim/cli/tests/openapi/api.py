"""Three collections in Redis: `labels` is correct, and `orders` and `notes` each have a bug."""

import os
import signal
import socket
import threading

from flask import Flask, abort, request

app = Flask(__name__)
pool = []
BODY = {"content": {"application/json": {"schema": {"properties": {"name": {"type": "string"}}}}}}
PATHS = {f"/{name}": {"get": {}, "post": {"requestBody": BODY}} for name in ["labels", "notes", "orders"]}


def redis(command):
    with socket.create_connection(("redis", 6379), 20) as connection:
        connection.sendall(f"{command}\r\nQUIT\r\n".encode())
        lines = connection.makefile().read().split()
    if not lines or lines[0].startswith("-"):
        abort(503)
    return lines


def send_with_retry(command):
    """Repeats a write on a new connection after a timeout, although the first may still arrive."""
    try:
        connection = pool.pop() if pool else socket.create_connection(("redis", 6379), 2)
        connection.sendall(f"{command}\r\n".encode())
        if not connection.recv(99).startswith(b":"):
            abort(503)
        pool.append(connection)
    except TimeoutError:
        redis(command)


@app.get("/openapi.json")
def document():
    return {"openapi": "3.0.3", "paths": PATHS}


@app.route("/<any(labels, notes, orders):name>", methods=["GET", "POST"])
def collection(name):
    if request.headers.get("x-api-key") != os.environ["API_KEY"]:
        abort(401)
    if request.method == "GET":
        return [{"name": item} for item in redis(f"LRANGE {name} 0 -1")[2::2]]
    command = f"RPUSH {name} {request.json['name']}"
    if name == "notes":
        # Acknowledges the write before it is stored.
        threading.Timer(0.05, redis, [command]).start()
    elif name == "orders":
        send_with_retry(command)
    else:
        redis(command)
    return request.json, 201


signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
app.run("0.0.0.0", 8080)
