# An ensemble of three.
member() {
    mkdir -p /tmp/data && echo $1 >/tmp/data/myid
    printf 'dataDir=/tmp/data\nclientPort=2181\ntickTime=500\ninitLimit=10\nsyncLimit=5\nadmin.enableServer=false\n' >/tmp/zoo.cfg
    printf 'server.1=one:2888:3888\nserver.2=two:2888:3888\nserver.3=three:2888:3888\n' >>/tmp/zoo.cfg
    exec java -Xmx256m -cp '/usr/share/java/*:/etc/zookeeper/conf' org.apache.zookeeper.server.quorum.QuorumPeerMain /tmp/zoo.cfg
}
one() { member 1; }
two() { member 2; }
three() { member 3; }
probe() {
    python3 -c "
from kazoo.client import KazooClient
client = KazooClient('one:2181,two:2181,three:2181')
client.start(3)
client.ensure_path('/a')
client.set('/a', b'hi')
assert client.get('/a')[0] == b'hi'
client.stop()"
}
