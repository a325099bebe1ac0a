apiVersion: v1
kind: List
items:
  - apiVersion: batch/v1
    kind: CronJob
    metadata: {name: allow}
    spec:
      schedule: '* * * * *'
      jobTemplate: &slow
        spec:
          template:
            spec:
              restartPolicy: Never
              terminationGracePeriodSeconds: 1
              containers: [{name: main, image: busybox, command: [sleep, '70']}]
  - {apiVersion: batch/v1, kind: CronJob, metadata: {name: forbid}, spec: {schedule: '* * * * *', concurrencyPolicy: Forbid, jobTemplate: *slow}}
  - {apiVersion: batch/v1, kind: CronJob, metadata: {name: replace}, spec: {schedule: '* * * * *', concurrencyPolicy: Replace, jobTemplate: *slow}}
  - {apiVersion: batch/v1, kind: CronJob, metadata: {name: suspended}, spec: {schedule: '* * * * *', suspend: true, jobTemplate: *slow}}
  - {apiVersion: batch/v1, kind: CronJob, metadata: {name: killed}, spec: {schedule: '1 0 * * *', jobTemplate: *slow}}
  - apiVersion: batch/v1
    kind: CronJob
    metadata: {name: late}
    spec: {schedule: '* * * * *', concurrencyPolicy: Forbid, startingDeadlineSeconds: 5, successfulJobsHistoryLimit: 0, jobTemplate: *slow}
