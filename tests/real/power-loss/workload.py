"""Adds numbers to PostgreSQL and to etcd, reads them back, and prints the history for the `set` checker."""

import base64
import contextlib
import itertools
import json
import time
import urllib.request

import psycopg2

WRITE_SECONDS = 14


def sql(statement):
    with contextlib.closing(psycopg2.connect("postgres://postgres:secret@db", connect_timeout=2, tcp_user_timeout=1000)) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute(statement)
        return cursor.description and [row[0] for row in cursor]


def etcd(method, **fields):
    body = json.dumps({name: base64.b64encode(text.encode()).decode() for name, text in fields.items()})
    with urllib.request.urlopen(f"http://etcd:2379/v3/kv/{method}", body.encode(), timeout=1) as response:
        return [int(base64.b64decode(pair["key"])) for pair in json.load(response).get("kvs", [])]


def operation(key, function, value, request):
    def report(kind, value):
        print(json.dumps({"process": 0, "type": kind, "f": function, "key": key, "value": value}), flush=True)

    report("invoke", value)
    try:
        result = request()
        report("ok", result if function == "read" else value)
    except (OSError, psycopg2.Error):
        report("info", value)


sql("create table numbers (number int primary key)")
sql("checkpoint")
time.sleep(35)  # until writeback has made the table durable, even with fsync=off
end = time.monotonic() + WRITE_SECONDS
for number in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()):
    operation("postgres", "add", number, lambda: sql(f"insert into numbers values ({number})"))
    operation("etcd", "add", number, lambda: etcd("put", key=str(number)))
    time.sleep(0.4)
operation("postgres", "read", None, lambda: sql("select number from numbers"))
operation("etcd", "read", None, lambda: etcd("range", key="0", range_end="a"))
