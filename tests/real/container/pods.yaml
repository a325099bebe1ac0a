# `compare.py` adds the ConfigMap `probe`.
apiVersion: v1
kind: Pod
metadata: {name: plain, namespace: probe}
spec:
  volumes: [{name: probe, configMap: {name: probe}}]
  containers:
    - name: main
      image: debian:bookworm-slim
      command: [bash, /probe/probe.sh]
      volumeMounts: [{name: probe, mountPath: /probe}]
---
apiVersion: v1
kind: Pod
metadata: {name: configured, namespace: probe}
spec:
  hostname: configured
  subdomain: peers
  shareProcessNamespace: true
  securityContext: {runAsUser: 8, runAsGroup: 8, fsGroup: 77, supplementalGroups: [78]}
  volumes:
    - {name: probe, configMap: {name: probe}}
    - {name: shm, emptyDir: {medium: Memory, sizeLimit: 128Mi}}
  containers:
    - name: main
      image: debian:bookworm-slim
      command: [bash, /probe/probe.sh]
      stdin: true
      securityContext: {readOnlyRootFilesystem: true, capabilities: {drop: [ALL], add: [NET_BIND_SERVICE]}}
      volumeMounts: [{name: probe, mountPath: /probe}, {name: shm, mountPath: /dev/shm}]
---
apiVersion: v1
kind: Pod
metadata: {name: second, namespace: probe}
spec:
  hostname: second
  subdomain: peers
  volumes: [{name: probe, configMap: {name: probe}}]
  containers:
    - {name: first, image: 'debian:bookworm-slim', command: [sleep, infinity]}
    - name: main
      image: debian:bookworm-slim
      command: [bash, /probe/probe.sh]
      volumeMounts: [{name: probe, mountPath: /probe}]
