import ctypes, errno, fcntl, os, select, signal, socket, struct, sys, threading, time

libc = ctypes.CDLL(None, use_errno=True)
def name(error): return errno.errorcode.get(error.errno, str(error))
def tried(what, *args):
    try: return what(*args)
    except OSError as error: return name(error)
def raw(result): return result if result >= 0 else errno.errorcode[ctypes.get_errno()]
def took(since): return round(time.monotonic() - since, 1)
def settle(): time.sleep(0.05)
def server(reuse=False, address=('127.0.0.1', 0)):
    listener = socket.socket()
    if reuse: listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    listener.bind(address); listener.listen()
    return listener, listener.getsockname()
def served(**more):
    listener, address = server(**more); one = socket.create_connection(address); other, _ = listener.accept(); listener.close()
    return one, other, address

def needless_addresses():
    one, other, address = served(); one.sendall(b'abc'); settle()
    print('no address', other.recvfrom(2), other.recvmsg(9)[3], one.sendto(b'xy', address), one.sendmsg([b'z'], [], 0, address)); settle(); print('  came', other.recv(9))

def arrivals():
    for family, address, level, asks, kind in [(socket.AF_INET, '127.0.0.1', socket.IPPROTO_IP, 8, 8), (socket.AF_INET6, '::1', socket.IPPROTO_IPV6, 49, 50)]:
        one, other = [socket.socket(family, socket.SOCK_DGRAM) for _ in '12']; one.setsockopt(level, asks, 1); one.bind((address, 0)); other.sendto(b'abc', one.getsockname()); settle()
        print('arrival', [(data, more == [(level, kind, more[0][2])], more[0][2]) for data, more, _, _ in [one.recvmsg(9, 99)]])
    one, other = [socket.socket(family, socket.SOCK_DGRAM) for family in (socket.AF_INET, socket.AF_INET6)]; other.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
    one.bind(('', 0)); print('  port of both', tried(other.bind, ('::', one.getsockname()[1])))

def used_ports():
    def again(address, reuse):
        try: server(reuse, address)[0].close(); return 'free'
        except OSError as error: return name(error)
    one, other, address = served(); other.close(); settle(); one.close(); settle(); print('port after the server closed', again(address, False))
    one, other, address = served(); one.close(); settle(); other.close(); settle(); print('  after the client', again(address, False))
    one, other, address = served(reuse=True); print('  in use', again(address, False), again(address, True)); other.close(); settle(); one.close(); settle(); print('  after it', again(address, False), again(address, True))
    listener, address = server(True); print('  listening', again(address, True)); listener.close(); print('  unused', again(address, False))

def time_left():
    one, other = socket.socketpair(); time_of = lambda *parts: (ctypes.c_long * 2)(*parts); show = lambda left, unit: round(left[0] + left[1] / unit, 1)
    bits = (ctypes.c_ulong * 16)(); bits[one.fileno() // 64] = 1 << one.fileno() % 64; left = time_of(3, 0); threading.Timer(0.3, other.send, [b'x']).start()
    print('left of select', libc.select(one.fileno() + 1, bits, None, None, left), show(left, 1e6)); left = time_of(0, 100_000); print('  of all', libc.select(0, None, None, None, left), left[:])
    signal.signal(signal.SIGALRM, lambda *_: None); signal.siginterrupt(signal.SIGALRM, True); left = time_of(1, 0)
    signal.setitimer(signal.ITIMER_REAL, 0.2); print('  interrupted', raw(libc.select(0, None, None, None, left)), show(left, 1e6))
    signal.setitimer(signal.ITIMER_REAL, 0.2); print('  sleep', raw(libc.nanosleep(time_of(1, 0), left)), show(left, 1e9), raw(libc.nanosleep(time_of(0, 2_000_000_000), left)), raw(libc.nanosleep(time_of(-1, 0), left)))
    signal.alarm(3); time.sleep(0.3); print('  alarm', signal.alarm(9)); time.sleep(0.6); print('  later', signal.alarm(0), signal.getitimer(signal.ITIMER_VIRTUAL))

def with_a_timeout():
    signal.signal(signal.SIGALRM, lambda *_: None); signal.siginterrupt(signal.SIGALRM, False); one, other, _ = served(); buffer = ctypes.create_string_buffer(9)
    threading.Timer(0.3, other.send, [b'x']).start(); signal.setitimer(signal.ITIMER_REAL, 0.1); since = time.monotonic(); print('made again', raw(libc.recv(one.fileno(), buffer, 9, 0)), took(since))
    one.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack('ll', 1, 0)); signal.setitimer(signal.ITIMER_REAL, 0.1); since = time.monotonic(); print('  not with a timeout', raw(libc.recv(one.fileno(), buffer, 9, 0)), took(since))

def half_a_letter():
    libc.prctl(15, 'ééééééééé'.encode()); print('name', open('/proc/self/comm', 'rb').read())
    signal.signal(signal.SIGALRM, lambda *_: print('  alarm')); signal.setitimer(signal.ITIMER_REAL, 0.1); signal.pause()
    pid = os.fork()
    if pid == 0: signal.pause()
    os.kill(pid, signal.SIGTERM); print('  ended', os.waitpid(pid, 0)[1])

def polled(sock): poll = select.poll(); poll.register(sock, select.POLLIN | select.POLLRDHUP); return [mask for _, mask in poll.poll(0)]
def reset(sock): sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0)); sock.close(); settle()
def connecting(): one = socket.socket(); one.setblocking(False); return one
def error(sock): return errno.errorcode.get(sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR), 0)

def refused_again():
    def again(sock, address): result = tried(sock.connect, address); settle(); return result
    listener, address = server(); listener.close(); one = connecting(); print('refused', [again(one, address) for _ in range(5)], error(one))
    one = connecting(); again(one, address); print('  told', error(one), [again(one, address) for _ in range(4)])
    one = connecting(); again(one, address); error(one); one.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1); listener, _ = server(True, address)
    print('  listener present', [again(one, address) for _ in range(4)], one.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE))
    one, other, address = served(); reset(other); print('  reset', tried(one.connect, address), error(one), tried(one.connect, address))

def bound_only():
    free = lambda: socket.socket(); one, two, three = free(), free(), free(); one.bind(('127.0.0.1', 0)); address = one.getsockname()
    print('bound', tried(free().connect, address), tried(two.bind, address)); [sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1) for sock in (one, two, three)]
    print('  both', tried(two.bind, address), tried(two.listen), tried(one.listen), tried(three.bind, address)); two.close(); print('  left', tried(one.listen), tried(free().connect, address))

def waiting_to_be_accepted():
    listener = socket.socket(); listener.bind(('127.0.0.1', 0)); listener.listen(5); clients = [connecting() for _ in range(9)]
    for client in clients: tried(client.connect, listener.getsockname())
    settle(); print('backlog', len(select.select([], clients, [], 0)[1])); listener.close(); settle(); print('  never accepted', tried(clients[0].recv, 1))

def no_connection():
    one, other, _ = served(); reset(other); print('reset', tried(one.getpeername), tried(one.shutdown, socket.SHUT_RDWR), tried(socket.socket().shutdown, socket.SHUT_WR))
    one, other, _ = served(); one.sendall(b'question'); settle(); other.recv(1); other.sendall(b'answer'); other.close(); settle(); print('  answered before all was read', one.recv(9), tried(one.recv, 9))
    one, other, _ = served(); other.shutdown(socket.SHUT_RD); one.sendall(b'unheard'); settle(); other.sendall(b'answer'); settle(); print('  reads no more', one.recv(9), polled(one), tried(one.send, b'more'))

def wrong_options():
    for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM:
        one = socket.socket(socket.AF_INET, kind); print('options', [(tried(one.setsockopt, *name, 1), tried(one.getsockopt, *name)) for name in [(1, 999), (6, 999), (0, 999), (99, 1), (41, 26), (1, 3), (6, 1), (0, 2)]])
    one = socket.socket(); print('  short', raw(libc.bind(one.fileno(), struct.pack('H14x', 2), 8)), [raw(libc.read(sock.fileno(), None, 0)) for sock in served()[:2]]); print('  values', tried(one.setsockopt, 6, 5, 0), tried(one.setsockopt, 1, 13, b'1234'), tried(one.setsockopt, 6, 13, b'none'))
    one = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); print('  datagrams', tried(one.sendto, b'x', ('255.255.255.255', 9)), tried(one.sendto, b'x', ('127.0.0.1', 0)))
    print('  interface', socket.inet_ntoa(fcntl.ioctl(one, 0x8915, struct.pack('256s', b'lo'))[20:24]), tried(fcntl.ioctl, one, 0x8915, struct.pack('256s', b'none')))

def pending():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1]); os.kill(os.getpid(), signal.SIGUSR1); print('pending', signal.sigtimedwait([signal.SIGUSR1], 0).si_signo, signal.sigtimedwait([signal.SIGUSR1], 0))

for test in [needless_addresses, used_ports, time_left, with_a_timeout, half_a_letter, refused_again, bound_only, waiting_to_be_accepted, no_connection, wrong_options, pending, arrivals]:
    try: test()
    except Exception as error: print('FAILED', test.__name__, repr(error))
    sys.stdout.flush()
