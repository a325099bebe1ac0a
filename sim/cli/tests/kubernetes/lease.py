"""Competes for a Lease. With a path as its argument, prints the response to a GET request instead."""
import http.client, json, os, socket, ssl, sys, time

ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"
context = ssl.create_default_context(cafile=f"{ACCOUNT}/ca.crt")
headers = {"Authorization": "Bearer " + open(f"{ACCOUNT}/token").read(), "Content-Type": "application/json"}
path = f"/apis/coordination.k8s.io/v1/namespaces/{open(f'{ACCOUNT}/namespace').read()}/leases/app"


def send(method, path, body=None, host=os.environ["KUBERNETES_SERVICE_HOST"], timeout=1):
    connection = http.client.HTTPSConnection(host, os.environ["KUBERNETES_SERVICE_PORT"], context=context, timeout=timeout)
    connection.request(method, path, body and json.dumps(body), headers)
    return connection.getresponse()


if sys.argv[1:]:
    print(send("GET", sys.argv[1], host="kubernetes.default.svc", timeout=5).read().decode())
    sys.exit()

name, state, version, observed = socket.gethostname(), None, None, 0
while True:
    try:
        lease = json.load(send("GET", path))
        if lease["metadata"]["resourceVersion"] != version:
            version, observed = lease["metadata"]["resourceVersion"], time.time()
        spec, new_state = lease["spec"], "following"
        if spec.get("holderIdentity", name) == name or time.time() > observed + spec["leaseDurationSeconds"]:
            spec.update(holderIdentity=name, renewTime=time.strftime("%FT%T.000000Z", time.gmtime()))
            if send("PUT", path, lease).status == 200:
                new_state = "leading"
    except OSError:
        new_state = "disconnected"
    if new_state != state:
        state = new_state
        print(name, "is", state)
    time.sleep(1)
