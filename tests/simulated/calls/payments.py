"""POST /OPERATION records an operation, once for each key. GET / lists the operations."""

import json
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

LEDGER = "/var/tmp/ledger"
os.makedirs(LEDGER, exist_ok=True)


class Payments(BaseHTTPRequestHandler):
    def do_POST(self):
        open(f"{LEDGER}/{self.path[1:]}.{self.headers['Idempotency-Key']}", "w").close()
        self.send_response(204)
        self.end_headers()

    def do_GET(self):
        body = json.dumps([name.split(".")[0] for name in os.listdir(LEDGER)]).encode()
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("", 8000), Payments).serve_forever()
