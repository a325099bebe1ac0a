import os

from protocol import WORKAROUNDS, Store, serve
from sophy import Schema, Sophia, StringIndex, U64Index


class Client(Store):
    def open(self, _):
        self.db = Sophia("/data/db")
        self.db.log_sync, self.db.log_rotate_wm, self.db.scheduler_threads = 1, 30, 1
        self.rows = self.db.add_database("rows", Schema([U64Index("key")], [StringIndex("text")]))
        self.rows.compaction_node_size, self.rows.compaction_page_size = 65536, 16384
        assert self.db.open()

    def create(self):
        if WORKAROUNDS:
            os.sync()

    def put(self, rows):
        with self.db.transaction() as txn:
            for key, text in rows.items():
                txn[self.rows][key] = text

    def scan(self):
        return list(self.rows.items())

    def compact(self, _):
        self.rows.compaction_checkpoint = 0  # Writing any value requests a checkpoint.


serve(Client())
