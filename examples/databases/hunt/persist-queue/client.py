import persistqueue
from protocol import Queue, serve


class Client(Queue):
    def open(self, _):
        self.queue = persistqueue.Queue("/data/db", chunksize=5, tempdir="/data")

    def put(self, text):
        self.queue.put(text)

    def take(self):
        if not self.queue.empty():
            text = self.queue.get()
            self.queue.task_done()
            return text


serve(Client())
