apiVersion: v1
kind: Pod
metadata: {name: proxy}
spec:
  shareProcessNamespace: true
  containers:
    - {name: proxy, image: nginx}
    - {name: reloader, image: busybox, command: [sh, -c, 'sleep 3600; pkill -HUP nginx']}
