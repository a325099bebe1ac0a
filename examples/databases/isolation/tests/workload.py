"""Runs random list-append transactions on PostgreSQL, and prints them as a Jepsen-style history."""

import itertools
import json
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import psycopg2
from psycopg2.extensions import TransactionRollbackError

PROCESSES = 5
TRANSACTIONS = 60  # per process
KEYS = 4  # in use at a time
APPEND = """insert into lists values (%s, array[%s])
            on conflict (key) do update set elements = lists.elements || excluded.elements"""

elements = itertools.count(1)  # every append needs a new element
output = threading.Lock()


def report(process, kind, value, **extra):
    line = json.dumps({"process": process, "type": kind, "f": "txn", "value": value, **extra})
    with output:
        print(line, flush=True)


def generate():
    """Yields random transactions. The keys change over time, so that the lists stay short."""
    for index in range(TRANSACTIONS):
        keys = [index // 10 + random.randrange(KEYS) for _ in range(random.randint(1, 4))]
        yield [["append", key, next(elements)] if random.random() < 0.5 else ["r", key, None] for key in keys]


def execute(cursor, function, key, element):
    time.sleep(random.uniform(0, 0.005))  # lets transactions overlap
    if function == "append":
        cursor.execute(APPEND, (key, element))
        return [function, key, element]
    cursor.execute("select elements from lists where key = %s", (key,))
    row = cursor.fetchone()
    return [function, key, row[0] if row else []]


def connect():
    connection = psycopg2.connect(os.environ["DATABASE"], connect_timeout=5, options="-c deadlock_timeout=20ms")
    connection.set_session(isolation_level=os.environ["ISOLATION"])
    return connection


def run(process, transactions):
    connection = None
    for transaction in transactions:
        report(process, "invoke", transaction)
        try:
            if connection is None or connection.closed:
                connection = connect()
            with connection, connection.cursor() as cursor:
                results = [execute(cursor, *micro_op) for micro_op in transaction]
            report(process, "ok", results)
        except TransactionRollbackError as error:  # a serialization failure or a deadlock
            report(process, "fail", transaction, error=type(error).__name__)
        except psycopg2.Error as error:  # the transaction may have committed
            report(process, "info", transaction, error=type(error).__name__)
            time.sleep(0.5)


with closing(connect()) as setup, setup, setup.cursor() as cursor:
    cursor.execute("drop table if exists lists; create table lists (key int primary key, elements int[])")
with ThreadPoolExecutor(PROCESSES) as pool:
    list(pool.map(lambda process: run(process, generate()), range(PROCESSES)))
# A final read gives the order of the last appends.
run(PROCESSES, [[["r", key, None] for key in range(TRANSACTIONS // 10 + KEYS)]])
