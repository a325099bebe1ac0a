# Takes down each database in turn for 5 s, with 10 s in between.
apiVersion: chaos-mesh.org/v1alpha1
kind: Workflow
metadata:
  name: databases
spec:
  entry: one-after-the-other
  templates:
    - name: one-after-the-other
      templateType: Serial
      children: [first, pause, second]
    - name: pause
      templateType: Suspend
      deadline: 10s
    - name: first
      templateType: PodChaos
      deadline: 5s
      podChaos:
        action: pod-failure
        mode: all
        selector:
          labelSelectors: {app: postgres-slave1}
    - name: second
      templateType: PodChaos
      deadline: 5s
      podChaos:
        action: pod-failure
        mode: all
        selector:
          labelSelectors: {app: postgres-slave2}
