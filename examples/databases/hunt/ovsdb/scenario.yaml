scenario: ovsdb
description: >-
  In a cluster, a transaction commits once a majority has stored it durably. Transactions that write are linearizable, but may be applied
  more than once, so the client deduplicates them. Read-only transactions may be stale on a follower, but not on the leader.
  https://www.openvswitch.org/support/dist-docs/ovsdb.7.html
system: {compose: compose.yml}
workload: {generate: linearizable, client: python3 /client.py, service: client, nodes: 'node*', concurrency: 3, rate: 10/s}
explore:
  model: [crash, network, power_loss]
  faults:
    - &transfer {command: {name: transfer_leadership, run: ovs-appctl --target=/tmp/control cluster/failure-test transfer-leadership}}
variants:
  set: {workload: {generate: set}}
  leader-reads: {system: {override: {services: {client: {environment: {READ_FROM: leader}}}}}}
  membership:
    explore:
      model: [network] # A server that crashes while it leaves may not record its removal, and start.sh would not replace it.
      faults:
        - *transfer
        # The command has no effect on node1, so that at least one member remains.
        - command: {name: leave, run: [bash, -c, '[[ $HOSTNAME == node1 ]] || ovs-appctl --target=/tmp/control cluster/leave test']}
