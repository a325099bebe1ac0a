x-server: &server
  image: zookeeper:${VERSION:-3.8.0}
  restart: always

x-environment: &environment
  ZOO_SERVERS: server.1=zk1:2888:3888;2181 server.2=zk2:2888:3888;2181 server.3=zk3:2888:3888;2181
  ZOO_TICK_TIME: 500 # a quarter of the default, so that an election fits in a short run
  ZOO_ADMINSERVER_ENABLED: "false"
  # These options reduce the CPU and memory that a run needs. The log is preallocated in KiB.
  JVMFLAGS: -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -Dzookeeper.jmx.log4j.disable=true -Dzookeeper.preAllocSize=64

services:
  zk1: {<<: *server, environment: {<<: *environment, ZOO_MY_ID: 1}}
  zk2: {<<: *server, environment: {<<: *environment, ZOO_MY_ID: 2}}
  zk3: {<<: *server, environment: {<<: *environment, ZOO_MY_ID: 3}}
  client:
    image: squall-bugs-client
    build: ../client-image
    volumes: ["./client.py:/client.py:ro"]
