# Makes a cluster of the six, which need a moment to agree.
members=$(for number in 1 2 3 4 5 6; do getent hosts redis$number | sed 's/ .*/:6379/'; done)
redis-cli --cluster create --cluster-replicas 1 --cluster-yes $members && sleep 2
