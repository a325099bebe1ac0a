import http.client

import protocol


class Client(protocol.Client):
    def open(self, request):
        self.server = http.client.HTTPConnection(request["node"], 4437, timeout=2)

    def setup(self, _):
        self.call("PUT", "/items")

    def add(self, request):
        self.call("POST", "/items", self.encode(request["value"]) + "\n")

    def read(self, _):
        return [self.decode(text) for text in self.call("GET", "/items?offset=-1").split("\n") if text]

    def call(self, method, path, body=None):
        self.server.request(method, path, body, {"Content-Type": "text/plain"})
        response = self.server.getresponse()
        if response.status >= 300:
            raise OSError(response.status, response.read())
        return response.read().decode("latin-1")


protocol.serve(Client(), transient=(OSError, http.client.HTTPException))
