"""Three collections in Redis: `labels` is correct, and `orders` and `notes` each have a bug.

The default scenario sends over 1,000 requests, so this server minimises the syscalls per request.
"""

import json
import os
import queue
import signal
import socket
import struct
import threading
import time

BODY = {"content": {"application/json": {"schema": {"properties": {"name": {"type": "string"}}}}}}
PATHS = {f"/{name}": {"get": {}, "post": {"requestBody": BODY}} for name in ["labels", "notes", "orders"]}
pool = []
deferred = queue.SimpleQueue()


def connect():
    connection = socket.create_connection(("redis", 6379), 20)
    connection.settimeout(None)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 2, 0))
    return connection


def receive(connection):
    data = connection.recv(65536)
    if not data:
        raise ConnectionError
    return data.decode()


def redis(command):
    """Returns the lines of the reply. Raises `BlockingIOError` after a timeout."""
    connection = pool.pop() if pool else connect()
    connection.sendall(f"{command}\r\n".encode())
    reply = receive(connection)
    if reply[0] == "-":
        raise OSError(reply)
    while reply[0] == "*" and reply.count("\n") <= 2 * int(reply[1 : reply.index("\r")]):
        reply += receive(connection)
    pool.append(connection)
    return reply.split()


def handle(method, path, headers, body):
    if path == "/openapi.json":
        return 200, {"openapi": "3.0.3", "paths": PATHS}
    if path not in PATHS:
        return 404, {}
    if headers.get("x-api-key") != os.environ["API_KEY"]:
        return 401, {}
    if method == "GET":
        return 200, [{"name": item} for item in redis(f"LRANGE {path} 0 -1")[2::2]]
    item = json.loads(body)
    command = f"RPUSH {path} {item['name']}"
    if path == "/notes":
        # Acknowledges the write before it is stored.
        deferred.put(command)
        return 201, item
    try:
        redis(command)
    except BlockingIOError:
        if path != "/orders":
            raise
        # Repeats the write on another connection, although the first may still arrive.
        redis(command)
    return 201, item


def respond(peer):
    head, _, body = receive(peer).partition("\r\n\r\n")
    first, *lines = head.split("\r\n")
    method, target, _ = first.split()
    headers = dict(line.lower().split(": ", 1) for line in lines)
    while len(body) < int(headers.get("content-length", 0)):
        body += receive(peer)
    try:
        status, value = handle(method, target.split("?")[0], headers, body)
    except OSError:
        status, value = 503, {}
    text = json.dumps(value)
    head = f"HTTP/1.1 {status} X\r\nContent-Type: application/json\r\nContent-Length: {len(text)}"
    peer.sendall(f"{head}\r\nConnection: close\r\n\r\n{text}".encode())


def serve():
    with listener.accept()[0] as peer:
        respond(peer)


def store_deferred():
    command = deferred.get()
    time.sleep(0.05)
    redis(command)


def repeat(task):
    while True:
        try:
            task()
        except OSError:
            pass


signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
listener = socket.create_server(("", 8080))
threading.Thread(target=repeat, args=[store_deferred]).start()
repeat(serve)
