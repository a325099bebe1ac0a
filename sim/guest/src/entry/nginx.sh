# The official image links the stream module statically. Debian ships it in a separate package.
set -e
module=/usr/lib/nginx/modules/ngx_stream_module.so
uses() { grep -Eqs "^[[:space:]]*$1" /etc/nginx/nginx.conf; }
if ! uses 'stream[[:space:]]*(\{|$)' || uses 'load_module|include.*modules-enabled' ||
    ! nginx -V 2>&1 | grep -q -e --with-stream=dynamic; then
    exec "$@"
fi
if [ ! -e "$module" ]; then
    echo "nginx has no \`stream\` on this machine: \`apt-get install libnginx-mod-stream\` installs it" >&2
    exit 1
fi
# nginx uses only the last `-g`, so merge them.
global="load_module $module;"
count=$#
while [ "$count" -gt 0 ]; do
    case $1 in
        -g) global="$global $2" && shift && count=$((count - 1)) ;;
        *) set -- "$@" "$1" ;;
    esac
    shift
    count=$((count - 1))
done
exec "$@" -g "$global"
