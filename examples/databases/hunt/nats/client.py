import asyncio

import nats
from protocol import Store, serve

run = asyncio.new_event_loop().run_until_complete


class Client(Store):
    connection = None

    def open(self, request):
        if self.connection:
            run(self.connection.close())
        self.connection = run(nats.connect(request["node"], allow_reconnect=False, max_reconnect_attempts=1, reconnect_time_wait=0.2))
        self.jetstream = self.connection.jetstream(timeout=1)

    def create(self):
        run(self.jetstream.create_key_value(bucket="rows", replicas=3, max_bytes=2**24))

    def put(self, rows):
        for key, text in rows.items():
            run(self.jetstream.publish(f"$KV.rows.{key}", text.encode()))

    def scan(self):
        watcher = run(run(self.jetstream.key_value("rows")).watchall())
        rows = {entry.key: entry.value.decode("latin-1") for entry in iter(lambda: run(watcher.updates(timeout=1)), None)}
        run(watcher.stop())
        return rows.items()

    def step_down(self, _):
        run(self.connection.request("$JS.API.STREAM.LEADER.STEPDOWN.KV_rows", timeout=1))


serve(Client(), transient=(OSError, nats.errors.Error))
