# `$SQUALL` and `$ANTITHESIS_STOP_FAULTS` in a pod, like the helper program of `squall-antithesis`.
# The wrapper prepends `#!/bin/sh` and `send`, which passes a message to the runner.
request=$(mktemp "${0%/*}/request.XXXXXX") || exit 1
args=
for arg; do
  arg=$(printf '%s\n' "$arg" | sed -e 's/[\\"]/\\&/g' -e "s/$(printf '\t')/\\\\t/g" -e '$!s/$/\\n/')
  args="$args,\"$(printf %s "$arg" | tr -d '\000-\037')\""
done
send "{\"squall_request\":{\"id\":\"$request\",\"args\":[${args#,}]}}" || exit 1
polls=0
until [ -s "$request" ]; do
  [ $((polls += 1)) -le 1500 ] || { echo 'the runner did not respond' >&2; exit 1; }
  sleep 0.1 2>/dev/null || sleep 1
done
response=$(cat "$request")
rm -f "$request"
error=${response#?}
[ -z "$error" ] || printf '%s\n' "$error" >&2
exit "${response%"$error"}"
