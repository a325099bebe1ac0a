from overgraph import OverGraph
from protocol import Store, serve


class Client(Store):
    def open(self, _):
        self.db = OverGraph.open("/data/db", wal_sync_mode="immediate", memtable_flush_threshold=65536, compact_after_n_flushes=3)

    def put(self, rows):
        txn = self.db.begin_write_txn()
        for key, text in rows.items():
            txn.upsert_node("Row", str(key), props={"text": text})
        txn.commit()

    def scan(self):
        return [(node.key, node.props["text"]) for node in self.db.get_nodes_by_labels("Row")]

    def flush(self, _):
        self.db.flush()

    def compact(self, _):
        self.db.compact()


serve(Client())
