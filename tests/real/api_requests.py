#!/usr/bin/env python3
"""Sends the requests in `api_requests.txt` to a real API server, and records its responses.

`tests/real/apiserver.sh` runs this script against an empty temporary server. The test in
`sim/orchestrators/kubernetes/tests/it/api_requests.rs` compares the simulated API server with the responses.
"""

import http.client
import json
import pathlib
import re
import ssl
import subprocess

CRATE = pathlib.Path(__file__).resolve().parents[2] / "sim/orchestrators/kubernetes"
REQUESTS = CRATE / "tests/it/api_requests.txt"
versions = []


def kubectl(*args):
    return subprocess.run(["kubectl", *args], check=True, stdout=subprocess.PIPE, text=True, timeout=60).stdout


def normalized(value):
    """Removes what differs between servers, and numbers the resource versions."""
    if isinstance(value, list):
        return [normalized(item) for item in value]
    if not isinstance(value, dict):
        return value
    if value.get("code") in (400, 422, 500):
        return {"code": value["code"]}
    if "items" in value:
        del value["metadata"]
    if "resourceVersion" in value:
        if value["resourceVersion"] not in versions:
            versions.append(value["resourceVersion"])
        value["resourceVersion"] = f"<{versions.index(value['resourceVersion'])}>"
    return {key: normalized(item) for key, item in value.items() if key not in ("uid", "creationTimestamp", "managedFields")}


def send(server, request):
    request = re.sub(r"<(\d+)>", lambda match: versions[int(match[1])], request)
    account, method, path, content_type, body = (request.split(" ", 4) + ["", ""])[:5]
    token = "invalid" if account == "-" else kubectl("create", "token", account).strip()
    headers = {"Authorization": f"Bearer {token}", "Content-Type": f"application/{content_type or 'json'}"}
    connection = http.client.HTTPSConnection(server, context=ssl._create_unverified_context(), timeout=60)
    connection.request(method, path, bytes.fromhex(body) if "protobuf" in content_type else body, headers)
    response = connection.getresponse()
    values = [json.loads(line) for line in response.read().splitlines()]
    return f"< {response.status} {json.dumps(normalized(values))}"


def main():
    kubectl("create", "-f", str(REQUESTS.with_suffix(".yaml")))
    server = kubectl("config", "view", "--minify", "-o", "jsonpath={.clusters[0].cluster.server}").removeprefix("https://")
    lines = []
    for line in REQUESTS.read_text().splitlines():
        if not line.startswith("< "):
            lines.append(line)
        if line.startswith("> "):
            lines.append(send(server, line[2:]))
    REQUESTS.write_text("\n".join(lines) + "\n")


main()
