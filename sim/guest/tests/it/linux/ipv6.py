# The expected output is from `docker run --sysctl net.ipv6.conf.lo.disable_ipv6=0`.
import ctypes, errno, socket, struct
from socket import AF_INET, AF_INET6, SOCK_DGRAM, SOCK_STREAM

def show(name, function):
    try: print(name, function())
    except OSError as error: print(name, errno.errorcode[error.errno])

def exchange(kind, server_ip, ip):
    server, client = [socket.socket(AF_INET6 if ':' in it else AF_INET, kind) for it in (server_ip, ip)]
    server.bind((server_ip, 0))
    if kind == SOCK_STREAM: server.listen()
    client.connect((ip, server.getsockname()[1]))
    client.send(b'a')
    if kind == SOCK_STREAM: return client.getsockname()[0], server.accept()[1][0]
    client.settimeout(0.01)
    try: client.recv(1)
    except socket.timeout: return client.getsockname()[0], server.recvfrom(1)[1][0]

for kind in SOCK_STREAM, SOCK_DGRAM:
    for server_ip in '0.0.0.0', '127.0.0.1', '::', '::1', '::ffff:127.0.0.1', '2001:db8::1':
        for ip in '127.0.0.1', '::1', '::', '::ffff:0.0.0.0':
            show(f'{kind.name} {ip} to {server_ip}', lambda: exchange(kind, server_ip, ip))
    show(f'{kind.name} remote', lambda: exchange(kind, '::', '2001:db8::1'))
for name in 'localhost', 'ip6-localhost':
    show(name, lambda: socket.getaddrinfo(name, 80, AF_INET6)[0][4][0])
show('order', lambda: [it[4][0] for it in socket.getaddrinfo(None, 80, type=SOCK_STREAM)])
show('AI_PASSIVE', lambda: [it[4][0] for it in socket.getaddrinfo(None, 80, type=SOCK_STREAM, flags=socket.AI_PASSIVE)])
show('AI_ADDRCONFIG', lambda: {it[4][0] for it in socket.getaddrinfo('localhost', 80, flags=socket.AI_ADDRCONFIG)})
for path in 'net/if_inet6', 'sys/net/ipv6/conf/lo/disable_ipv6':
    show(path, lambda: open(f'/proc/{path}').read().split())
netlink = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW)
netlink.send(struct.pack('IHHIIB7x', 24, 22, 0x301, 1, 0, AF_INET6))
show('RTM_GETADDR', lambda: netlink.recv(4096)[16:44].hex())
udp = socket.socket(AF_INET6, SOCK_DGRAM)
print('IPv4 address for an IPv6 socket', ctypes.CDLL(None).bind(udp.fileno(), struct.pack('H14x', AF_INET), 16))
udp.bind(('::', 0))
udp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVHOPLIMIT, 1)
for control in [(socket.IPPROTO_IPV6, socket.IPV6_HOPLIMIT, struct.pack('i', 2))], []:
    udp.sendmsg([b'a'], control, 0, ('::1', udp.getsockname()[1]))
    print('hop limit', udp.recvmsg(1, 64)[1][0][2][0])
