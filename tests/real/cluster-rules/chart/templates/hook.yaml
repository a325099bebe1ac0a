{{- if .Values.hook }}
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: schema
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-weight: {{ quote .Values.schemaWeight }}
    helm.sh/hook-delete-policy: {{ .Values.schemaPolicy }}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, annotations: {helm.sh/hook: {{ .Values.hook }}}}
spec:
  template:
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
        - name: migrate
          image: {{ .Values.image }}
          {{- if eq .Values.hookNeeds "service" }}
          command: [bash, -c, 'until (: </dev/tcp/web/80); do sleep 1; done']
          {{- else }}
          command: ['true']
          envFrom: [configMapRef: {name: {{ .Values.hookNeeds }}}]
          {{- end }}
{{- end }}
