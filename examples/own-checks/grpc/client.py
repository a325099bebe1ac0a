"""`place` places an order and logs its acknowledgement. `verify` fails if the service lacks a logged order."""

import json
import sys
import uuid
from pathlib import Path

import grpc

LOG = Path("/tmp/acknowledged")


def call(method: str, request: dict[str, str]) -> bytes:
    with grpc.insecure_channel("orders:50051") as channel:
        stub: grpc.UnaryUnaryMultiCallable[bytes, bytes] = channel.unary_unary(f"/shop.Orders/{method}")
        return stub(json.dumps(request).encode(), timeout=15, wait_for_ready=True)


def place() -> None:
    order = str(uuid.uuid4())
    call("Place", {"id": order})
    with LOG.open("a") as log:
        print(order, file=log)


def verify() -> None:
    acknowledged = set(LOG.read_text().split())
    if lost := acknowledged - set(json.loads(call("List", {}))["ids"]):
        sys.exit(f"{len(lost)} of {len(acknowledged)} acknowledged orders are lost")


LOG.touch()
{"place": place, "verify": verify}[sys.argv[1]]()
