import os

import zvec
from protocol import WORKAROUNDS, Store, serve

SCHEMA = zvec.CollectionSchema(
    name="rows",
    fields=zvec.FieldSchema("text", zvec.DataType.STRING),
    vectors=zvec.VectorSchema("vector", zvec.DataType.VECTOR_FP32, 2),
)


class Client(Store):
    def open(self, _):
        self.db = zvec.open("/data/db") if os.path.exists("/data/db") else zvec.create_and_open("/data/db", SCHEMA)

    def put(self, rows):
        documents = [zvec.Doc(id=str(key), fields={"text": text}, vectors={"vector": [key, 1.0]}) for key, text in rows.items()]
        if WORKAROUNDS:  # Avoids upsert. See BUG-2.md.
            statuses = [(self.db.update if self.db.fetch(document.id) else self.db.insert)(document) for document in documents]
        else:
            statuses = self.db.upsert(documents)
        assert all(status.ok() for status in statuses)

    def scan(self):
        # Unlike iter_docs, a query does not seal the segment that is being written.
        return [(document.id, document.field("text")) for document in self.db.query(filter="text != ''", topk=10000)]

    def flush(self, _):
        self.db.flush()

    def optimize(self, _):
        self.db.optimize()


zvec.init(query_threads=1, optimize_threads=1)
serve(Client())
