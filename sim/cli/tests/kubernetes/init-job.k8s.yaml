# The init container fails while `front` does not resolve.
apiVersion: batch/v1
kind: CronJob
metadata: {name: prepare}
spec:
  schedule: '* * * * *'
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          initContainers: [{name: fetch, image: curlimages/curl, command: [curl, 'http://front/']}]
          containers: [{name: main, image: busybox, command: ['true']}]
