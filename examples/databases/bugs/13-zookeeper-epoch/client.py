"""A Squall client that uses the children of a ZooKeeper znode as a set."""

import json, logging, sys

from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError

logging.disable(logging.WARNING)  # every failed connection attempt
client = None


def perform(f, node, value=None, **_):
    global client
    match f:
        case "open":
            if client:
                client.stop()
                client.close()
            client = KazooClient(f"{node}:2181")
            client.start(timeout=1)
        case "setup":
            client.ensure_path_async("/set").get(timeout=1)
        case "add":
            client.create_async(f"/set/{value}").get(timeout=1)
        case "read":
            try:
                return [int(name) for name in client.get_children_async("/set").get(timeout=1)]
            except NoNodeError:
                return []


for line in sys.stdin:
    try:
        response = {"type": "ok", "value": perform(**json.loads(line))}
    except Exception as error:
        response = {"type": "info", "error": repr(error)}
    print(json.dumps(response), flush=True)
