"""Publishes numbers to a JetStream stream, reads the stream back, and prints the history for the `set` checker."""

import base64
import itertools
import json
import socket
import time

PUBLISH_SECONDS = 8
# The error codes for a missing message and a missing stream. A power loss can discard the whole stream.
NOT_FOUND = (10037, 10059)


class Client:
    """A NATS client that supports only requests. It reconnects after an error."""

    def __init__(self):
        self.stream = None
        self.inboxes = itertools.count()

    def request(self, subject, body=""):
        inbox = f"inbox.{next(self.inboxes)}"
        try:
            if not self.stream:
                self.stream = socket.create_connection(("nats", 4222), timeout=1).makefile("rwb")
                self.send('CONNECT {"verbose": false}\r\nSUB inbox.* 1')
            self.send(f"PUB {subject} {inbox} {len(body)}\r\n{body}")
            while line := self.stream.readline().decode().split():
                if line[0] == "PING":
                    self.send("PONG")
                elif line[0] == "MSG":
                    payload = self.stream.read(int(line[-1]) + 2)
                    if line[1] == inbox:
                        return json.loads(payload)
            raise ConnectionError("connection closed")
        except OSError as error:
            self.stream = None
            return {"error": {"description": str(error)}}

    def send(self, text):
        self.stream.write(f"{text}\r\n".encode())
        self.stream.flush()

    def retry(self, subject, body=""):
        for _ in range(30):
            response = self.request(subject, body)
            if "error" not in response or response["error"].get("err_code") in NOT_FOUND:
                return response
            time.sleep(0.2)
        raise SystemExit(f"{subject}: {response['error']}")


def report(kind, function, value=None):
    print(json.dumps({"process": 0, "type": kind, "f": function, "value": value}), flush=True)


def read_all(client):
    numbers, sequence = [], 1
    while True:
        query = json.dumps({"seq": sequence, "next_by_subj": "numbers"})
        response = client.retry("$JS.API.STREAM.MSG.GET.numbers", query)
        if "error" in response:
            return numbers
        numbers.append(int(base64.b64decode(response["message"]["data"])))
        sequence = response["message"]["seq"] + 1


def main():
    client = Client()
    client.retry("$JS.API.STREAM.CREATE.numbers", json.dumps({"name": "numbers", "storage": "file"}))
    end = time.monotonic() + PUBLISH_SECONDS
    for number in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()):
        report("invoke", "add", number)
        is_acknowledged = "error" not in client.request("numbers", str(number))
        report("ok" if is_acknowledged else "info", "add", number)
        time.sleep(0.1)
    report("invoke", "read")
    report("ok", "read", read_all(client))


main()
