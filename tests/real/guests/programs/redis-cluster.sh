# Three masters with a third of the keys each.
member() { exec redis-server --cluster-enabled yes --protected-mode no --bind 0.0.0.0 --dir /tmp --appendonly yes; }
one() {
    [ -e /tmp/nodes.conf ] || (
        sleep 2
        redis-cli --cluster create $(for name in one two three; do getent hosts $name | sed 's/ .*/:6379/'; done) --cluster-yes
    ) &
    member
}
two() { member; }
three() { member; }
probe() { for key in a b c; do redis-cli -c -h two set $key hi | grep OK || return 1; done; }
