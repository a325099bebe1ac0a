import errno, fcntl, os, select, socket, struct, termios, threading, time

def name(error): return errno.errorcode.get(error.errno, str(error))
def tried(what, *args):
    try: return what(*args)
    except OSError as error: return 'timeout' if isinstance(error, TimeoutError) and error.errno is None else name(error)
def server(backlog=16):
    listener = socket.socket(); listener.bind(('127.0.0.1', 0)); listener.listen(backlog)
    return listener, listener.getsockname()
def pair():
    listener, address = server()
    one = socket.create_connection(address)
    other, _ = listener.accept(); listener.close()
    return one, other
def settle(): time.sleep(0.05)
FLAGS = ['IN', 'PRI', 'OUT', 'ERR', 'HUP', 'NVAL', 'RDHUP']
def polled(sock, events=select.POLLIN | select.POLLOUT | select.POLLRDHUP, wait=0):
    poll = select.poll(); poll.register(sock, events)
    return [[flag for flag in FLAGS if mask & getattr(select, 'POLL' + flag)] for _, mask in poll.poll(wait)]

def half_closed():
    one, other = pair()
    one.sendall(b'question'); one.shutdown(socket.SHUT_WR); settle()
    print('half closed', other.recv(99), other.recv(99), polled(other), polled(one))
    other.sendall(b'answer'); other.close(); settle()
    print('  then', one.recv(99), one.recv(99), polled(one), tried(one.send, b'x'))

def closed_with_rest():
    one, other = pair()
    one.sendall(b'unread'); settle(); other.close(); settle()
    print('closed with rest', tried(one.recv, 9), tried(one.recv, 9), tried(one.send, b'x'))
    one, other = pair()
    one.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0)); one.close(); settle()
    print('lingers not', tried(other.recv, 9))
    one, other = pair(); other.close(); settle()
    first = tried(one.send, b'x'); settle()
    print('written after close', first, tried(one.send, b'x'))

def refused():
    listener, address = server(); listener.close()
    one = socket.socket()
    print('refused', tried(one.connect, address), tried(one.connect, address))
    one = socket.socket(); one.setblocking(False)
    print('refused later', name(OSError(one.connect_ex(address), '')), select.select([], [one], [], 5)[1] == [one])
    print('  why', one.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR), one.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR))

def states():
    one = socket.socket()
    print('fresh', polled(one), tried(one.recv, 1), tried(one.getpeername), one.getsockname(), tried(one.accept))
    listener, address = server()
    print('listens', polled(listener), tried(listener.bind, ('', 0)), tried(listener.listen), tried(listener.connect, address), tried(listener.recv, 1))
    other = socket.socket(); print('in use', tried(other.bind, address), tried(other.bind, ('192.0.2.7', 0)))
    one.connect(address); settle()
    print('connected', tried(one.connect, address), tried(one.listen), one.getpeername() == address, polled(listener), polled(one))
    accepted, peer = listener.accept(); print('  peer', peer == one.getsockname(), accepted.getpeername() == peer, polled(listener))
    listener.setblocking(False); print('  nobody', tried(listener.accept))

def options():
    one = socket.socket()
    for level, option in [(socket.SOL_SOCKET, o) for o in (socket.SO_REUSEADDR, socket.SO_KEEPALIVE, socket.SO_BROADCAST, socket.SO_REUSEPORT)] + [(6, o) for o in (socket.TCP_NODELAY, socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT, socket.TCP_USER_TIMEOUT, socket.TCP_QUICKACK, socket.TCP_DEFER_ACCEPT)]:
        before = one.getsockopt(level, option); one.setsockopt(level, option, 1)
        print('option', level, option, before, one.getsockopt(level, option))
    one.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 10_000); print('buffer', one.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF))
    print('type', one.getsockopt(socket.SOL_SOCKET, socket.SO_TYPE), one.getsockopt(socket.SOL_SOCKET, socket.SO_DOMAIN), one.getsockopt(socket.SOL_SOCKET, socket.SO_PROTOCOL), one.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN))

def reading():
    one, other = pair()
    one.sendall(b'abcdef'); settle()
    size = bytearray(4); fcntl.ioctl(other, termios.FIONREAD, size)
    print('reading', other.recv(3, socket.MSG_PEEK), other.recv(2), size[0], other.recv(9, socket.MSG_DONTWAIT), tried(other.recv, 9, socket.MSG_DONTWAIT))
    threading.Timer(0.1, one.sendall, [b'67890']).start()
    one.sendall(b'12345'); print('  all', other.recv(10, socket.MSG_WAITALL))
    other.settimeout(0.1); print('  timeout', tried(other.recv, 1))
    other.settimeout(None); other.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack('ll', 0, 100_000)); print('  receive timeout', tried(other.recv, 1))
    buffers = [bytearray(2), bytearray(9)]; one.sendmsg([b'ab', b'cde']); settle()
    print('  vectors', other.recvmsg_into(buffers)[0], buffers)

def pressure():
    one, other = pair(); one.setblocking(False)
    sent = 0
    try:
        while True: sent += one.send(b'x' * 65536)
    except BlockingIOError: pass
    print('pressure', sent > 100_000, polled(one, select.POLLOUT))
    got = 0
    while got < sent: got += len(other.recv(1 << 20))
    settle(); print('  relieved', got == sent, polled(one, select.POLLOUT))
    one.setblocking(True); total = 12_000_000
    def slowly():
        got = 0
        while data := other.recv(100_000):
            got += len(data)
            if got % 7 == 0: time.sleep(0.001)
        print('  all came', got)
    thread = threading.Thread(target=slowly); thread.start()
    sent = one.send(b'y' * total); one.close(); thread.join(); print('  in one call', sent == total)

def timeouts():
    time_of = lambda option, sock: sock.setsockopt(socket.SOL_SOCKET, option, struct.pack('ll', 0, 200_000))
    def took(what, *args): since = time.monotonic(); result = tried(what, *args); return result, round(time.monotonic() - since, 1)
    for kind, (one, other) in [('tcp', pair()), ('unix', socket.socketpair())]:
        time_of(socket.SO_SNDTIMEO, one); time_of(socket.SO_RCVTIMEO, one); total = 12_000_000; data = bytes(total)
        sent, after = took(one.send, data); print('timeout', kind, 0 < sent < total, after, [took(one.send, data) for _ in range(4)][-1], took(one.recv, 9))

def many():
    listener, address = server(1024)
    clients = [socket.create_connection(address) for _ in range(300)]
    ours = [listener.accept()[0] for _ in clients]
    for index, client in enumerate(clients): client.sendall(bytes([index % 256]))
    poll = select.epoll()
    for sock in ours: poll.register(sock, select.EPOLLIN)
    seen = 0
    while seen < 300:
        for descriptor, _ in poll.poll(): poll.unregister(descriptor); seen += 1
    print('many', seen, sum(sock.recv(9)[0] for sock in ours))
    poll.close()
    for sock in clients + ours: sock.close()

def edges():
    one, other = pair(); poll = select.epoll()
    poll.register(other, select.EPOLLIN | select.EPOLLOUT | select.EPOLLET); settle()
    first = [mask for _, mask in poll.poll(0)]; second = poll.poll(0)
    one.sendall(b'a'); settle(); third = [mask for _, mask in poll.poll(0)]; fourth = poll.poll(0)
    one.sendall(b'b'); settle(); fifth = [mask for _, mask in poll.poll(0)]
    print('edges', first, second, third, fourth, fifth)
    poll.modify(other, select.EPOLLIN | select.EPOLLONESHOT); print('  once', len(poll.poll(0)), len(poll.poll(0)))
    one.close(); settle(); poll.modify(other, select.EPOLLIN | select.EPOLLRDHUP); print('  closed', [mask for _, mask in poll.poll(0)])
    print('  errors', tried(poll.register, 999, 1), tried(select.select, [999], [], [], 0), polled(999))

def datagrams():
    one, other, third = [socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(3)]
    print('datagram', tried(one.getpeername))
    other.bind(('127.0.0.1', 0)); address = other.getsockname()
    one.sendto(b'hello', address); data, peer = other.recvfrom(99)
    print('  from', data, peer[0], peer[1] == one.getsockname()[1], one.getsockname()[0])
    one.sendto(b'', address); one.sendto(b'long one', address); settle()
    print('  pieces', polled(other), other.recvfrom(99)[0], other.recvmsg(4)[::2], polled(other))
    one.connect(address); one.send(b'connected'); print('  connected', other.recv(99), one.getpeername() == address)
    third.sendto(b'stranger', one.getsockname()); other.sendto(b'friend', one.getsockname()); settle(); print('  filtered', one.recv(99))
    print('  too long', tried(third.sendto, b'x' * 70_000, address), tried(third.bind, address), one.send(b'x' * 60_000), len(other.recv(65_536)))

def forked():
    listener, address = server()
    if os.fork() == 0:
        connection, _ = listener.accept(); connection.sendall(b'from the child'); os._exit(0)
    listener.close(); one = socket.create_connection(address)
    print('forked', one.recv(99), one.recv(99)); os.wait(); print('  gone', tried(socket.create_connection, address))

def files():
    one, other = pair()
    with open('/etc/passwd', 'rb') as file:
        text = file.read(); file.seek(0); one.sendfile(file)
    print('file', len(text) == len(other.recv(1 << 20, socket.MSG_WAITALL) if one.close() is None else b''))
    one, other = pair(); left, right = socket.socketpair()
    socket.send_fds(left, [b'x'], [other.fileno()]); other.close()
    _, descriptors, _, _ = socket.recv_fds(right, 9, 9); passed = socket.socket(fileno=descriptors[0])
    one.sendall(b'passed on'); print('  descriptor', passed.recv(99), passed.getpeername() == one.getsockname())
    copy = os.dup(passed.fileno()); passed.close(); one.sendall(b'copy'); print('  copy', os.read(copy, 99)); os.close(copy); settle(); print('  end', one.recv(1))

def addresses():
    for family, host in [(socket.AF_INET6, '::1'), (socket.AF_INET, '127.0.0.1')]:
        listener = socket.socket(family); listener.bind((host, 0)); listener.listen()
        one = socket.socket(family); one.connect(listener.getsockname()); other, peer = listener.accept()
        print('address', host, peer[0], one.getpeername()[0], one.getsockname()[0], len(peer))
    print('names', sorted({info[4][0] for info in socket.getaddrinfo('localhost', 80, socket.AF_INET)}), tried(socket.create_connection, ('no.such.name.invalid', 80)) != '')

for test in [half_closed, closed_with_rest, refused, states, options, reading, pressure, timeouts, many, edges, datagrams, forked, files, addresses]:
    try: test()
    except Exception as error: print('FAILED', test.__name__, repr(error))
