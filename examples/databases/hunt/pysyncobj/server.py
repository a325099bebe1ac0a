"""A node with a replicated list. A request is one line: an item to append, or an empty line to read this node's copy."""

import json
import socket
import socketserver

from pysyncobj import SyncObj, SyncObjConf
from pysyncobj.batteries import ReplList


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            text = line.decode().strip()
            result = items.append(text, sync=True, timeout=1) if text else items.rawData()
            self.wfile.write(f"{json.dumps(result)}\n".encode())


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True


items, own = ReplList(), f"{socket.gethostname()}:4321"
files = {"journalFile": "/data/journal", "fullDumpFile": "/data/dump"}
# The name of a stopped container does not resolve. By default, that result is cached for 30 s, which exceeds `lag`.
config = SyncObjConf(bindAddress="0.0.0.0:4321", connectionRetryTime=0.5, dnsFailCacheTime=0.5, logCompactionMinEntries=20, **files)
raft = SyncObj(own, sorted({"node1:4321", "node2:4321", "node3:4321"} - {own}), config, consumers=[items])
Server(("", 8000), Handler).serve_forever(poll_interval=None)
