"""A server that counts requests without a lock."""

import json
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
count = 0
class Count(BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    def do_POST(self):
        global count
        seen = count
        for _ in range(200): pass
        count = seen + 1
        self.do_GET()
    def do_GET(self):
        body = json.dumps({'count': count}).encode()
        self.send_response(200)
        self.send_header('Content-Length', str(len(body)))
        self.end_headers()
        self.wfile.write(body)
    def log_message(self, *_): pass
ThreadingHTTPServer(('', 8000), Count).serve_forever()
