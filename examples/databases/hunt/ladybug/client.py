import ladybug
from protocol import Store, serve


class Client(Store):
    def open(self, _):
        sizes = {"buffer_pool_size": 2**27, "max_db_size": 2**30, "checkpoint_threshold": 2**17}
        # By default, a torn record at the end of the log is an error.
        self.db = ladybug.Database("/data/db", max_num_threads=1, throw_on_wal_replay_failure=False, **sizes)
        self.connection = ladybug.Connection(self.db)

    def create(self):
        self.connection.execute("CREATE NODE TABLE IF NOT EXISTS Item(id INT64 PRIMARY KEY, body STRING)")

    def put(self, rows):
        self.connection.execute("BEGIN TRANSACTION")
        for key, text in rows.items():
            self.connection.execute("MERGE (item:Item {id: $id}) SET item.body = $body", {"id": key, "body": text})
        self.connection.execute("COMMIT")

    def scan(self):
        return self.connection.execute("MATCH (item:Item) RETURN item.id, item.body").get_all()

    def checkpoint(self, _):
        self.connection.execute("CHECKPOINT")

    def reopen(self, request):
        self.connection.close()
        super().reopen(request)


serve(Client())
