import time

import nobroker
from protocol import Queue, serve

LEASE_S = 1


class Client(Queue):
    def open(self, _):
        self.queue = nobroker.Queue("/data/db", visibility_timeout=LEASE_S, max_attempts=1000, backoff=nobroker.BackoffPolicy(base=0))

    def put(self, text):
        self.queue.enqueue(text)

    def take(self):
        if job := self.queue.lease_one():
            self.queue.ack(job)
            return job.payload

    def drain(self, request):
        time.sleep(LEASE_S)  # A killed client may have left a lease.
        return super().drain(request)

    def compact(self, _):
        self.queue.compact()


serve(Client())
