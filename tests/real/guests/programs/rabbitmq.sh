one() {
    export HOME=/tmp RABBITMQ_NODENAME=rabbit@one RABBITMQ_MNESIA_BASE=/tmp/mnesia RABBITMQ_LOG_BASE=/tmp RABBITMQ_LOGS=-
    export RABBITMQ_CONFIG_FILE=/tmp/rabbitmq.conf
    echo 'loopback_users = none' >$RABBITMQ_CONFIG_FILE
    exec /usr/lib/rabbitmq/bin/rabbitmq-server
}
probe() {
    python3 -c "
import pika
channel = pika.BlockingConnection(pika.ConnectionParameters('one', socket_timeout=3)).channel()
channel.queue_declare('q', durable=True)
channel.basic_publish('', 'q', b'hi')
assert channel.basic_get('q', auto_ack=True)[2] == b'hi'"
}
