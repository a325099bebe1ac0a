import asyncio

from protocol import Store, serve
from slatedb.uniffi import DbBuilder, KeyRange, ObjectStore, Settings, WriteBatch

run = asyncio.new_event_loop().run_until_complete


class Client(Store):
    def open(self, _):
        settings = Settings.default()
        settings.set("l0_sst_size_bytes", "65536")
        settings.set("compactor_options.poll_interval", '"1s"')
        settings.set("compactor_options.worker.compactions_poll_interval", '"1s"')
        builder = DbBuilder("data/db", ObjectStore.resolve("file:///"))
        builder.with_settings(settings)
        self.db = run(builder.build())

    def put(self, rows):
        batch = WriteBatch()
        for key, text in rows.items():
            batch.put(b"%d" % key, text.encode())
        write = run(self.db.write(batch))
        run(self.db.flush())
        run(write.await_durable())

    def scan(self):
        rows = run(self.db.scan(KeyRange(start=None, start_inclusive=False, end=None, end_inclusive=False)))
        while row := run(rows.next()):
            yield row.key, row.value.decode("latin-1")

    def reopen(self, request):
        run(self.db.shutdown())
        self.open(request)


serve(Client())
