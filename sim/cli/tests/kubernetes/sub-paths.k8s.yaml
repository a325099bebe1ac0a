apiVersion: v1
kind: Pod
metadata: {name: box}
spec:
  volumes: [{name: scratch, emptyDir: {}}, {name: seed, configMap: {name: seed}}]
  initContainers:
    - name: prepare
      image: busybox
      command: [sh, -c, 'mkdir -p /all/one /all/two && cp /etc/seed/file /all/one/first']
      volumeMounts: [{name: scratch, mountPath: /all}, {name: seed, mountPath: /etc/seed}]
  containers:
    - name: main
      image: busybox
      command: [sleep, '6'] # the kubelet restarts it once
      volumeMounts:
        - {name: scratch, mountPath: /one, subPath: one}
        - {name: scratch, mountPath: /two, subPath: two}
        - {name: scratch, mountPath: /again, subPath: two}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: seed}
data: {file: content}
