scenario: faults of the default model on two nodes
system: {kubernetes: nodes.k8s.yaml, cluster: {nodes: [first, second]}}
phases: [{phase: faults, for: 60s, explore: {}}]
