"""The client side of Squall's protocol for generated workloads, and the operations that the clients have in common."""

import hashlib
import json
import os
import random
import sys

# What a corrupt payload decodes to. It is an unexpected element of a set or a queue, and changes the total of a bank.
CORRUPT = -1_000_000

# Whether the clients avoid the bugs that the BUG.md files describe, which would mask other bugs.
WORKAROUNDS = os.environ.get("WORKAROUNDS") != "off"


def serve(client, transient=()):
    """Calls the method that each request names. A `transient` exception is reported as `info`, and others end the process."""
    for line in sys.stdin:
        request = json.loads(line)
        try:
            response = {"type": "ok", "value": getattr(client, request["f"])(request)}
        except Rejected:
            response = {"type": "fail"}
        except transient as error:
            response = {"type": "info", "error": repr(error)}
        print(json.dumps(response), flush=True)


class Rejected(Exception):
    """The operation did not take effect."""


class Client:
    padding_max_bytes = 8192

    def setup(self, _):
        pass

    def encode(self, number):
        """Returns the number with padding, whose length and contents depend on it. Short lengths are the most frequent."""
        digest = hashlib.shake_128(b"%d" % number)
        length = int((digest.digest(1)[0] / 255) ** 2 * self.padding_max_bytes)
        return f"{number}:{digest.hexdigest(length // 2)}"

    def decode(self, text):
        try:
            number = int(text.partition(":")[0])
        except (AttributeError, ValueError):
            return CORRUPT
        return number if text == self.encode(number) else CORRUPT


class Store(Client):
    """The `set` and `bank` generators on a map from integers to strings.

    A subclass provides `put(rows)`, which durably inserts or replaces the rows of a dictionary, and `scan()`, which yields
    all pairs. `bank` needs an atomic `put`, and a single client.
    """

    def create(self):
        """Creates the schema."""

    def setup(self, request):
        self.create()
        if balances := request.get("value"):
            self.put({int(account): self.encode(balance) for account, balance in balances.items()})

    def add(self, request):
        self.put({request["value"]: self.encode(request["value"])})

    def transfer(self, request):
        source, target, amount = (request["value"][field] for field in ("from", "to", "amount"))
        rows = {int(key): text for key, text in self.scan()}
        for account, change in (source, -amount), (target, amount):
            rows[account] = self.encode(self.decode(rows[account]) + change)
        self.put({account: rows[account] for account in (source, target)})

    def read(self, _):
        return [self.decode(text) for _, text in self.scan()]

    def rewrite(self, _):
        """Replaces some rows with their current values, which leaves space for the store to reclaim."""
        if rows := list(self.scan()):
            self.put({int(key): text for key, text in random.choices(rows, k=8)})

    def reopen(self, request):
        self.db.close()
        self.open(request)


class Queue(Client):
    """The `queue` generator. A subclass provides `put(text)`, and `take()`, which removes an item or returns None."""

    def enqueue(self, request):
        self.put(self.encode(request["value"]))

    def dequeue(self, _):
        text = self.take()
        return None if text is None else self.decode(text)

    def drain(self, _):
        return [self.decode(text) for text in iter(self.take, None)]
