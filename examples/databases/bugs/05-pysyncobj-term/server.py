"""A replicated list on PySyncObj. A request is one line: an element to append, or `read` for this node's copy."""

import json
import os
import socket
import socketserver
import threading
import traceback

from pysyncobj import SyncObj, SyncObjConf
from pysyncobj.batteries import ReplList


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            try:
                response = elements.rawData() if line == b"read\n" else elements.append(int(line), sync=True, timeout=1)
            except Exception as error:
                response = {"error": repr(error)}
            self.wfile.write(f"{json.dumps(response)}\n".encode())


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True


def exit_on_error(failure):
    """Exits if the Raft thread dies, so that the container is restarted."""
    traceback.print_exception(failure.exc_value)
    os._exit(1)


threading.excepthook = exit_on_error
elements, own = ReplList(), socket.gethostname()
peers = [f"{node}:4321" for node in os.environ["NODES"].split() if node != own]
config = SyncObjConf(journalFile="/data/journal", fullDumpFile="/data/dump", bindAddress="0.0.0.0:4321")
raft = SyncObj(f"{own}:4321", peers, config, consumers=[elements])
Server(("", 8000), Handler).serve_forever(poll_interval=None)
