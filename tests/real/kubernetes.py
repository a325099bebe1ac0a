#!/usr/bin/env python3
"""Measures control plane latencies on a real cluster, to compare with the defaults of `ClusterParameters`.

    tests/real/kubernetes.py               on kubectl's current context, in a temporary namespace
    ROUNDS=3 IMAGE=busybox tests/real/kubernetes.py

Needs kubectl and a cluster with two nodes that has the image, or can pull it. Times are in seconds on the local clock,
taken from `kubectl get --watch` events and from a client's requests. The namespace is deleted at the end.
"""

import json
import os
import socket
import statistics
import subprocess
import threading
import time

ROUNDS = int(os.environ.get("ROUNDS", "5"))
IMAGE = os.environ.get("IMAGE", "busybox")
SPACE = "squall-measures"

SERVER = "trap 'exit 0' TERM; mkdir -p /tmp/w; echo ok >/tmp/w/index.html; httpd -f -p 8080 -h /tmp/w & wait $!"


def kubectl(*args, text=None, check=True):
    done = subprocess.run(["kubectl", "-n", SPACE, *args], input=text, capture_output=True, text=True, timeout=300)
    if check and done.returncode:
        raise SystemExit(f"kubectl {' '.join(args)}: {done.stderr}")
    return done.stdout


def deployment(name, command, replicas, **container):
    labels = {"app": name}
    main = {"name": "main", "image": IMAGE, "imagePullPolicy": "IfNotPresent", "command": ["sh", "-c", command]}
    spec = {"containers": [{**main, **container}], "terminationGracePeriodSeconds": 30}
    template = {"metadata": {"labels": labels}, "spec": spec}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name},
        "spec": {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template},
    }


def apply(*objects):
    kubectl("apply", "-f", "-", text=json.dumps({"apiVersion": "v1", "kind": "List", "items": list(objects)}))


class Watch:
    """Records pod watch events as (time, name, event, ready, phase)."""

    def __init__(self):
        command = ["kubectl", "-n", SPACE, "get", "pods", "--watch", "--output-watch-events", "-o", "json"]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        self.seen = []
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        text = ""
        for line in self.process.stdout:
            text += line
            # An event is either one line or ends with an unindented closing brace.
            if not line.startswith(('{"', "}")):
                continue
            event, text = json.loads(text), ""
            pod = event["object"]
            conditions = {one["type"]: one["status"] for one in pod["status"].get("conditions", [])}
            ready = conditions.get("Ready") == "True"
            self.seen.append((time.time(), pod["metadata"]["name"], event["type"], ready, pod["status"]["phase"]))

    def wait(self, since, wanted, within_s=60):
        """Returns the time of the first event at or after `since` that matches `wanted`."""
        until = time.time() + within_s
        while time.time() < until:
            for event in list(self.seen):
                if event[0] >= since and wanted(event):
                    return event[0]
            time.sleep(0.005)
        raise SystemExit(f"timed out waiting for a pod event; last events: {self.seen[-5:]}")


def pods(app):
    found = json.loads(kubectl("get", "pods", "-l", f"app={app}", "-o", "json"))["items"]
    return [pod["metadata"]["name"] for pod in found if "deletionTimestamp" not in pod["metadata"]]


def show(what, values, unit=" s"):
    median = statistics.median(values)
    digits = 0 if unit != " s" else 1
    print(f"| {what} | {median:.{digits}f}{unit} | {min(values):.{digits}f} to {max(values):.{digits}f} |", flush=True)


def rolled_out(name):
    kubectl("rollout", "status", f"deployment/{name}", "--timeout=120s")


def starts_and_deletions(watch):
    """Measures the time from pod creation to Ready, and from the delete request to the removal of the object."""
    ready, gone, inits = [], [], []
    for number in range(ROUNDS):
        name = f"one-{number}"
        command = "trap 'exit 0' TERM; while :; do sleep 0.1; done"
        main = {"name": "main", "image": IMAGE, "imagePullPolicy": "IfNotPresent", "command": ["sh", "-c", command]}
        inits_of = [{**main, "name": f"i{at}", "command": ["true"]} for at in range(3)]
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {"containers": [main]}}
        begin = time.time()
        apply(pod)
        created = watch.wait(begin, lambda event: event[1] == name)
        ready.append(watch.wait(begin, lambda event: event[1] == name and event[3]) - created)
        time.sleep(0.37 * number)
        begin = time.time()
        kubectl("delete", "pod", name, "--wait=false")
        gone.append(watch.wait(begin, lambda event: event[1:3] == (name, "DELETED")) - begin)
        pod["metadata"]["name"] = name = f"many-{number}"
        pod["spec"]["initContainers"] = inits_of
        begin = time.time()
        apply(pod)
        created = watch.wait(begin, lambda event: event[1] == name)
        inits.append(watch.wait(begin, lambda event: event[1] == name and event[3]) - created)
        kubectl("delete", "pod", name, "--wait=false")
    show("pod creation to Ready", ready)
    show("pod creation to Ready, with three no-op init containers", inits)
    show("pod deletion to object removal, if it exits immediately on SIGTERM", gone)


class Client:
    """Sends 50 requests per second, each on a new connection."""

    def __init__(self, address):
        self.address, self.bad = address, []
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        while True:
            begin = time.time()
            try:
                with socket.create_connection(self.address, timeout=1) as connection:
                    connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                    good = connection.recv(100).startswith(b"HTTP")
            except OSError:
                good = False
            if not good:
                self.bad.append(begin)
            time.sleep(max(0, begin + 0.02 - time.time()))


def crashes():
    """Crashes one of two servers and measures how many requests fail, and for how long."""
    ready = {"tcpSocket": {"port": 8080}, "periodSeconds": 1}
    service = {"type": "NodePort", "selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]}
    apply(
        deployment("web", SERVER, 2, readinessProbe=ready),
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": service},
    )
    rolled_out("web")
    node = kubectl("get", "nodes", "-o", "jsonpath={.items[0].status.addresses[?(@.type=='InternalIP')].address}")
    port = kubectl("get", "service", "web", "-o", "jsonpath={.spec.ports[0].nodePort}")
    client = Client((node, int(port)))
    refused, lengths = [], []
    for number in range(ROUNDS):
        time.sleep(3 + 0.23 * number)
        client.bad.clear()
        name = pods("web")[0]
        kubectl("exec", name, "--", "killall", "-9", "httpd", check=False)
        time.sleep(6)
        bad = list(client.bad)
        refused.append(len(bad))
        lengths.append(bad[-1] - bad[0] if bad else 0.0)
        # Replace the pod: a second crash would be subject to restart back-off.
        kubectl("delete", "pod", name, "--wait=false")
        rolled_out("web")
    show("crash of one of two servers to the last refused request", lengths)
    show("requests refused in that time, at 50/s", refused, "")


def rollouts():
    lengths = []
    for _ in range(ROUNDS):
        begin = time.time()
        kubectl("rollout", "restart", "deployment/web")
        rolled_out("web")
        lengths.append(time.time() - begin)
    show("`rollout restart` of two pods with a readiness probe, one after the other", lengths)
    before = sorted(pods("web"))
    kubectl("set", "image", "deployment/web", f"main={IMAGE}")
    time.sleep(3)
    print(f"| `set image` with an unchanged image replaces | {len(set(pods('web')) - set(before))} of 2 pods | |", flush=True)


def terminations(watch):
    """Measures readiness probing of a terminating pod whose preStop hook makes the probe fail."""
    unready, probed = [], []
    probe = {"exec": {"command": ["sh", "-c", "echo probed >/proc/1/fd/1; test ! -e /tmp/stop"]}, "periodSeconds": 1, "failureThreshold": 1}
    hook = {"preStop": {"exec": {"command": ["sh", "-c", "touch /tmp/stop; sleep 10"]}}}
    apply(deployment("ends", "trap 'exit 0' TERM; while :; do sleep 0.1; done", 1, readinessProbe=probe, lifecycle=hook))
    for _ in range(ROUNDS):
        rolled_out("ends")
        [name] = pods("ends")
        log = subprocess.Popen(["kubectl", "-n", SPACE, "logs", "-f", "--tail=0", name], stdout=subprocess.PIPE, text=True)
        time.sleep(1.3)
        begin = time.time()
        kubectl("delete", "pod", name, "--wait=false")
        unready.append(watch.wait(begin, lambda event: event[1] == name and not event[3]) - begin)
        watch.wait(begin, lambda event: event[1:3] == (name, "DELETED"))
        probed.append(len(log.communicate(timeout=30)[0].splitlines()) - 1)
    show("pod deletion to not Ready, if the probe fails from then on", unready)
    show("readiness probes during its 10 s `preStop` hook", probed, "")


def hooks():
    """Measures how long a preStop script delays SIGTERM, including a script with an unknown command."""
    for script in ["touch /tmp/stop; sleep 5", "no-such-command; sleep 5"]:
        hook = {"preStop": {"exec": {"command": ["sh", "-c", script]}}}
        apply(deployment("hook", "trap 'echo terminated; exit 0' TERM; while :; do sleep 0.1; done", 1, lifecycle=hook))
        rolled_out("hook")
        time.sleep(2)
        [name] = pods("hook")
        log = subprocess.Popen(["kubectl", "-n", SPACE, "logs", "-f", name], stdout=subprocess.PIPE, text=True)
        begin = time.time()
        kubectl("delete", "pod", name, "--wait=false")
        log.stdout.readline()
        show(f"`preStop: {script}`, until SIGTERM", [time.time() - begin])
        log.kill()


def main():
    subprocess.run(["kubectl", "create", "namespace", SPACE], check=True, capture_output=True)
    try:
        # The namespace's default service account is created asynchronously.
        time.sleep(2)
        watch = Watch()
        print("| measurement | median | range |\n|---|---|---|", flush=True)
        starts_and_deletions(watch)
        crashes()
        rollouts()
        terminations(watch)
        hooks()
        watch.process.kill()
    finally:
        subprocess.run(["kubectl", "delete", "namespace", SPACE, "--wait=false"], capture_output=True)


if __name__ == "__main__":
    main()
