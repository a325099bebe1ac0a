apiVersion: apps/v1
kind: Deployment
metadata: {name: deployment}
spec:
  selector: {matchLabels: {app: deployment}}
  template:
    metadata: {labels: {app: deployment}}
    spec:
      containers: [{name: main, image: example/app, command: [sh, -c, 'echo begins; echo ends; sleep 1000']}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: set}
spec:
  serviceName: set
  selector: {matchLabels: {app: set}}
  template:
    metadata: {labels: {app: set}}
    spec:
      initContainers: [{name: init, image: example/app, command: ['true']}]
      containers:
        - {name: main, image: example/app, command: [sleep, '1000']}
        - {name: second, image: example/app, command: [sh, -c, 'echo begins; echo ends; sleep 1000']}
---
apiVersion: batch/v1
kind: Job
metadata: {name: job}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: main, image: example/app, command: [sh, -c, 'echo begins; echo ends']}]
