import json
import socket

import protocol


class Client(protocol.Client):
    padding_max_bytes = 1024  # Every snapshot compresses the whole list.

    def open(self, request):
        self.server = socket.create_connection((request["node"], 8000), timeout=2).makefile("rw")

    def add(self, request):
        self.call(self.encode(request["value"]))

    def read(self, _):
        return [self.decode(text) for text in self.call("")]

    def call(self, line):
        print(line, file=self.server, flush=True)
        return json.loads(self.server.readline())


protocol.serve(Client(), transient=(OSError, json.JSONDecodeError))
