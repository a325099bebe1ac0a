# Always fails: `idle` does not listen on any port.
apiVersion: batch/v1
kind: CronJob
metadata: {name: refused}
spec:
  schedule: '* * * * *'
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          containers: [{name: main, image: curlimages/curl, command: [curl, 'http://idle/']}]
---
apiVersion: v1
kind: Pod
metadata: {name: idle, labels: {app: idle}}
spec: {containers: [{name: main, image: busybox, command: [sleep, '9999']}]}
---
apiVersion: v1
kind: Service
metadata: {name: idle}
spec: {selector: {app: idle}, ports: [{port: 80}]}
