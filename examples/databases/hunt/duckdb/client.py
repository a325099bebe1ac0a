import duckdb
from protocol import Store, serve


class Client(Store):
    def open(self, _):
        self.db = duckdb.connect("/data/db", config={"threads": 1, "checkpoint_threshold": "128KB"})

    def create(self):
        self.db.execute("CREATE TABLE IF NOT EXISTS items (id BIGINT PRIMARY KEY, body TEXT)")

    def put(self, rows):
        self.db.execute("INSERT OR REPLACE INTO items VALUES " + ", ".join(map(repr, rows.items())))

    def scan(self):
        return self.db.execute("SELECT id, body FROM items").fetchall()

    def checkpoint(self, _):
        self.db.execute("CHECKPOINT")


serve(Client())
