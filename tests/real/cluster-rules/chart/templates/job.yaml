{{- if .Values.job }}
# The budgets select its pod, which is on the node that is not drained.
apiVersion: batch/v1
kind: Job
metadata: {name: report}
spec:
  {{- with .Values.jobTtl }}
  ttlSecondsAfterFinished: {{ . }}
  {{- end }}
  template:
    metadata: {labels: {part: shop}}
    spec:
      nodeName: node-2
      restartPolicy: Never
      containers: [{name: report, image: '{{ .Values.image }}', command: ['true']}]
{{- end }}
