import signal
import socket

from pysyncobj import SyncObj, SyncObjConf
from pysyncobj.batteries import ReplLockManager

own = f"{socket.gethostname()}:4321"
config = SyncObjConf(journalFile="/data/journal", fullDumpFile="/data/dump", bindAddress="0.0.0.0:4321", connectionRetryTime=0.5, dnsFailCacheTime=0.5)
locks = ReplLockManager(autoUnlockTime=4)
raft = SyncObj(own, sorted({"node1:4321", "node2:4321", "node3:4321"} - {own}), config, consumers=[locks])
signal.pause()
