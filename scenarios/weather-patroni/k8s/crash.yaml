# The API crashes without a database, like the original.
apiVersion: v1
kind: ConfigMap
metadata:
  name: weather
data:
  on-database-loss: crash
