from protocol import Store, serve
from unqlite import UnQLite


class Client(Store):
    def open(self, _):
        self.db = UnQLite("/data/db")

    def put(self, rows):
        with self.db.transaction():
            for key, text in rows.items():
                self.db[str(key)] = text

    def scan(self):
        return [(key, value.decode("latin-1")) for key, value in self.db.items()]


serve(Client())
