"""Counts visits in whichever of the two servers takes writes."""

import json
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg2


def ask(query):
    # The replica comes first: if it takes writes, it has been promoted, and the old primary must not be asked.
    database = psycopg2.connect(
        host="db2,db1", user="postgres", target_session_attrs="read-write", connect_timeout=2
    )
    try:
        with database, database.cursor() as cursor:
            cursor.execute(query)
            return cursor.fetchone()[0]
    finally:
        database.close()


class Visits(BaseHTTPRequestHandler):
    def do_GET(self):
        self.serve("SELECT count FROM visits FOR UPDATE")

    def do_POST(self):
        self.serve("UPDATE visits SET count = count + 1 RETURNING count")

    def serve(self, query):
        try:
            status, body = 200, {"visits": ask(query)}
        except psycopg2.Error as error:
            status, body = 503, {"error": str(error)}
        body = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("", 8080), Visits).serve_forever()
