{{- if .Values.member }}
# Its second container appends the pod's name and address to a file at each start.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: member}
spec:
  serviceName: member
  selector: {matchLabels: {app: member}}
  template:
    metadata: {labels: {app: member}}
    spec:
      nodeName: node-2
      terminationGracePeriodSeconds: 1
      containers:
        - name: first
          image: {{ .Values.image }}
          command: [sleep, infinity]
          volumeMounts: [{name: data, mountPath: /data}]
        - name: second
          image: {{ .Values.image }}
          command: [sh, -c, 'hostname -f >/data/name && hostname -i >>/data/addresses && sync && sleep infinity']
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
apiVersion: v1
kind: Service
metadata: {name: member}
spec: {clusterIP: None, selector: {app: member}, ports: [port: 1]}
{{- end }}
