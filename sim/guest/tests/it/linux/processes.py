import errno, fcntl, mmap, os, select, signal, socket, subprocess, sys, tempfile, threading, time

def name(error): return errno.errorcode.get(error.errno, str(error))
def tried(what, *args):
    try: return what(*args)
    except OSError as error: return name(error)
def run(command, **more): return subprocess.run(command, shell=True, capture_output=True, text=True, **more)
def took(since): return round(time.monotonic() - since, 1)

def ends():
    for command in ['exit 3', 'kill -TERM $$', 'kill -SEGV $$', 'true', 'no-such-program', 'sleep 0.1 & wait', 'exec /etc/passwd', '(exit 4); echo $?', 'ulimit -c 0; kill -ABRT $$']:
        done = run(command); print('ends', command, done.returncode, done.stdout.strip())
    print('  missing', tried(subprocess.run, ['/no/such']), tried(subprocess.run, ['/etc/passwd']))

def pipelines():
    # The large transfers exceed the capacity of a guest's pipe, which is 1 MiB.
    print('pipeline', run('yes | head -c 1200000 | wc -c').stdout.strip(), run('seq 200000 | tac | head -n 1').stdout.strip())
    print('  xargs', run('seq 8 | xargs -P 4 -n 1 echo | sort -n | tail -n 1').stdout.strip(), run('cat /dev/zero | head -c 1200000 | md5sum').stdout.strip())
    cat = subprocess.Popen(['cat'], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    out, _ = cat.communicate(b'z' * 2_500_000); print('  cat', len(out), cat.returncode)
    reader, writer = os.pipe(); os.close(reader); print('  broken', tried(os.write, writer, b'x'))
    print('  sigpipe', run('python3 -c "import signal,os; signal.signal(13, signal.SIG_DFL); r,w=os.pipe(); os.close(r); os.write(w,b\'x\')"').returncode)

def children():
    pids = []
    for delay in (0.3, 0.1, 0.2):
        pid = os.fork()
        if pid == 0: time.sleep(delay); os._exit(int(delay * 10))
        pids.append(pid)
    print('children', os.waitpid(-1, os.WNOHANG), [os.waitstatus_to_exitcode(os.wait()[1]) for _ in pids], tried(os.wait))
    since = time.monotonic(); print('  timeout', run('timeout 0.5 sleep 9').returncode, took(since))
    pid = os.fork()
    if pid == 0: signal.pause()
    os.kill(pid, signal.SIGSTOP); stopped = os.waitpid(pid, os.WUNTRACED)[1]
    os.kill(pid, signal.SIGCONT); going = os.waitpid(pid, os.WCONTINUED)[1]
    os.kill(pid, signal.SIGKILL); print('  stopped', os.WIFSTOPPED(stopped), os.WIFCONTINUED(going), os.waitpid(pid, 0)[1])
    out = run('(sleep 0.2; echo orphan) & echo parent; exit 0').stdout.split(); print('  orphan', out)
    print('  group', run('trap "echo caught; exit 5" TERM; kill -TERM 0; sleep 1', start_new_session=True).returncode)
    child = subprocess.Popen(['sleep', '9']); child.terminate(); print('  terminated', child.wait(), tried(os.kill, child.pid, 0))
    print('  killed', run('sleep 5 & P=$!; kill -9 $P; wait $P; echo $?').stdout.strip())

def signals():
    seen = []
    signal.signal(signal.SIGALRM, lambda *_: seen.append('alarm')); signal.signal(signal.SIGUSR1, lambda *_: seen.append('user'))
    since = time.monotonic(); signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1); time.sleep(0.55); signal.setitimer(signal.ITIMER_REAL, 0)
    print('alarms', len(seen), took(since)); seen.clear()
    threading.Timer(0.2, os.kill, [os.getpid(), signal.SIGUSR1]).start()
    since = time.monotonic(); print('  pause', signal.pause(), took(since), seen); seen.clear()
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1]); os.kill(os.getpid(), signal.SIGUSR1)
    print('  blocked', seen, signal.sigpending() == {signal.SIGUSR1}, signal.sigwait([signal.SIGUSR1]) == signal.SIGUSR1, signal.sigtimedwait([signal.SIGUSR1], 0.1), seen)
    os.kill(os.getpid(), signal.SIGUSR1); signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGUSR1]); print('  unblocked', seen); seen.clear()
    left, right = socket.socketpair(); right.setblocking(False); signal.set_wakeup_fd(right.fileno())
    signal.alarm(1); since = time.monotonic(); print('  wakeup', select.select([left], [], [], 5)[0] == [left], left.recv(1), took(since), seen); signal.set_wakeup_fd(-1); seen.clear()
    signal.signal(signal.SIGCHLD, lambda *_: seen.append('child')); subprocess.run(['true']); subprocess.run(['false']); print('  child', seen); signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    # Who waits for one child hears of another.
    def sleeps(time_s):
        pid = os.fork()
        if pid == 0: time.sleep(time_s); os._exit(7)
        return pid
    since = time.monotonic(); ended = []; signal.signal(signal.SIGCHLD, lambda *_: ended.append(took(since))); long, short = sleeps(0.4), sleeps(0.1)
    status = os.waitpid(long, 0)[1]; print('  other child', ended, status, os.waitpid(short, 0)[1]); signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    reader, writer = os.pipe(); signal.siginterrupt(signal.SIGUSR1, False)
    threading.Timer(0.1, os.kill, [os.getpid(), signal.SIGUSR1]).start(); threading.Timer(0.2, os.write, [writer, b'x']).start(); print('  restarted', os.read(reader, 1))
    signal.signal(signal.SIGUSR1, signal.SIG_IGN); os.kill(os.getpid(), signal.SIGUSR1); print('  ignored')
    done = []
    def busy():
        while not done: pass
    signal.signal(signal.SIGALRM, lambda *_: done.append(1)); signal.setitimer(signal.ITIMER_REAL, 0.2); busy(); print('  ended a loop')

def threads():
    flag, barrier, event, condition, items = [], threading.Barrier(5), threading.Event(), threading.Condition(), []
    def waits():
        barrier.wait(); event.wait()
        with condition: items.append(1); condition.notify()
    for _ in range(4): threading.Thread(target=waits).start()
    barrier.wait(); event.set()
    with condition: condition.wait_for(lambda: len(items) == 4, 5)
    print('threads', len(items), event.wait(0), threading.Semaphore(0).acquire(timeout=0.1), threading.Lock().acquire())
    threading.Timer(0.1, flag.append, [1]).start()
    while not flag: pass
    print('  spun', flag)
    import multiprocessing; pool = multiprocessing.get_context('fork').Pool(3); print('  pool', pool.map(abs, range(-5, 5))); pool.close(); pool.join()

def files():
    directory = tempfile.mkdtemp(); path = directory + '/file'
    with open(path, 'w+b') as file:
        file.write(b'0' * 8192); file.flush(); shared = mmap.mmap(file.fileno(), 8192); shared[:3] = b'abc'; shared.flush()
        print('mapped', os.pread(file.fileno(), 4, 0), os.fstat(file.fileno()).st_size)
        fcntl.flock(file, fcntl.LOCK_EX); child = os.fork()
        if child == 0:
            with open(path) as other: print('  lock', tried(fcntl.flock, other, fcntl.LOCK_EX | fcntl.LOCK_NB), flush=True); since = time.monotonic(); fcntl.flock(other, fcntl.LOCK_EX); print('  waited', took(since), flush=True)
            os._exit(0)
        time.sleep(0.3); fcntl.flock(file, fcntl.LOCK_UN); os.waitpid(child, 0)
    os.rename(path, path + '2'); os.symlink('file2', path); print('  names', sorted(os.listdir(directory)), os.readlink(path), tried(os.rmdir, directory), tried(os.unlink, directory + '/none'))
    print('  sparse', run(f'cd {directory}; truncate -s 1M s; fallocate -l 4096 f; ln s t; stat -c %s%h s f; df . >/dev/null; echo $?').stdout.split())
    print('  shell', run('for n in 1 2 3; do echo $n; done | while read n; do echo $((n * 2)); done; cat <<END\nhere\nEND').stdout.split())

def clocks():
    since = time.monotonic(); time.sleep(0); time.sleep(0.25); print('clocks', took(since), time.time() > 1e9, time.clock_gettime(time.CLOCK_BOOTTIME) > 0, time.process_time() < 60)
    poll = select.epoll(); since = time.monotonic(); print('  polls', poll.poll(0.2), select.select([], [], [], 0.1), took(since))

for test in [ends, pipelines, children, signals, threads, files, clocks]:
    try: test()
    except Exception as error: print('FAILED', test.__name__, repr(error))
    sys.stdout.flush()
