apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: {{ .Values.replicas }}
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web, part: shop}}
    spec:
      {{- with .Values.node }}
      nodeSelector: {kubernetes.io/hostname: {{ . }}}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector: {matchLabels: {app: web}}
      containers:
        - name: web
          image: {{ .Values.image }}
          command: [sh, -c, 'trap exit TERM; python3 -m http.server -d /usr/share/doc/bash 8000 & wait']
          readinessProbe: {tcpSocket: {port: 8000}, periodSeconds: 2}
          {{- if .Values.preStop }}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          {{- end }}
          {{- if eq .Values.hookNeeds "schema" }}
          envFrom: [configMapRef: {name: schema}]
          {{- end }}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, targetPort: 8000, nodePort: 30080}]}
{{- range $name, $limit := .Values.budgets }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ $name }}}
spec: { {{ $limit }}, selector: {matchLabels: {part: shop}}}
{{- end }}
