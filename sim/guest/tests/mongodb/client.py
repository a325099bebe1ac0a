"""Initiates a replica set of three members, and writes a document that all of them acknowledge."""

import socket, struct, time


def bson(document):
    body = b""
    for key, value in document.items():
        if isinstance(value, list):
            kind, data = 4, bson({str(index): item for index, item in enumerate(value)})
        elif isinstance(value, dict):
            kind, data = 3, bson(value)
        elif isinstance(value, str):
            kind, data = 2, struct.pack("<i", len(value) + 1) + value.encode() + b"\0"
        else:
            kind, data = 16, struct.pack("<i", value)
        body += bytes([kind]) + key.encode() + b"\0" + data
    return struct.pack("<i", len(body) + 5) + body + b"\0"


def succeeds(host, database, command):
    """Sends an OP_MSG, and returns true if the response has `ok: 1` and no write error."""
    body = bytes(5) + bson({**command, "$db": database})
    try:
        with socket.create_connection((host, 27017)) as server:
            server.sendall(struct.pack("<4i", 16 + len(body), 1, 0, 2013) + body)
            stream = server.makefile("rb")
            response = stream.read(struct.unpack("<i", stream.read(4))[0] - 4)
    except OSError:
        return False
    return b"\1ok\0" + struct.pack("<d", 1) in response and b"\3writeConcernError\0" not in response


members = [{"_id": index, "host": host} for index, host in enumerate("abc")]
config = {"_id": "rs", "members": members, "settings": {"electionTimeoutMillis": 1000, "heartbeatIntervalMillis": 500}}
while not succeeds("a", "admin", {"replSetInitiate": config}):
    time.sleep(0.5)
print("initiated")
insert = {"insert": "items", "documents": [{"n": 1}], "writeConcern": {"w": 3}}
while not any(succeeds(host, "test", insert) for host in "abc"):
    time.sleep(0.5)
print("replicated to three members")
