# Configures the user, password and virtual host from the environment, and starts the broker as the rabbitmq user.
set -e
for name in RABBITMQ_DEFAULT_PASS_FILE RABBITMQ_DEFAULT_USER_FILE RABBITMQ_VM_MEMORY_HIGH_WATERMARK; do
    eval "value=\$$name"
    if [ -n "$value" ]; then
        echo "error: $name is set but deprecated" >&2
        exit 1
    fi
done
home=/var/lib/rabbitmq
mkdir -p "$home" /var/log/rabbitmq /etc/rabbitmq
{
    # The image allows the default user to connect from any host.
    echo "loopback_users = none"
    echo "listeners.tcp.default = 5672"
    [ -z "$RABBITMQ_DEFAULT_USER" ] || echo "default_user = $RABBITMQ_DEFAULT_USER"
    [ -z "$RABBITMQ_DEFAULT_PASS" ] || echo "default_pass = $RABBITMQ_DEFAULT_PASS"
    [ -z "$RABBITMQ_DEFAULT_VHOST" ] || echo "default_vhost = $RABBITMQ_DEFAULT_VHOST"
} > /tmp/squall.conf
[ -f /etc/rabbitmq/rabbitmq.conf ] || mv /tmp/squall.conf /etc/rabbitmq/rabbitmq.conf ||
    export RABBITMQ_CONFIG_FILE=/tmp/squall.conf # the directory is read-only
cookie=$home/.erlang.cookie
[ -f "$cookie" ] || printf %s "${RABBITMQ_ERLANG_COOKIE:-SQUALL}" > "$cookie"
chmod 400 "$cookie"
chown -R rabbitmq:rabbitmq "$home" /var/log/rabbitmq
unset RABBITMQ_DEFAULT_USER RABBITMQ_DEFAULT_PASS RABBITMQ_DEFAULT_VHOST RABBITMQ_ERLANG_COOKIE
export HOME=$home RABBITMQ_LOGS=-
# Bypass Debian's wrapper script, which forwards neither signals nor output.
inner=/usr/lib/rabbitmq/bin/rabbitmq-server
if [ -x "$inner" ]; then
    shift
    set -- "$inner" "$@"
fi
exec setpriv --reuid rabbitmq --regid rabbitmq --clear-groups "$@"
