import contextlib
import random

import greenstalk
from protocol import WORKAROUNDS, Queue, Rejected, serve

# greenstalk asserts that a body ends with CRLF, so a corrupt job could not be deleted. See BUG-2.md.
parse_chunk = greenstalk._parse_chunk
greenstalk._parse_chunk = lambda data, size: parse_chunk(data[:-2] + b"\r\n", size)


class Client(Queue):
    def open(self, request):
        self.queue = greenstalk.Client((request["node"], 11300), encoding="latin-1")

    def put(self, text):
        # Jobs with a low priority remain in the queue, and are migrated when the binlog is compacted.
        self.queue.put(text, priority=random.randrange(10), ttr=1)

    def take(self, timeout_s=0):
        try:
            job = self.queue.reserve(timeout_s)
        except greenstalk.TimedOutError:
            return None
        # The job has been delivered even if it is not deleted: the scenario allows duplicates.
        with contextlib.suppress(OSError, greenstalk.NotFoundError):
            self.queue.delete(job)
        if WORKAROUNDS and job.body.endswith("\0"):
            return self.take(timeout_s)
        return job.body

    def dequeue(self, request):
        try:
            return super().dequeue(request)
        except OSError:
            raise Rejected  # A reservation does not remove the job. The next enqueue or drain fails, which reopens the connection.

    def drain(self, _):
        # The timeout exceeds the time to run, after which a job of an earlier connection is released.
        return [self.decode(text) for text in iter(lambda: self.take(timeout_s=2), None)]


serve(Client(), transient=OSError)
