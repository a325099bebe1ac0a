# After a failed request, it reports the error to a port on which `other` does not listen.
apiVersion: batch/v1
kind: CronJob
metadata: {name: notify}
spec:
  schedule: '* * * * *'
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          containers: [{name: main, image: curlimages/curl, command: [sh, -c, 'curl -m 2 http://front/ || curl http://errors/']}]
---
apiVersion: v1
kind: Service
metadata: {name: errors}
spec: {selector: {app: other}, ports: [{port: 80, targetPort: 81}]}
