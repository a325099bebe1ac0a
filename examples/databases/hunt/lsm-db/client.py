import lsm
from protocol import WORKAROUNDS, Store, serve


class Client(Store):
    def open(self, _):
        self.db = lsm.LSM("/data/db", write_safety=lsm.SAFETY_FULL, autoflush=32, autocheckpoint=64, block_size=64)

    def put(self, rows):
        with self.db.transaction():
            for key, text in rows.items():
                self.db[str(key)] = text

    def scan(self):
        return [(key, value.decode("latin-1")) for key, value in self.db]

    def flush(self, _):
        if not WORKAROUNDS:
            self.db.flush()

    def merge(self, _):
        self.db.work(4 if WORKAROUNDS else 1, 128)


serve(Client())
