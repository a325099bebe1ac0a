# A cluster of three.
member() {
    exec nats-server --cluster_name c --cluster nats://0.0.0.0:6222 --routes nats://one:6222,nats://two:6222,nats://three:6222
}
one() { member; }
two() { member; }
three() { member; }
probe() {
    python3 -c "
import socket
there, here = (socket.create_connection((name, 4222), 3).makefile('rwb', 0) for name in ['two', 'one'])
def say(to, what): to.write(what + b'PING\r\n'); next(line for line in to if line == b'PONG\r\n')
say(there, b'CONNECT {\"verbose\":false}\r\nSUB s 1\r\n')
say(here, b'CONNECT {\"verbose\":false}\r\n')
import time; time.sleep(0.1)
say(here, b'PUB s 2\r\nhi\r\n')
print(there.readline(), there.readline())"
}
