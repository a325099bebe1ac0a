import http.client
import json
import random
import time

import protocol


class Conflict(OSError):
    """The write is indeterminate, because a server may have retried a forwarded request."""


class Client(protocol.Client):
    padding_max_bytes = 64

    def open(self, request):
        self.connection = http.client.HTTPConnection(request["node"], 4646, timeout=4)

    def setup(self, _):
        self.put("setup", "0")

    def write(self, request):
        self.put(request["key"], self.encode(request["value"]))

    def cas(self, request):
        old, new = request["value"]
        index, text = self.get(request["key"])
        if text != self.encode(old):
            raise protocol.Rejected
        self.put(request["key"], self.encode(new), f"?cas={index}")

    def read(self, request):
        for _ in range(10):
            index, text = self.get(request["key"])
            try:
                self.put(request["key"], text, f"?cas={index}")  # A former leader can serve a stale read.
                return None if text == "none" else self.decode(text)
            except Conflict:
                time.sleep(random.uniform(0, 0.1))
        raise protocol.Rejected

    def transfer_leadership(self, _):
        server = random.choice(self.call("GET", "operator/raft/configuration")["Servers"])
        self.call("PUT", f"operator/raft/transfer-leadership?id={server['ID']}")

    def remove_peer(self, _):
        """Removes a follower from the Raft configuration. The leader adds it again within a minute."""
        servers = self.call("GET", "operator/raft/configuration")["Servers"]
        if len(servers) < 3:
            raise protocol.Rejected
        self.call("DELETE", f"operator/raft/peer?id={random.choice([it for it in servers if not it['Leader']])['ID']}")

    def rotate_key(self, _):
        """Encrypts all variables with a new key."""
        self.call("PUT", "operator/keyring/rotate?full=true")

    def collect_garbage(self, _):
        self.call("PUT", "system/gc")

    def get(self, key):
        variable = self.call("GET", f"var/{key}")
        return (variable["ModifyIndex"], variable["Items"]["value"]) if variable else (0, "none")

    def put(self, key, text, query=""):
        if not self.call("PUT", f"var/{key}{query}", {"Items": {"value": text}}):
            raise OSError("empty response")

    def call(self, method, path, body=None):
        self.connection.request(method, f"/v1/{path}", body and json.dumps(body))
        response = self.connection.getresponse()
        body = response.read()
        if response.status == 404:
            return None
        if response.status == 409:
            raise Conflict
        if response.status != 200:
            raise OSError(response.status, body[:200])
        return json.loads(body or "null")


protocol.serve(Client(), transient=(OSError, http.client.HTTPException))
