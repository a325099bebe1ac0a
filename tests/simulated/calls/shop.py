"""POST /OPERATION records an operation, with retries. GET / lists the recorded operations."""

import json
import sys
import time
import uuid
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import Request, urlopen

# The injected bug: each attempt of this operation has a new key.
NOT_IDEMPOTENT = "refund"


def over_http(operation, key):
    request = Request(f"http://payments:8000/{operation}", b"" if operation else None, {"Idempotency-Key": key})
    with urlopen(request, timeout=1) as response:
        return response.read()


def over_postgres(operation, key):
    import psycopg2

    with closing(psycopg2.connect("host=db user=postgres")) as db, db, db.cursor() as cursor:
        if operation:
            cursor.execute("INSERT INTO ledger VALUES (%s, %s) ON CONFLICT DO NOTHING", [key, operation])
            return b""
        cursor.execute("CREATE TABLE IF NOT EXISTS ledger (key text PRIMARY KEY, operation text)")
        cursor.execute("SELECT operation FROM ledger")
        return json.dumps([row[0] for row in cursor]).encode()


class Shop(BaseHTTPRequestHandler):
    def do_POST(self):
        operation, key = self.path[1:], str(uuid.uuid4())
        while True:
            try:
                body = globals()[sys.argv[1]](operation, str(uuid.uuid4()) if operation == NOT_IDEMPOTENT else key)
                break
            except Exception as error:
                print(f"retrying {operation}: {error}", flush=True)
                time.sleep(0.5)
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST


ThreadingHTTPServer(("", 8000), Shop).serve_forever()
