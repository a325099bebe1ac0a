import asyncio
import random
import time

import nats
from protocol import WORKAROUNDS, Rejected, Store, serve

run = asyncio.new_event_loop().run_until_complete
WRONG_LAST_SEQUENCE = 10071, 10164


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

    def write(self, request):
        self.put({request["key"]: self.encode(request["value"])})

    def cas(self, request):
        old, new = request["value"]
        revision, text = self.get(request["key"])
        if text != self.encode(old):
            raise Rejected
        if not self.update(request["key"], revision, self.encode(new)):
            raise OSError("wrong last sequence") if WORKAROUNDS else Rejected  # See BUG.md.

    def read(self, request):
        if request["key"] is None:
            return super().read(request)
        for _ in range(10):
            revision, text = self.get(request["key"])
            if self.update(request["key"], revision, text):  # Only writes are linearizable.
                return self.decode(text) if text else None
            time.sleep(random.uniform(0, 0.1))
        raise Rejected

    def get(self, key):
        try:
            message = run(self.jetstream.get_last_msg("KV_rows", f"$KV.rows.{key}"))
        except nats.js.errors.NotFoundError:
            return 0, ""
        return message.seq, (message.data or b"").decode("latin-1")

    def update(self, key, revision, text):
        try:
            run(self.jetstream.publish(f"$KV.rows.{key}", text.encode(), headers={"Nats-Expected-Last-Subject-Sequence": str(revision)}))
        except nats.js.errors.APIError as error:
            if error.err_code in WRONG_LAST_SEQUENCE:
                return False
            raise
        return True

    def step_down(self, _):
        run(self.connection.request("$JS.API.STREAM.LEADER.STEPDOWN.KV_rows", timeout=1))

    def scale(self, _):
        """Changes the number of replicas."""
        config = run(self.jetstream.stream_info("KV_rows")).config
        config.num_replicas = random.choice([count for count in (1, 2, 3) if count != config.num_replicas])
        run(self.jetstream.update_stream(config))


serve(Client(), transient=(OSError, nats.errors.Error))
