"""A Squall client for NATS JetStream. The stream has a replica on every node, and `server_name` must be the node's name."""

import itertools, json, os, socket, sys, time

STREAM_NOT_FOUND, PEER_NOT_REPLACED = 10059, 10075
inboxes = itertools.count()


class Rejected(Exception):
    """The operation did not take effect, and never will."""


def perform(f, node, value=None, **request):
    global connection, prefix, nodes, generator
    match f:
        case "open":
            connection = socket.create_connection((node, 4222), timeout=1).makefile("rwb")
            prefix, nodes, generator = os.urandom(8).hex(), request["nodes"], request["generate"]
            send(f'CONNECT {{"verbose":false}}\r\nSUB {prefix}.* 1')
        case "setup":
            call("$JS.API.STREAM.CREATE.test", {"name": "test", "num_replicas": len(nodes)})
            if generator == "queue":
                config = {"durable_name": "queue", "ack_policy": "explicit", "ack_wait": 3 * 10**9}
                call("$JS.API.CONSUMER.CREATE.test.queue", {"stream_name": "test", "config": config})
        case "add" | "enqueue":
            call("test", value)
        case "read":
            return read_replica(node)
        case "dequeue":
            return dequeue()
        case "drain":
            elements, last = [], call("$JS.API.STREAM.INFO.test")["state"]["last_seq"]
            while call("$JS.API.CONSUMER.INFO.test.queue")["ack_floor"]["stream_seq"] < last:
                elements += iter(dequeue, None)
                time.sleep(0.2)  # an unacknowledged message is redelivered after `ack_wait`
            return elements
        case "step_down":
            call("$JS.API.STREAM.LEADER.STEPDOWN.test")
        case "replace_replica":
            if not restore_replicas():
                call("$JS.API.STREAM.PEER.REMOVE.test", {"peer": node}, allow=PEER_NOT_REPLACED)
                time.sleep(2)  # the server deletes its copy
                restore_replicas()
        case _:
            raise Rejected(f"unsupported function {f}")


def read_replica(node):
    """Consumes this node's copy. The server places a consumer on a random replica, so this takes several attempts."""
    config = {"ack_policy": "none", "num_replicas": 1, "mem_storage": True}
    for _ in range(20):
        consumer = call("$JS.API.CONSUMER.CREATE.test", {"stream_name": "test", "config": config}, allow=STREAM_NOT_FOUND)
        if "error" in consumer:
            return []
        if "cluster" not in consumer or consumer["cluster"]["leader"] == node:
            messages = publish(f"$JS.API.CONSUMER.MSG.NEXT.test.{consumer['name']}", {"batch": 10**6, "no_wait": True})
            return [parse(body) for _, body in itertools.takewhile(lambda message: message[1], messages)]
    restore_replicas()  # a fault may have interrupted `replace_replica`
    raise Rejected("no consumer was placed on this node")


def dequeue():
    reply_to, body = next(publish("$JS.API.CONSUMER.MSG.NEXT.test.queue", {"batch": 1, "no_wait": True}))
    if body:
        next(publish(reply_to, None))  # an empty message is an acknowledgement, which the server confirms
        return parse(body)


def restore_replicas():
    """Adds a replica if one is missing, and returns true in that case."""
    info = call("$JS.API.STREAM.INFO.test")
    is_missing = 1 + len(info.get("cluster", {}).get("replicas", [])) < len(nodes)
    if is_missing:
        for count in len(nodes) - 1, len(nodes):  # the server adds peers only if the number changes
            call("$JS.API.STREAM.UPDATE.test", {**info["config"], "num_replicas": count})
    return is_missing


def call(subject, body=None, allow=None):
    response = json.loads(next(publish(subject, body))[1])
    if "error" in response and response["error"].get("err_code", 0) != allow:
        raise RuntimeError(response["error"])
    return response


def publish(subject, body):
    """Sends a request, and yields the reply subject and the body of each response. A status message has an empty body."""
    inbox, text = f"{prefix}.{next(inboxes)}", "" if body is None else json.dumps(body)
    send(f"PUB {subject} {inbox} {len(text)}\r\n{text}")
    while words := connection.readline().decode().split():
        if words[0] == "PING":
            send("PONG")
        elif words[0] == "MSG":
            body = connection.read(int(words[-1]) + 2)
            if body.endswith(b"\r\n") and (words[1] == inbox or words[1] == "test" and ".MSG.NEXT." in subject):
                yield words[-2], body[:-2]
    raise ConnectionError("connection closed")


def send(text):
    connection.write(f"{text}\r\n".encode())
    connection.flush()


def parse(body):
    return int(body) if body.isdigit() else repr(body)  # a corrupt message is an unexpected element


for line in sys.stdin:
    try:
        response = {"type": "ok", "value": perform(**json.loads(line))}
    except Rejected as error:
        response = {"type": "fail", "error": str(error)}
    except Exception as error:
        response = {"type": "info", "error": repr(error)}
    print(json.dumps(response), flush=True)
