"""A Squall client for Redis 6.2 or later, and Valkey. It does not follow the redirections of Redis Cluster."""

import json, os, socket, sys

LEASE_S = 3
NOT_EXECUTED = ("LOADING", "MASTERDOWN", "MISCONF", "NOREPLICAS", "OOM", "READONLY")
IF_EQUAL = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call(ARGV[2], KEYS[1], unpack(ARGV, 3))"
tokens = {}  # of the locks that this process acquired


class Rejected(Exception):
    """The operation did not take effect, and never will."""


def perform(f, node, key=None, value=None, **request):
    global stream, generator
    match f:
        case "open":
            stream, generator = socket.create_connection((node, 6379), timeout=1).makefile("rwb"), request["generate"]
        case "setup":
            call("PING")
        case "add":
            call("SADD" if generator == "set" else "INCRBY", generator, value)
        case "read" if generator == "set":
            return call("SMEMBERS", "set")
        case "read" if generator == "counter":
            return call("GET", "counter") or 0
        case "read":
            return call("GET", key)
        case "write":
            call("SET", key, value)
        case "cas":
            call_if_equal(key, value[0], "SET", value[1])
        case "enqueue":
            call("RPUSH", "queue", value)
        case "dequeue":
            return call("LPOP", "queue")
        case "drain":
            return call("LPOP", "queue", 10**9) or []
        case "acquire":
            token = os.urandom(8).hex()
            if not call("SET", key, token, "NX", "EX", LEASE_S):
                raise Rejected("the lock is held")
            tokens[key] = token
            return LEASE_S
        case "renew":
            call_if_equal(key, tokens.get(key), "EXPIRE", LEASE_S)
            return LEASE_S
        case "release":
            call_if_equal(key, tokens.get(key), "DEL")
        case "bgrewriteaof" | "bgsave":
            call(f)
        case _:
            raise Rejected(f"unsupported function {f}")


def call_if_equal(key, expected, *command):
    if not call("EVAL", IF_EQUAL, 1, key, expected, *command):
        raise Rejected("the value is different")


def call(*words):
    stream.write((f"*{len(words)}\r\n" + "".join(f"${len(str(word))}\r\n{word}\r\n" for word in words)).encode())
    stream.flush()
    return read_reply()


def read_reply():
    """Parses a RESP2 reply whose bulk strings are integers."""
    line = read_line()
    kind, text = line[0], line[1:]
    if kind == "-":
        raise (Rejected if text.startswith(NOT_EXECUTED) else RuntimeError)(text)
    if kind in "$*" and text == "-1":
        return None
    if kind == "*":
        return [read_reply() for _ in range(int(text))]
    return int(read_line()) if kind == "$" else text


def read_line():
    line = stream.readline()
    if not line.endswith(b"\r\n"):
        raise ConnectionError("connection closed")
    return line[:-2].decode()


for line in sys.stdin:
    try:
        response = {"type": "ok", "value": perform(**json.loads(line))}
    except Rejected as error:
        response = {"type": "fail", "error": str(error)}
    except Exception as error:
        response = {"type": "info", "error": repr(error)}
    print(json.dumps(response), flush=True)
