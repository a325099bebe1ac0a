# The passwords of the original exercise, in plain text because this is
# an example. The consumers work with any other source of these Secrets.
apiVersion: v1
kind: Secret
metadata:
  name: postgres-credentials
  namespace: highload-dns
type: Opaque
stringData:
  user: app
  password: app
  replication-user: repl
  replication-password: repl
