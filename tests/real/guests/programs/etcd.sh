# Three members.
member() {
    exec etcd --name $1 --data-dir /tmp/data --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$1:2379 \
        --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://$1:2380 \
        --initial-cluster one=http://one:2380,two=http://two:2380,three=http://three:2380
}
one() { member one; }
two() { member two; }
three() { member three; }
probe() { ETCDCTL_API=3 etcdctl --endpoints=one:2379,two:2379,three:2379 --command-timeout=3s put k hi; }
