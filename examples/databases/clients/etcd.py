"""A Squall client for etcd 3.4 or later, through its JSON gateway."""

import base64, contextlib, http.client, json, os, socket, sys, threading, time

LEASE_S = 3
WATCH = os.getenv("READ_FROM") == "watch"
SET = {"key": "AA==", "range_end": "AA=="}  # all keys: each element is a key
leases, events, watcher = {}, [], None


class Rejected(Exception):
    """The operation did not take effect, and never will."""


def perform(f, node, key=None, value=None, **request):
    global connection, generator, watcher
    match f:
        case "open":
            connection, generator = http.client.HTTPConnection(node, 2379, timeout=1), request["generate"]
            connection.connect()
            if WATCH and not watcher:
                watcher = threading.Thread(target=watch, args=[node], daemon=True)
                watcher.start()
        case "setup":
            call("kv/range", **SET)  # needs a leader
        case "add":
            call("kv/put", key=encode(value))
        case "read" if generator == "set":
            pairs = call("kv/range", **SET, serializable=True).get("kvs", [])  # this member's copy
            if WATCH and last_revision(events) < last_revision(pairs):
                raise Rejected("the watch has not caught up")
            return [decode(pair["key"]) for pair in (events if WATCH else pairs)]
        case "read":
            return next((decode(pair["value"]) for pair in call("kv/range", key=encode(key)).get("kvs", [])), None)
        case "write":
            call("kv/put", key=encode(key), value=encode(value))
        case "cas":
            put_if(key, {"target": "VALUE", "value": encode(value[0])}, value=encode(value[1]))
        case "acquire":
            lease = call("lease/grant", TTL=LEASE_S)["ID"]
            put_if(key, {"target": "CREATE", "create_revision": 0}, lease=lease)
            leases[key] = lease
            return LEASE_S
        case "renew":
            try:
                call("lease/keepalive", ID=leases[key])["TTL"]  # an expired lease has none
            except Exception as error:
                connection.close()  # the next request reconnects
                raise Rejected(repr(error))
            return LEASE_S
        case "release":
            call("lease/revoke", ID=leases[key])
        case "compact" if not WATCH:  # a watch cannot resume at a compacted revision
            call("kv/compaction", revision=call("maintenance/status")["header"]["revision"])
        case "defragment":
            call("maintenance/defragment")
        case "move_leader":
            status, members = call("maintenance/status"), call("cluster/member/list")["members"]
            if status.get("leader") != status["header"]["member_id"] or len(members) == 1:
                raise Rejected("this member has no followers")
            call("maintenance/transfer-leadership", targetID=next(m["ID"] for m in members if m["ID"] != status["leader"]))
        case _:
            raise Rejected(f"unsupported function {f}")


def put_if(key, condition, **put):
    condition["key"] = put["key"] = encode(key)
    if not call("kv/txn", compare=[condition], success=[{"request_put": put}]).get("succeeded"):
        raise Rejected("the comparison failed")


def watch(node):
    """Collects the events of the set. After a disconnect, resumes after the highest revision that was delivered."""
    while True:
        with contextlib.suppress(Exception), contextlib.closing(http.client.HTTPConnection(node, 2379, timeout=1)) as stream:
            request = {"create_request": {**SET, "start_revision": last_revision(events) + 1}}
            stream.request("POST", "/v3/watch", json.dumps(request))
            stream.sock.settimeout(None)
            stream.sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)  # detects a half-open connection
            for option in socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL:
                stream.sock.setsockopt(socket.IPPROTO_TCP, option, 2)
            for line in stream.getresponse():
                events.extend([event["kv"] for event in json.loads(line)["result"].get("events", [])])
        time.sleep(0.2)


def call(path, **body):
    connection.request("POST", f"/v3/{path}", json.dumps(body).encode())
    response = json.load(connection.getresponse())
    if "error" in response or "code" in response:
        raise RuntimeError(response)
    return response.get("result", response)


def last_revision(pairs):
    return max((int(pair["mod_revision"]) for pair in pairs), default=0)


def encode(number):
    return base64.b64encode(str(number).encode()).decode()


def decode(text):
    return int(base64.b64decode(text))


for line in sys.stdin:
    try:
        response = {"type": "ok", "value": perform(**json.loads(line))}
    except Rejected as error:
        response = {"type": "fail", "error": str(error)}
    except Exception as error:
        response = {"type": "info", "error": repr(error)}
    print(json.dumps(response), flush=True)
