{{- if .Values.claim }}
# Two pods on one node each create a file in the same claim.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
{{- range list "one" "other" }}
---
apiVersion: v1
kind: Pod
metadata: {name: {{ . }}}
spec:
  nodeName: node-1
  terminationGracePeriodSeconds: 1
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers:
    - name: main
      image: {{ $.Values.image }}
      command: [sh, -c, 'touch /data/{{ . }}; sleep infinity']
      volumeMounts: [{name: data, mountPath: /data}]
{{- end }}
{{- end }}
