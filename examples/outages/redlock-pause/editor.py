"""Adds a line to a file. Only the Redis lock holder may write here, for two seconds at most."""

import os
import time
import urllib.request

import redis
from flask import Flask

TOKENS = os.environ["TOKENS"] == "yes"
server = redis.Redis("redis")
app = Flask(__name__)


@app.post("/lines")
def add():
    while not server.set("lock", token := server.incr("token"), nx=True, ex=2):
        time.sleep(0.05)
    with urllib.request.urlopen("http://storage:8000/") as file:
        lines = int(file.read())
    time.sleep(0.6)  # the work
    number = f"&token={token}" if TOKENS else ""
    urllib.request.urlopen(f"http://storage:8000/?lines={lines + 1}{number}", data=b"")
    if server.get("lock") == b"%d" % token:
        server.delete("lock")
    return {"lines": lines + 1}


@app.errorhandler(Exception)
def failed(error):
    return str(error), 503


app.run("0.0.0.0", 8000)
