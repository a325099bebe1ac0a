import latticedb
from protocol import WORKAROUNDS, Store, serve


class Client(Store):
    def open(self, _):
        self.db = latticedb.Database("/data/db", create=True)
        self.db.open()

    def create(self):
        self.db.create_node_property_index("Row", "id")
        if WORKAROUNDS:
            self.reopen(None)

    def put(self, rows):
        with self.db.write() as txn:
            for key, text in rows.items():
                if nodes := txn.find_nodes_by_label_property("Row", "id", key):
                    txn.set_property(nodes[0], "text", text)
                else:
                    txn.create_node(labels=["Row"], properties={"id": key, "text": text})
            txn.commit()

    def scan(self):
        with self.db.read() as txn:
            return [(txn.get_property(node, "id"), txn.get_property(node, "text")) for node in txn.get_nodes_by_label("Row")]


serve(Client())
