#!/bin/sh
# Runs the server and its tools as the rabbitmq user.
set -e
case $1 in
  rabbitmq*) if [ "$(id -u)" = 0 ]; then chown -R rabbitmq /var/lib/rabbitmq; exec gosu rabbitmq "$@"; fi ;;
esac
exec "$@"
