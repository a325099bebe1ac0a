"""Requests ten operations. Each must take effect at most once, and once if it was confirmed."""

import json
import time
from urllib.request import urlopen

OPERATIONS = "charge reserve ship invoice notify credit refund cancel restock archive".split()


def read_ledger():
    while True:
        try:
            return json.load(urlopen("http://shop:8000/", timeout=60))
        except OSError:
            time.sleep(0.5)


def is_confirmed(operation):
    try:
        urlopen(f"http://shop:8000/{operation}", b"", timeout=60).close()
        return True
    except OSError:
        return False


read_ledger()
confirmed = [operation for operation in OPERATIONS if is_confirmed(operation)]
ledger = read_ledger()
assert len(set(ledger)) == len(ledger), "an operation was duplicated"
assert set(confirmed) <= set(ledger), "an operation was lost"
