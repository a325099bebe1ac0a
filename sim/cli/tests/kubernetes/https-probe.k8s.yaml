apiVersion: v1
kind: Pod
metadata: {name: secure}
spec:
  containers:
    - name: secure
      image: example/secure
      command:
        - sh
        - -c
        - |
          openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout /tmp/key -out /tmp/cert
          exec openssl s_server -accept 0.0.0.0:8443 -key /tmp/key -cert /tmp/cert -www
      readinessProbe: {httpGet: {port: 8443, scheme: HTTPS}, periodSeconds: 1}
