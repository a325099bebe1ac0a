import numpy
import pynumstore
from protocol import Store, serve


class Client(Store):
    """Stores the rows as `key=text;` in one array of bytes."""

    def open(self, _):
        self.db = pynumstore.open("/data/db")

    def create(self):
        self.db.get_or_create("rows", dtype="u8")

    def put(self, rows):
        with self.db.begin_txn() as txn:
            array = txn["rows"]
            for key, text in rows.items():
                data = b";" + array[0:].tobytes()
                if (start := data.find(b";%d=" % key)) >= 0:
                    del array[start : data.index(b";", start + 1)]
                array.append(numpy.frombuffer(f"{key}={text};".encode(), numpy.uint8))

    def scan(self):
        return [row.partition("=")[::2] for row in self.db["rows"][0:].tobytes().decode("latin-1").split(";") if row]


serve(Client())
