import protocol
from pysyncobj import SyncObj
from pysyncobj.batteries import ReplLockManager

LEASE_S = 4  # As in server.py.


class Client(protocol.Client):
    """A non-voting node. It exits after an error, so a delayed request cannot affect a later hold with the same owner."""

    def open(self, request):
        self.locks = ReplLockManager(autoUnlockTime=LEASE_S)
        self.raft = SyncObj(None, [f"{node}:4321" for node in request["nodes"]], consumers=[self.locks])

    def acquire(self, request):
        if not self.locks.tryAcquire(request["key"], sync=True, timeout=2):
            raise protocol.Rejected
        return LEASE_S

    renew = acquire

    def release(self, request):
        self.locks.release(request["key"], sync=True, timeout=2)


protocol.serve(Client())
