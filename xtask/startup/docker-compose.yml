# fit.py builds the image.
services:
  python:
    image: squall-startup
    command: [python3, server.py, flask, sqlalchemy.orm, boto3]
    ports: ["18081:8000"]
    stop_signal: SIGINT
    cpu_shares: 100000 # so that other load on the machine does not slow it down
  jvm:
    image: squall-startup
    command: [sh, -c, 'exec java -cp "$$(cat classpath)" Jetty spring']
    ports: ["18082:8000"]
    cpu_shares: 100000
