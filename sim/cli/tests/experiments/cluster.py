"""A list that a fixed leader replicates to two followers. $BUG selects a bug of one role."""

import json
import os
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

BUG, NAME = os.environ["BUG"], sys.argv[1]
LEADER, FOLLOWERS = "node3", ["node1", "node2"]
items, heartbeat = [], 0


def replicate(follower):
    has_joined = False
    while True:
        try:
            urlopen(f"http://{follower}:8000/copy", json.dumps(items).encode() + b" " * 500, 1).read()
            has_joined = True
        except OSError:
            if BUG == "follower" and has_joined:  # never contacts a failed follower again
                return
        time.sleep(0.4)


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def reply(self, status, value):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def do_GET(self):
        is_current = NAME == LEADER or time.time() - heartbeat < 2
        self.reply(404 if self.path != "/" else 200 if is_current else 503, items)

    def do_POST(self):
        global items, heartbeat
        body = self.rfile.read(int(self.headers["content-length"]))
        if self.path == "/copy":
            items, heartbeat = json.loads(body), time.time()
            return self.reply(200, {})
        if NAME != LEADER:
            try:
                urlopen(f"http://{LEADER}:8000/", body, 1).read()
            except OSError:
                return self.reply(502, {})
        else:
            if BUG != "leader":  # otherwise a restarted leader replicates an empty list
                os.write(log, body + b"\n")
            items.append(json.loads(body))
        self.reply(201, json.loads(body))


if NAME == LEADER:
    log = os.open("/data/items", os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_SYNC)
    items = [json.loads(line) for line in open(log, closefd=False)]
    for follower in FOLLOWERS:
        threading.Thread(target=replicate, args=[follower]).start()
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
