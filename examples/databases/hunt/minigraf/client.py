import json

from minigraf import MiniGrafDb
from protocol import WORKAROUNDS, Store, serve


class Client(Store):
    padding_max_bytes = 3800  # A fact is limited to 4,080 bytes.

    def open(self, _):
        self.db = MiniGrafDb.open("/data/db.graph")

    def create(self):
        if WORKAROUNDS:
            self.db.execute("(transact [[:database :created true]])")
            self.db.checkpoint()

    def put(self, rows):
        facts = " ".join(f'[:row{key} :id {key}] [:row{key} :text "{text}"]' for key, text in rows.items())
        self.db.execute(f"(transact [{facts}])")

    def scan(self):
        return json.loads(self.db.execute("(query [:find ?id ?text :where [?row :id ?id] [?row :text ?text]])"))["results"]

    def checkpoint(self, _):
        self.db.checkpoint()


serve(Client())
