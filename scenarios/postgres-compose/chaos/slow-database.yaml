# Delays packets from one database to HAProxy by 20 ms,
# with 5 ms of jitter, and drops 1% of the packets.
apiVersion: chaos-mesh.org/v1alpha1
kind: NetworkChaos
metadata:
  name: slow-database
spec:
  action: netem
  mode: all
  selector:
    namespaces: [default]
    labelSelectors: {app: postgres-slave2}
  direction: to
  target:
    mode: all
    selector:
      labelSelectors: {app: haproxy}
  delay:
    latency: 20ms
    jitter: 5ms
  loss:
    loss: '1'
