"""One file. If writers say the number of their lock, it takes nothing from those who are late."""

from flask import Flask, request

lines = newest = 0
app = Flask(__name__)


@app.get("/")
def read():
    return str(lines)


@app.post("/")
def write():
    global lines, newest
    token = request.args.get("token", newest, int)
    if token < newest:
        return "a newer client now has the lock", 409
    lines, newest = int(request.args["lines"]), token
    return ""


app.run("0.0.0.0", 8000)
