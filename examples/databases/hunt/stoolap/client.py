from protocol import WORKAROUNDS, Store, serve
from stoolap import Database

CHECKPOINTS = "checkpoint_interval=0&checkpoint_on_close=off" if WORKAROUNDS else "checkpoint_interval=3"


class Client(Store):
    def open(self, _):
        self.db = Database.open(f"file:///data/db?sync_mode=full&{CHECKPOINTS}&compact_threshold=2&wal_max_size=65536")

    def create(self):
        self.db.exec("CREATE TABLE IF NOT EXISTS items (id INTEGER PRIMARY KEY, body TEXT)")

    def put(self, rows):
        with self.db.begin() as txn:
            for key, text in rows.items():
                if not txn.execute("UPDATE items SET body = $1 WHERE id = $2", [text, key]):
                    txn.execute("INSERT INTO items VALUES ($1, $2)", [key, text])

    def scan(self):
        return [(row["id"], row["body"]) for row in self.db.query("SELECT id, body FROM items")]

    def checkpoint(self, request):
        if WORKAROUNDS:
            self.reopen(request)  # Recovery moves the rows from the log to a volume, so the checkpoint cannot lose inserts.
        self.db.exec("PRAGMA checkpoint")


serve(Client())
