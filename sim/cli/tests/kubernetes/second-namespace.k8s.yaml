apiVersion: v1
kind: Namespace
metadata: {name: second}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: poll, namespace: second}
spec:
  schedule: '* * * * *'
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{name: main, image: curlimages/curl, command: [curl, 'http://other.default/']}]
