import asyncio, ctypes, errno, fcntl, mmap, multiprocessing, os, select, signal, socket, struct, sys, tempfile, threading, time

libc = ctypes.CDLL(None, use_errno=True)
os.chdir(tempfile.mkdtemp())
def name(error): return errno.errorcode.get(error.errno, str(error))
def tried(what, *args):
    try: return what(*args)
    except OSError as error: return name(error)
def took(since): return round(time.monotonic() - since, 1)
def child(work):
    pid = os.fork()
    if pid == 0:
        try: work()
        except BaseException as error: print('CHILD', repr(error))
        sys.stdout.flush(); os._exit(0)
    return pid

def fifos():
    os.mkfifo('fifo'); since = time.monotonic()
    child(lambda: (time.sleep(0.2), open('fifo', 'w').write('through')))
    print('fifo', open('fifo').read(), took(since)); os.wait()
    reader = os.open('fifo', os.O_RDONLY | os.O_NONBLOCK); print('  without writer', os.read(reader, 1), select.select([reader], [], [], 0)[0] == [reader])
    os.close(reader); print('  without reader', tried(os.open, 'fifo', os.O_WRONLY | os.O_NONBLOCK))

def unix():
    listener = socket.socket(socket.AF_UNIX); listener.bind('socket'); one = socket.socket(socket.AF_UNIX)
    print('unix', tried(one.connect, 'socket'), tried(one.connect, 'missing'))
    listener.listen(); one.connect('socket'); other, peer = listener.accept()
    pid, uid, _ = struct.unpack('3i', other.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)); print('  peer', pid == os.getpid(), uid == os.getuid(), repr(peer))
    left, right = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    left.bind('\0abstract'); right.sendto(b'datagram', '\0abstract'); print('  abstract', left.recvfrom(99))
    since = time.monotonic(); child(lambda: (time.sleep(0.2), one.sendall(b'late'))); print('  waits', other.recv(9), took(since)); os.wait()

def locks():
    file = open('lock', 'w+'); fcntl.lockf(file, fcntl.LOCK_EX); since = time.monotonic()
    def waits(): fcntl.lockf(open('lock', 'r+'), fcntl.LOCK_EX); print('locked', took(since))
    child(waits); time.sleep(0.3); fcntl.lockf(file, fcntl.LOCK_UN); os.wait()
    # Each process locks one byte and requests the other's: the second request gets EDEADLK.
    def second(): other = open('lock', 'r+'); fcntl.lockf(other, fcntl.LOCK_EX, 1, 1); time.sleep(0.2); print('  other', tried(fcntl.lockf, other, fcntl.LOCK_EX, 1, 0), took(since), flush=True)
    fcntl.lockf(file, fcntl.LOCK_EX, 1, 0); since = time.monotonic(); child(second); time.sleep(0.1)
    print('  own', tried(fcntl.lockf, file, fcntl.LOCK_EX, 1, 1), took(since), flush=True); os.wait(); file.close()
    # Waiters acquire the lock in FIFO order, even if its holder just exits.
    def holds(n): time.sleep(n / 10); file = open('lock', 'r+'); fcntl.flock(file, fcntl.LOCK_EX); print('  turn', n, took(since), flush=True); time.sleep(0.4)
    since = time.monotonic(); [child(lambda n=n: holds(n)) for n in [3, 1, 2]]; [os.wait() for _ in range(3)]
    semaphore, value, queue = multiprocessing.Semaphore(0), multiprocessing.Value('i', 0), multiprocessing.Queue()
    def works(n):
        semaphore.acquire()
        for _ in range(100):
            with value.get_lock(): value.value += 1
        queue.put(n)
    processes = [multiprocessing.get_context('fork').Process(target=works, args=[n]) for n in range(3)]
    for process in processes: process.start()
    time.sleep(0.1); print('  shared', value.value); [semaphore.release() for _ in processes]
    print('  done', sorted(queue.get() for _ in processes), value.value); [process.join() for process in processes]
    memory = mmap.mmap(-1, 4096); child(lambda: memory.write(b'written')); os.wait(); print('  memory', memory[:7])

def descriptors():
    event = os.eventfd(0); threading.Timer(0.1, os.eventfd_write, [event, 5]).start(); print('eventfd', os.eventfd_read(event))
    timer = libc.timerfd_create(1, 0); libc.timerfd_settime(timer, 0, struct.pack('4q', 0, 100_000_000, 0, 200_000_000), None)
    poll = select.epoll(); poll.register(timer, select.EPOLLIN); since = time.monotonic(); poll.poll(); first = took(since); time.sleep(0.25)
    print('  timer', first, struct.unpack('q', os.read(timer, 8))[0], tried(os.read, timer, 4)); os.close(timer)
    mask = ctypes.c_uint64(1 << signal.SIGUSR2 - 1); signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2])
    signals = libc.signalfd(-1, ctypes.byref(mask), 0); poll = select.epoll(); poll.register(signals, select.EPOLLIN)
    threading.Timer(0.1, os.kill, [os.getpid(), signal.SIGUSR2]).start(); print('  signal', [mask for _, mask in poll.poll(2)], os.read(signals, 128)[0])
    pid = child(lambda: time.sleep(0.2)); process = os.pidfd_open(pid); since = time.monotonic()
    print('  process', select.select([process], [], [], 5)[0] == [process], took(since), os.waitid(os.P_PIDFD, process, os.WEXITED).si_pid == pid)
    watch = libc.inotify_init1(0); libc.inotify_add_watch(watch, b'.', 0x100); threading.Timer(0.1, lambda: open('created', 'w').close()).start()
    print('  file', os.read(watch, 4096)[16:23])
    reader, writer = os.pipe(); fcntl.fcntl(writer, 1031, 65536); os.set_blocking(writer, False); sent = 0
    try:
        while True: sent += os.write(writer, b'x' * 4096)
    except BlockingIOError: print('  pipe', sent, select.select([], [writer], [], 0)[1]); os.read(reader, 8192); print('  room', select.select([], [writer], [], 0)[1] == [writer])

async def concurrently():
    async def echo(reader, writer):
        while data := await reader.readline(): writer.write(data.upper())
        writer.close()
    server = await asyncio.start_server(echo, '127.0.0.1', 0); port = server.sockets[0].getsockname()[1]
    async def ask(n):
        reader, writer = await asyncio.open_connection('127.0.0.1', port); writer.write(f'line {n}\n'.encode()); answer = await reader.readline(); writer.close(); return answer
    print('asyncio', sorted(await asyncio.gather(*[ask(n) for n in range(20)]))[-1])
    process = await asyncio.create_subprocess_shell('cat; exit 3', stdin=-1, stdout=-1); out, _ = await process.communicate(b'piped'); print('  process', out, process.returncode)
    loop = asyncio.get_running_loop(); print('  thread', await loop.run_in_executor(None, time.sleep, 0.1))
    try: await asyncio.wait_for(asyncio.sleep(9), 0.2)
    except asyncio.TimeoutError: print('  timeout')
    caught = asyncio.Event(); loop.add_signal_handler(signal.SIGTERM, caught.set); os.kill(os.getpid(), signal.SIGTERM); await caught.wait(); print('  signal')

def limits():
    import resource; resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64)); files = []
    try:
        while True: files.append(socket.socket())
    except OSError as error: print('limits', name(error), len(files) > 40)
    for file in files: file.close()
    print('  names', os.uname().sysname, socket.gethostname() != '', os.cpu_count() >= 1, os.getppid() >= 0, os.path.exists('/proc/self/exe'))

for test in [fifos, unix, locks, descriptors, lambda: asyncio.run(concurrently()), limits]:
    try: test()
    except Exception as error: print('FAILED', repr(error))
    sys.stdout.flush()
