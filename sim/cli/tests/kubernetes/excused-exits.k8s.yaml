# Always fails: `other` does not listen on port 81.
apiVersion: batch/v1
kind: CronJob
metadata: {name: broken}
spec:
  schedule: '* * * * *'
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          containers: [{name: main, image: curlimages/curl, command: [curl, 'http://closed/']}]
---
apiVersion: v1
kind: Service
metadata: {name: closed}
spec: {selector: {app: other}, ports: [{port: 80, targetPort: 81}]}
