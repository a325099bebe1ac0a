import io
import random

import minio
import protocol
import urllib3

KEY, SECRET = "GK" + "0" * 24, "0" * 64
HTTP = urllib3.PoolManager(timeout=2, retries=False)


class Client(protocol.Store):
    def open(self, request):
        self.node, self.nodes = request["node"], request["nodes"]
        self.s3 = minio.Minio(f"{self.node}:3900", access_key=KEY, secret_key=SECRET, secure=False, region="garage", http_client=HTTP)

    def create(self):
        roles = [{"id": node["id"], "zone": node["id"], "capacity": 10**9, "tags": []} for node in self.admin("GetClusterStatus")["nodes"]]
        if len(roles) < len(self.nodes):
            raise protocol.Rejected
        self.admin("UpdateClusterLayout", {"roles": roles})
        self.admin("ApplyClusterLayout", {"version": 1})
        self.admin("ImportKey", {"accessKeyId": KEY, "secretAccessKey": SECRET})
        self.admin(f"UpdateKey?id={KEY}", {"allow": {"createBucket": True}})
        if not self.s3.bucket_exists("items"):
            self.s3.make_bucket("items")

    def put(self, rows):
        for key, text in rows.items():
            self.s3.put_object("items", str(key), io.BytesIO(text.encode()), len(text))

    def scan(self):
        for item in self.s3.list_objects("items"):
            yield item.object_name, self.s3.get_object("items", item.object_name).read().decode("latin-1")

    def repair(self, _):
        kind = random.choice(["tables", "blocks", "versions", "blockRefs", "blockRc"])
        if not self.admin("LaunchRepairOperation?node=self", {"repairType": kind}).get("success"):
            raise protocol.Rejected

    def change_layout(self, _):
        """Moves the data off one node. Different layouts must not have the same version, so node1 creates all of them."""
        layout = self.admin("GetClusterLayout", node="node1")
        gateway = random.choice(layout["roles"])["id"]
        roles = [{**role, "capacity": None if role["id"] == gateway else 10**9} for role in layout["roles"]]
        self.admin("UpdateClusterLayout", {"roles": roles}, node="node1")
        if "layout" not in self.admin("ApplyClusterLayout", {"version": layout["version"] + 1}, node="node1"):
            raise protocol.Rejected

    def admin(self, operation, body=None, node=None):
        url = f"http://{node or self.node}:3903/v2/{operation}"
        headers = {"Authorization": "Bearer admin", "Connection": "close" if protocol.WORKAROUNDS else "keep-alive"}  # See BUG.md.
        return HTTP.request("POST" if body else "GET", url, json=body, headers=headers).json()


protocol.serve(Client(), transient=(urllib3.exceptions.HTTPError, minio.error.MinioException))
