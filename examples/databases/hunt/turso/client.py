import random

import turso
from protocol import Store, serve


class Client(Store):
    def open(self, _):
        self.db = turso.connect("/data/db")
        self.db.execute("PRAGMA synchronous = FULL")

    def create(self):
        self.db.execute("CREATE TABLE IF NOT EXISTS items (id INTEGER PRIMARY KEY, body TEXT)")

    def put(self, rows):
        self.db.executemany("INSERT OR REPLACE INTO items VALUES (?, ?)", list(rows.items()))
        self.db.commit()

    def scan(self):
        return self.db.execute("SELECT id, body FROM items").fetchall()

    def checkpoint(self, _):
        self.db.execute(f"PRAGMA wal_checkpoint({random.choice(['PASSIVE', 'RESTART', 'TRUNCATE'])})").fetchall()


serve(Client())
