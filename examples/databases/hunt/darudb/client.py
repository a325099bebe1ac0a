import darudb
from protocol import Store, serve


@darudb.collection("rows")
class Row:
    key: int = darudb.field(primary_key=True)
    text: str


class Client(Store):
    def open(self, _):
        self.db = darudb.Database.open("/data/db", schema=darudb.Schema(1, [Row]))

    def put(self, rows):
        with self.db.write() as txn:
            txn.collection(Row).put_many(Row(key=key, text=text) for key, text in rows.items())

    def scan(self):
        with self.db.read() as txn:
            return [(row.key, row.text) for row in txn.collection(Row).find()]

    def compact(self, _):
        self.db.compact()


serve(Client())
