import http.client
import json
import time
from pathlib import Path

import protocol

CREDENTIALS = Path("/tmp/init.json")  # The unseal key and the root token, which `setup` receives.


class Error(Exception):
    pass


class Client(protocol.Client):
    def open(self, request):
        """Connects, and unseals the node if it has restarted."""
        self.nodes, self.connection = request["nodes"], connect(request["node"])
        if CREDENTIALS.exists():
            unseal(self.connection)

    def setup(self, _):
        first, *others = connections = [connect(node, timeout=20) for node in self.nodes]
        if not CREDENTIALS.exists():
            CREDENTIALS.write_text(json.dumps(call(first, "PUT", "sys/init", secret_shares=1, secret_threshold=1)))
        unseal(first)
        if "kv/" not in call(first, "GET", "sys/mounts"):
            call(first, "POST", "sys/storage/raft/autopilot/configuration", server_stabilization_time="1s")
            call(first, "POST", "sys/mounts/kv", type="kv")
        for connection in others:
            if not call(connection, "GET", "sys/seal-status")["initialized"]:
                call(connection, "POST", "sys/storage/raft/join", leader_api_addr=f"http://{first.host}:8200")
            unseal(connection)
            if protocol.WORKAROUNDS:
                time.sleep(3)  # The node unseals in the background, and must not receive the key again: see BUG.md.
        servers = call(first, "GET", "sys/storage/raft/configuration")["data"]["config"]["servers"]
        if sum(server["voter"] for server in servers) < len(connections):
            raise Error("not all nodes are voters")

    def add(self, request):
        call(self.connection, "PUT", f"kv/{request['value']}", present=True)

    def read(self, _):
        """A standby node forwards the request to the active node."""
        return [int(key) for key in call(self.connection, "LIST", "kv").get("data", {}).get("keys", [])]

    def step_down(self, _):
        call(self.connection, "PUT", "sys/step-down")


def connect(node, timeout=2):
    return http.client.HTTPConnection(node, 8200, timeout=timeout)


def unseal(connection):
    if call(connection, "GET", "sys/seal-status")["sealed"]:
        call(connection, "PUT", "sys/unseal", key=json.loads(CREDENTIALS.read_text())["keys"][0])


def call(connection, method, path, **body):
    headers = {"X-Vault-Token": json.loads(CREDENTIALS.read_text())["root_token"]} if CREDENTIALS.exists() else {}
    connection.request(method, f"/v1/{path}", json.dumps(body).encode() if body else None, headers)
    response = connection.getresponse()
    text = response.read()
    result = json.loads(text) if text.startswith(b"{") else {}
    if response.status >= 300 and (method, response.status, result) != ("LIST", 404, {"errors": []}):  # An empty list is a 404.
        raise Error(response.status, text)
    return result


protocol.serve(Client(), transient=(OSError, http.client.HTTPException, Error))
