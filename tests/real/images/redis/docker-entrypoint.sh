#!/bin/sh
# Passes options and configuration files to `redis-server`, which runs as the redis user.
set -e
case ${1:-} in -* | *.conf) set -- redis-server "$@" ;; esac
if [ "$1" = redis-server ] && [ "$(id -u)" = 0 ]; then
  chown -R redis /data
  exec gosu redis "$@"
fi
exec "$@"
