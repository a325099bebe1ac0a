# A sweep sharded over nine pods. An Indexed Job sets JOB_COMPLETION_INDEX in each pod, and `--shard auto/9` reads it.
# Keep the shard count, `completions` and `parallelism` equal.
#
#     kubectl apply -f sweep-job.yaml
#     kubectl wait --for=condition=complete --timeout=1h job/squall-sweep
#     kubectl logs -l batch.kubernetes.io/job-name=squall-sweep --tail=-1 | squall merge -
apiVersion: batch/v1
kind: Job
metadata:
  name: squall-sweep
spec:
  completions: 9
  parallelism: 9
  completionMode: Indexed
  # A lost pod is retried and produces the same results. A failed run (exit code 1) or invalid input (254) is not
  # retried, because the result would be the same.
  backoffLimitPerIndex: 2
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
      - action: FailIndex
        onExitCodes:
          operator: In
          values: [1, 254]
  template:
    spec:
      restartPolicy: Never
      # Killing the active runs and writing the summary takes well under a second.
      terminationGracePeriodSeconds: 10
      containers:
        - name: squall
          # Your own image, containing `squall`, the scenarios and the files that they reference.
          image: registry.example.com/squall-with-scenarios:1
          command: [/bin/sh, -c]
          # The default of `--jobs` respects the CPU limit.
          args: ["exec squall sweep scenarios --seeds 0..9000 --shard auto/9 --format json"]
          resources:
            requests: {cpu: "2", memory: 2Gi}
            limits: {cpu: "2", memory: 2Gi}
