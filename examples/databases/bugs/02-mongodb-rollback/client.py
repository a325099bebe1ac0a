"""A Squall client that uses a MongoDB collection as a set, with the write concern `$WRITE_CONCERN`."""

import json, os, sys

import pymongo

OPTIONS = "directConnection=true&retryWrites=false&connectTimeoutMS=1000&socketTimeoutMS=1000&serverSelectionTimeoutMS=1000"
NOT_WRITABLE_PRIMARY = 10107
client = None


def perform(f, node, value=None, **request):
    global client, nodes
    match f:
        case "open":  # the driver reconnects by itself
            client = client or pymongo.MongoClient(f"mongodb://{node}/?{OPTIONS}&w={os.environ['WRITE_CONCERN']}")
            nodes = request["nodes"]
        case "setup":
            if "setName" not in client.admin.command("isMaster"):
                members = [{"_id": index, "host": host} for index, host in enumerate(nodes)]
                # A fifth of the defaults, so that an election fits in a short run.
                settings = {"electionTimeoutMillis": 2000, "heartbeatIntervalMillis": 400}
                client.admin.command("replSetInitiate", {"_id": "rs", "members": members, "settings": settings})
            if "primary" not in client.admin.command("isMaster"):
                raise RuntimeError("no primary has been elected")
        case "add":
            client.test.set.insert_one({"element": value})
        case "read":
            return [document["element"] for document in client.test.set.find()]


for line in sys.stdin:
    try:
        response = {"type": "ok", "value": perform(**json.loads(line))}
    except pymongo.errors.NotPrimaryError as error:
        is_rejected = error.details.get("ok") == 0 and error.details.get("code") == NOT_WRITABLE_PRIMARY
        response = {"type": "fail" if is_rejected else "info", "error": error.details.get("errmsg")}
    except Exception as error:
        response = {"type": "info", "error": repr(error)}
    print(json.dumps(response), flush=True)
