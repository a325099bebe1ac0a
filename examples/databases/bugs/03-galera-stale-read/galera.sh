# galera1 creates the cluster at its first start, and if it was the last node to leave. Every other start joins the cluster.
state=/var/lib/mysql/grastate.dat
if [ "$(uname -n)" = galera1 ] && { [ ! -e $state ] || grep -q 'safe_to_bootstrap: 1' $state; }; then
    set -- "$@" --wsrep-new-cluster
else
    mkdir -p /var/lib/mysql/mysql # skips the initialization, because a state transfer replaces the directory
fi
exec docker-entrypoint.sh mariadbd "$@"
