#!/bin/sh
# Substitutes for the entry point and the command of the `zookeeper` image.
set -e
{
    printf '%s\n' dataDir=/data dataLogDir=/datalog "tickTime=${ZOO_TICK_TIME:-2000}" "initLimit=${ZOO_INIT_LIMIT:-5}" \
        "syncLimit=${ZOO_SYNC_LIMIT:-2}" "admin.enableServer=${ZOO_ADMINSERVER_ENABLED:-true}"
    printf '%s\n' $ZOO_SERVERS $ZOO_CFG_EXTRA
} >/tmp/zoo.cfg
[ -f /data/myid ] || echo "${ZOO_MY_ID:-1}" >/data/myid
exec java $JVMFLAGS -cp /usr/share/java/slf4j-simple.jar:/usr/share/java/zookeeper.jar \
    org.apache.zookeeper.server.quorum.QuorumPeerMain /tmp/zoo.cfg
