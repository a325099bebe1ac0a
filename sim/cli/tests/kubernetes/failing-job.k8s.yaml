# `main` always fails, without using the network.
apiVersion: batch/v1
kind: CronJob
metadata: {name: failing}
spec:
  schedule: '* * * * *'
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          initContainers: [{name: init, image: busybox, command: ['true']}]
          containers: [{name: main, image: busybox, command: [sh, -c, 'exit 1']}, {name: setup, image: busybox, command: ['true']}]
