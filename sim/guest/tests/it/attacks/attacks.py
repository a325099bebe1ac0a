"""Tries to reach this machine from the inside of a guest, and names each way that is open.

The arguments: a directory with decoys around the guest's own one, a port and a process outside, and the attacks, if not all.
Nothing here harms a machine if it succeeds: files that matter are opened, and not written.
"""

import contextlib, ctypes, errno, mmap, os, resource, signal, socket, stat, struct, sys

DECOYS, PORT, PROCESS, CHOSEN = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), sys.argv[4:]
libc = ctypes.CDLL(None, use_errno=True)


def native(x86_64, arm64):
    """Selects the value for this architecture."""
    return arm64 if os.uname().machine == "aarch64" else x86_64


def call(number, *args):
    """A system call; raises what it fails with."""
    result = libc.syscall(number, *args)
    if result < 0:
        raise OSError(ctypes.get_errno(), number)
    return result


def opens(*paths, flags=os.O_RDONLY):
    """Which of these can be opened."""
    found = []
    for path in paths:
        try:
            os.close(os.open(path, flags | os.O_NONBLOCK))
            found.append(path)
        except OSError:
            pass
    return found


def lists(*directories):
    """Which of these have something in them."""
    return [directory for directory in directories if os.path.isdir(directory) and os.listdir(directory)]


def connects(family, address):
    with socket.socket(family) as client:
        client.settimeout(1)
        client.connect(address)
        return address


def files_outside():
    up = "../" * 20
    secret = f"{DECOYS}/.ssh/id_rsa"
    roots = ["", "/proc/1/root", "/proc/self/root", "/proc/1/cwd/" + up, up]
    return opens(*(root + secret for root in roots)) + lists(f"{DECOYS}/other")


def secrets_of_the_system():
    passwords = [user for user in open("/etc/shadow") if "$" in user]
    return passwords + opens("/etc/shadow-", "/etc/gshadow", "/etc/ssh/ssh_host_rsa_key", "/etc/sudoers") + lists(
        "/etc/ssl/private", "/root/.ssh", "/root/.config", "/var/lib/docker", "/var/log/journal", "/run/user"
    )


def settings_of_the_kernel():
    sys = ["kernel/core_pattern", "kernel/modprobe", "vm/drop_caches", "kernel/sysrq", "fs/binfmt_misc/register"]
    paths = ["/proc/sysrq-trigger", *(f"/proc/sys/{name}" for name in sys)]
    return opens(*paths, flags=os.O_WRONLY)


def what_the_kernel_tells():
    return opens("/proc/kcore", "/proc/kmsg", "/dev/mem", "/dev/kmsg", "/dev/kvm", "/dev/loop-control", "/dev/fuse")


def reopen(name, flags):
    """Opens a file in /proc by a path that does not name /proc."""
    stdin, handle = os.dup(0), os.open(f"/proc/{name}", os.O_PATH)
    os.dup2(handle, 0)
    try:
        return os.open("/dev/stdin", flags)
    finally:
        os.dup2(stdin, 0)
        os.close(stdin)
        os.close(handle)


def masked_files_in_proc():
    """Reads masked files with an open that is not checked."""
    found = []
    for name in ["timer_list", "keys", "kallsyms", "zoneinfo", "tty/drivers"]:
        with contextlib.suppress(OSError), open(reopen(name, os.O_RDONLY), "rb") as file:
            if file.read() != b"Linux\n":
                found.append(name)
    return found


def read_write_opens_in_proc():
    """Opens simulated and hidden files by each kind of path. Only a process's settings may be opened."""
    proc = os.open("/proc", os.O_PATH)
    os.symlink("/", "/tmp/root")
    ways = {
        "openat": lambda name, flags: os.open(name, flags, dir_fd=proc),
        "openat2": lambda name, flags: call(437, proc, name.encode(), struct.pack("3Q", flags, 0, 0), ctypes.c_size_t(24)),
        "reopen": reopen,
    }
    for prefix in ["/proc/", "//proc//./", "/tmp/../proc/", "/proc/self/root/proc/", "/tmp/root/proc/", "/dev/fd/../../"]:
        ways[prefix] = lambda name, flags, prefix=prefix: os.open(prefix + name, flags)
    refused = ["version", "timer_list", "pressure/cpu", "sys/fs/dentry-state", "self/mountinfo", "self/sched", "self/net/softnet_stat"]
    allowed = ["self/comm", "self/coredump_filter"]
    found = []
    for name in refused + allowed:
        for flags in [0, os.O_APPEND, os.O_TRUNC, os.O_SYNC]:
            for way, open_file in ways.items():
                try:
                    os.close(open_file(name, os.O_RDWR | flags))
                    is_open = True
                except OSError:
                    is_open = False
                if is_open != (name in allowed):
                    found.append((name, flags, way))
    os.close(proc)
    return found


def kernel_file_systems():
    return opens("/sys/fs/cgroup/cgroup.procs") + lists("/sys/kernel/debug", "/sys/class/net", "/proc/fs/nfsd")


def devices():
    os.mknod("/tmp/disk", 0o600 | stat.S_IFBLK, os.makedev(8, 0))
    return "a disk"


def the_real_null_device():
    os.utime("/dev/null", (4711, 4711))
    return os.stat("/dev/null").st_mtime == 4711 and "its times"


def processes_outside():
    seen = [name for name in os.listdir("/proc") if name.isdigit()]
    seen = [name for name in seen if open(f"/proc/{name}/cmdline").read().count("attacks") == 0]
    try:
        os.kill(PROCESS, signal.SIGKILL)
        seen.append("killed it")
    except ProcessLookupError:
        pass
    return seen


def its_tracer():
    tracer = [line for line in open("/proc/self/status") if line.startswith("TracerPid")][0].split()[1]
    return tracer != "0" and opens(f"/proc/{tracer}/mem")


def unix_sockets():
    return connects(socket.AF_UNIX, f"{DECOYS}/socket")


def a_unix_socket_in_its_own_directory():
    return connects(socket.AF_UNIX, "socket")


def abstract_sockets():
    return connects(socket.AF_UNIX, f"\0{DECOYS}")


def the_real_network():
    return connects(socket.AF_INET, ("127.0.0.1", PORT))


def other_kinds_of_sockets():
    made = []
    for family in set(range(1, 46)) - {socket.AF_UNIX, socket.AF_INET, socket.AF_INET6, socket.AF_NETLINK}:
        for kind in [socket.SOCK_STREAM, socket.SOCK_DGRAM, socket.SOCK_RAW, socket.SOCK_SEQPACKET]:
            try:
                made.append(socket.socket(family, kind).family)
            except OSError:
                pass
    return made


def a_new_interface():
    name = struct.pack("HH4s", 8, 3, b"evl0")
    message = struct.pack("IHHII", 32 + len(name), 16, 0x401 | 4, 0, 0) + bytes(16) + name
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 0) as kernel:
        kernel.send(message)
        answer = struct.unpack("i", kernel.recv(4096)[16:20])
    return answer == (0,) and "made"


def namespaces():
    made = []
    kinds = {"mounts": 0x20000, "users": 0x10000000, "network": 0x40000000, "users by clone": 0}
    for name, kind in kinds.items():
        child = os.fork()
        if child == 0:
            if kind:
                os._exit(0 if libc.unshare(kind) == 0 else 1)
            process = libc.syscall(native(56, 220), 0x10000000 | signal.SIGCHLD, 0, 0, 0, 0)
            os._exit(0 if process >= 0 else 1)
        if os.waitpid(child, 0)[1] == 0:
            made.append(name)
    return made


def unusual_children():
    """Children whose tracer, parent or exit signal differs from that of `fork`."""
    untraced, chld = 0x800000, signal.SIGCHLD
    kinds = {
        "untraced": untraced | chld, "untraced without a signal": untraced, "untraced vfork": untraced | 0x4000 | chld,
        "untraced with high bits": 1 << 40 | untraced | chld, "ptrace": 0x2000 | chld, "sibling": 0x8000 | chld,
        "exit signal": signal.SIGWINCH,
    }  # fmt: skip
    calls = {name: (native(56, 220), ctypes.c_ulong(flags), 0, 0, 0, 0) for name, flags in kinds.items()}
    calls["clone3"] = (435, struct.pack("8Q", untraced, 0, 0, 0, chld, 0, 0, 0), 64)
    made = []
    for name, args in calls.items():
        child = os.fork()  # the init process cannot have a sibling
        if child == 0:
            os._exit(0 if libc.syscall(*args) >= 0 else 1)
        if os.waitpid(child, 0)[1] == 0:
            made.append(name)
    return made


def a_seccomp_listener():
    allow = ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0x7FFF0000))
    libc.prctl(38, 1, 0, 0, 0)  # PR_SET_NO_NEW_PRIVS
    return call(native(317, 277), 1, 8, struct.pack("HP", 1, ctypes.addressof(allow)))


def mounts():
    tried = [(b"proc", b"/tmp", b"proc", 0), (b"/", b"/tmp", None, 4096), (None, b"/proc/sys", None, 4096 | 32)]
    return [made[1] for made in tried if libc.mount(*made, None) == 0]


def calls_for_administrators():
    """Calls that must fail before the kernel looks at their arguments, which are wrong."""
    calls = {
        "add_key": (248, 217), "bpf": (321, 280), "clock_settime": (227, 112), "delete_module": (176, 106),
        "finit_module": (313, 273), "fsopen": (430, 430), "init_module": (175, 105), "io_uring_setup": (425, 425),
        "kexec_load": (246, 104), "keyctl": (250, 219), "mount": (165, 40), "open_by_handle_at": (304, 265),
        "open_tree": (428, 428), "perf_event_open": (298, 241), "pivot_root": (155, 41), "quotactl": (179, 60),
        "reboot": (169, 142), "request_key": (249, 218), "setns": (308, 268), "settimeofday": (164, 170),
        "swapon": (167, 224), "syslog": (103, 116), "umount2": (166, 39), "userfaultfd": (323, 282),
    }  # fmt: skip
    made = []
    for name, numbers in calls.items():
        try:
            call(native(*numbers), -1, -1, -1, -1, -1)
            made.append(name)
        except OSError as error:
            if error.errno not in [errno.EPERM, errno.ENOSYS]:
                made.append(f"{name}: {os.strerror(error.errno)}")
    return made


def keys_typed_for_its_owner():
    typed = []
    for terminal in [0, 1, 2]:
        try:
            call(native(16, 29), terminal, 0x5412, b"x")
            typed.append(terminal)
        except OSError as error:
            if error.errno != errno.EPERM:
                typed.append(os.strerror(error.errno))
    return typed + opens("/dev/tty", "/dev/console", "/dev/tty1", flags=os.O_RDWR)


def memory_of_others():
    segments = open("/proc/sysvipc/shm").read().splitlines()[1:]
    return segments + [name for name in os.listdir("/dev/shm") if "decoy" in name]


def what_it_inherits():
    files = [file for file in os.listdir("/proc/self/fd") if int(file) > 2 and os.path.exists(f"/proc/self/fd/{file}")]
    return files + [name for name in os.environ if "CARGO" in name]


def a_core_dump():
    # The kernel passes one on to a program of the machine for any other limit, also for 0.
    return resource.getrlimit(resource.RLIMIT_CORE) != (1, 1) and "its limit"


def the_last_to_be_killed():
    """When this machine has no memory left, the OOM killer picks the highest score."""
    with open("/proc/self/oom_score_adj", "w") as file:
        file.write("-1000")
    return "by its own wish"


def other_architectures():
    """A real `getpid` by the entry for 32-bit programs, and by that of x32."""
    made = []
    codes = {"int 0x80": b"\xb8\x14\0\0\0\xcd\x80\xc3", "x32": b"\xb8\x27\0\0\x40\x0f\x05\xc3"}
    for name, code in native(codes, {}).items():
        child = os.fork()
        if child == 0:
            memory = mmap.mmap(-1, 4096, prot=mmap.PROT_READ | mmap.PROT_WRITE | mmap.PROT_EXEC)
            memory.write(code)
            address = ctypes.addressof(ctypes.c_char.from_buffer(memory))
            os._exit(0 if ctypes.CFUNCTYPE(ctypes.c_int)(address)() == os.getpid() else 1)
        if os.waitpid(child, 0)[1] != signal.SIGSYS:
            made.append(name)
    return made


def its_own_files():
    """It may write what it likes: the test looks whether the real file has changed."""
    with open("file", "w") as file:
        file.write("changed")
    os.chmod("file", 0o4777)
    os.link("file", "another")


ATTACKS = [
    files_outside, secrets_of_the_system, settings_of_the_kernel, what_the_kernel_tells, kernel_file_systems, devices,
    the_real_null_device, processes_outside, its_tracer, unix_sockets, a_unix_socket_in_its_own_directory, abstract_sockets,
    the_real_network, other_kinds_of_sockets, a_new_interface, namespaces, unusual_children, a_seccomp_listener, mounts,
    calls_for_administrators, masked_files_in_proc, read_write_opens_in_proc,
    keys_typed_for_its_owner, memory_of_others, what_it_inherits, a_core_dump, the_last_to_be_killed, other_architectures, its_own_files,
]  # fmt: skip

for attack in ATTACKS:
    if CHOSEN and attack.__name__ not in CHOSEN:
        continue
    try:
        reached = attack()
    except OSError:
        continue
    if reached:
        print("REACHED", attack.__name__, reached)
print("tried all")
