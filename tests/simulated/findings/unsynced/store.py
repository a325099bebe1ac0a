"""A counter that appends one byte to a file for each increment, without syncing it."""

import json
import os
from http.server import BaseHTTPRequestHandler, HTTPServer

SYNC = 0
log = os.open("/data/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND | SYNC)
os.fsync(os.open("/data", os.O_RDONLY))


class Store(BaseHTTPRequestHandler):
    timeout = 1

    def do_POST(self):
        os.write(log, b"1")
        self.do_GET()

    def do_GET(self):
        body = json.dumps({"count": os.fstat(log).st_size}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("", 8000), Store).serve_forever()
