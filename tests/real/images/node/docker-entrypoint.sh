#!/bin/sh
# Passes options and script files to `node`; runs anything else as a command.
case ${1:-} in
  -* | *.js) set -- node "$@" ;;
  *) command -v "${1:-node}" >/dev/null || set -- node "$@" ;;
esac
exec "$@"
