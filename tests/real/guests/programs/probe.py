"""Runs the program's `probe` function for each request and returns its output: status 200 on success, otherwise 503."""

import http.server
import subprocess
import sys

COMMAND = ["sh", "-c", f". /programs/{sys.argv[1]}.sh; probe"]


class Probe(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        try:
            done = subprocess.run(COMMAND, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=4)
            status, output = 200 if done.returncode == 0 else 503, done.stdout
        except subprocess.TimeoutExpired:
            status, output = 503, b"no answer in time"
        if status != 200:
            print(output.decode(errors="replace").strip()[-200:])
        self.send_response(status)
        self.end_headers()
        self.wfile.write(output)

    def log_message(self, *_):
        pass


http.server.HTTPServer(("", 80), Probe).serve_forever()
