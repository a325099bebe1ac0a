"""Accounts and transfers in SQLite."""

import json
import sqlite3
import time
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any


def connect() -> sqlite3.Connection:
    db = sqlite3.connect("/data/bank.db", isolation_level=None)
    db.row_factory = sqlite3.Row
    db.execute("PRAGMA synchronous = EXTRA")
    return db


def transfer(db: sqlite3.Connection, source: int, target: int, amount: int) -> None:
    balances = dict(db.execute("SELECT id, balance FROM accounts"))
    time.sleep(0.01)  # checks for fraud
    db.execute("BEGIN")
    for account, change in [(source, -amount), (target, amount)]:
        balance = balances[account] + change
        db.execute("UPDATE accounts SET balance = ? WHERE id = ?", [balance, account])
    db.execute("COMMIT")


def route(db: sqlite3.Connection, method: str, path: list[str], body: Any) -> Any:
    match method, path:
        case "POST", ["accounts"]:
            row = db.execute("INSERT INTO accounts VALUES (NULL, :owner, 100)", body)
            return {"id": row.lastrowid}
        case "POST", ["transfers"]:
            transfer(db, body["from_account"], body["to_account"], body["amount"])
            return {"ok": True}
        case "GET", ["accounts"]:
            return [dict(row) for row in db.execute("SELECT * FROM accounts")]
        case "GET", ["accounts", key]:
            rows = db.execute("SELECT * FROM accounts WHERE id = ?", [key])
            return next(map(dict, rows), None)


class Handler(BaseHTTPRequestHandler):
    def serve(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        body = json.loads(self.rfile.read(length) or "null")
        with closing(connect()) as db:
            result = route(db, self.command, self.path.split("/")[1:], body)
        self.send_response(404 if result is None else 200)
        self.end_headers()
        self.wfile.write(json.dumps(result).encode())

    do_GET = do_POST = serve


with closing(connect()) as first:
    columns = "id INTEGER PRIMARY KEY, owner TEXT, balance INT"
    first.execute(f"CREATE TABLE IF NOT EXISTS accounts ({columns})")
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
