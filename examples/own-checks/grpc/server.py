"""A gRPC service that stores orders in SQLite. Its messages are JSON, so it needs no generated code."""

import json
import os
import signal
import sqlite3
from concurrent.futures import ThreadPoolExecutor

import grpc

BATCH_SIZE = int(os.environ["BATCH_SIZE"])

db = sqlite3.connect("/data/orders.db", check_same_thread=False)
db.execute("PRAGMA journal_mode = WAL")
db.execute("PRAGMA synchronous = FULL")
db.execute("CREATE TABLE IF NOT EXISTS orders (id TEXT PRIMARY KEY)")


def place(request: bytes, _context: grpc.ServicerContext) -> bytes:
    db.execute("INSERT OR IGNORE INTO orders VALUES (?)", [json.loads(request)["id"]])
    # The bug: with a batch size above 1, an order is acknowledged before its commit.
    if db.total_changes % BATCH_SIZE == 0:
        db.commit()
    return b"{}"


def list_orders(_request: bytes, _context: grpc.ServicerContext) -> bytes:
    ids = [row[0] for row in db.execute("SELECT id FROM orders")]
    return json.dumps({"ids": ids}).encode()


methods: dict[str, "grpc.RpcMethodHandler[bytes, bytes]"] = {
    "Place": grpc.unary_unary_rpc_method_handler(place),
    "List": grpc.unary_unary_rpc_method_handler(list_orders),
}
# One worker, because the handlers share a database connection.
server = grpc.server(ThreadPoolExecutor(max_workers=1))
server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("shop.Orders", methods)])
server.add_insecure_port("0.0.0.0:50051")
server.start()
signal.signal(signal.SIGTERM, lambda *_: server.stop(grace=5))
server.wait_for_termination()
db.commit()
