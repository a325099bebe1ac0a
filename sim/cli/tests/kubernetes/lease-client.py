"""Competes for a ConfigMap lock with the official client."""
import socket, time
from kubernetes import config
from kubernetes.leaderelection import electionconfig, leaderelection
from kubernetes.leaderelection.resourcelock.configmaplock import ConfigMapLock

config.load_incluster_config()
name = socket.gethostname()
lock = ConfigMapLock("app", "default", name)
callbacks = lambda: print(name, "is leading"), lambda: print(name, "has stopped leading")
leaderelection.LeaderElection(electionconfig.Config(lock, 3, 2, 1, *callbacks)).run()
time.sleep(1000)
