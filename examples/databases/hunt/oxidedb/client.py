import json

import protocol
from oxidedb.cli import ClusterStore


class Client(protocol.Client):
    store = None

    def open(self, request):
        if self.store:
            self.store.close()
        self.store = ClusterStore([f"{node}:8001" for node in request["nodes"]])
        self.db = self.store._client
        if protocol.WORKAROUNDS:
            self.db._tso_client._batch_size = 1

    def txn(self, request):
        txn, lists, results = self.db.begin(), {}, []
        for function, key, element in request["value"]:
            if key not in lists:
                lists[key] = json.loads(self.db.read(txn, b"%d" % key) or "[]")
            if function == "append":
                lists[key] = [*lists[key], element]
            results.append([function, key, element if function == "append" else lists[key]])
        for key in {key for function, key, _ in request["value"] if function == "append"}:
            self.db.add_write(txn, b"%d" % key, json.dumps(lists[key]).encode())
        self.db.commit(txn)
        return results


protocol.serve(Client(), transient=RuntimeError)
