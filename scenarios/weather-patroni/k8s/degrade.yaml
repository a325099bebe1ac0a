# The API keeps running without a database, in degraded mode.
apiVersion: v1
kind: ConfigMap
metadata:
  name: weather
data:
  on-database-loss: degrade
