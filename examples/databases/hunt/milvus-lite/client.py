from milvus_lite import CollectionSchema, DataType, FieldSchema, MilvusLite
from protocol import WORKAROUNDS, Store, serve

FIELDS = [
    FieldSchema(name="id", dtype=DataType.INT64, is_primary=True),
    FieldSchema(name="text", dtype=DataType.VARCHAR, max_length=16384),
    FieldSchema(name="vector", dtype=DataType.FLOAT_VECTOR, dim=2),
]


class Client(Store):
    def open(self, _):
        self.db = MilvusLite("/data/db")

    def create(self):
        self.db.create_collection("rows", CollectionSchema(fields=FIELDS))

    def put(self, rows):
        self.db.get_collection("rows").upsert([{"id": key, "text": text, "vector": [1.0, 1.0]} for key, text in rows.items()])

    def scan(self):
        collection = self.db.get_collection("rows")
        collection.load()
        rows = [(row["id"], row["text"]) for row in collection.query(output_fields=["id", "text"])]
        return sorted(set(rows)) if WORKAROUNDS else rows

    def flush(self, _):
        self.db.get_collection("rows").flush()


serve(Client())
