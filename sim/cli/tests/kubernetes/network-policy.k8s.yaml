apiVersion: v1
kind: List
items:
  - {apiVersion: v1, kind: Namespace, metadata: {name: ops, labels: {team: ops}}}
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: conf}
    data: {default.conf: 'server { listen 80; listen 81; listen 82; listen 83; return 200; }'}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          volumes: [{name: conf, configMap: {name: conf}}]
          containers:
            - name: web
              image: nginx
              ports: [{name: http, containerPort: 80}]
              readinessProbe: {httpGet: {port: 83}}
              volumeMounts: [{name: conf, mountPath: /etc/nginx/conf.d}]
  - apiVersion: v1
    kind: Service
    metadata: {name: web}
    spec:
      type: NodePort
      clusterIP: 10.43.0.50
      selector: {app: web}
      ports:
        - {name: a, port: 8080, targetPort: 80, nodePort: 30080}
        - {name: b, port: 81, nodePort: 30081}
        - {name: c, port: 82}
        - {name: d, port: 83}
  - apiVersion: v1
    kind: Pod
    metadata: {name: front, labels: {role: front, dns: allowed}}
    spec: &idle {containers: [{name: idle, image: busybox, command: [sleep, '3600']}]}
  - {apiVersion: v1, kind: Pod, metadata: {name: other, labels: {dns: allowed}}, spec: *idle}
  - {apiVersion: v1, kind: Pod, metadata: {name: no-dns, labels: {role: front}}, spec: *idle}
  - {apiVersion: v1, kind: Pod, metadata: {name: monitor, namespace: ops, labels: {role: front}}, spec: *idle}
  - apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata: {name: default-deny}
    spec: {podSelector: {}, policyTypes: [Ingress, Egress]}
  - apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata: {name: dns}
    spec:
      podSelector: {matchLabels: {dns: allowed}}
      egress:
        - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]
          ports: [{port: 53, protocol: UDP}]
  - apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata: {name: to-web}
    spec:
      podSelector: {matchExpressions: [{key: app, operator: DoesNotExist}]}
      egress: [{to: [{podSelector: {matchLabels: {app: web}}}], ports: [{port: http}, {port: 82}]}]
  - apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata: {name: web}
    spec:
      podSelector: {matchLabels: {app: web}}
      ingress:
        - {from: [{podSelector: {matchLabels: {role: front}}}], ports: [{port: http}, {port: 81}]}
        - {from: [{namespaceSelector: {matchLabels: {team: ops}}}], ports: [{port: 81, endPort: 82}]}
        - {from: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.42.0.0/16]}}], ports: [{port: 80}]}
