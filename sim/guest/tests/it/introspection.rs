//! Tests of what a guest observes about its host through /proc, netlink and other kernel
//! interfaces.

use squall_guest::settings::GuestUser;

use crate::harness::{GuestHost, RunOptions, assert_logged, run_for, run_twice};

/// Reads the same /proc file with each of Linux's read syscalls.
const READS: &str = "import os
def opened(): return os.open('/proc/self/stat', os.O_RDONLY)
whole = os.read(opened(), 4096)
def pieces(read, rooms):
    buffers = [bytearray(n) for n in rooms]
    length = read(buffers)
    return b''.join(buffers)[:length]
file = opened()
parts = b''
while part := os.read(file, 10): parts += part
def sent():
    read, write = os.pipe()
    os.sendfile(write, opened(), 0, 4096)
    return os.read(read, 4096)
def spliced():
    read, write = os.pipe()
    os.splice(opened(), write, 4096)
    return os.read(read, 4096)
ways = {
    'read': parts,
    'readv': pieces(lambda to: os.readv(opened(), to), [1, 7, 4096]),
    'preadv': pieces(lambda to: os.preadv(opened(), to, 0), [3, 4096]),
    'preadv2': pieces(lambda to: os.preadv(opened(), to, 0, os.RWF_HIPRI), [4096]),
    'pread': os.pread(opened(), 4096, 0),
    'sendfile': sent(), 'splice': spliced(),
}
print('differ', [way for way, said in ways.items() if said != whole], len(whole) > 50)
";

#[test]
#[needs(GUESTS, PYTHON)]
fn proc_file_is_identical_through_every_read_syscall() {
    let lines = run_twice(&[GuestHost("one", &["python3", "-c", READS])]);
    assert_logged(&lines, "differ [] True");
}

const SERVER: &str = "import os, socket, struct, subprocess, time
listener = socket.create_server(('', 80)); udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); udp.bind(('', 53))
six = socket.create_server(('', 81), family=socket.AF_INET6)
def own(name): return [line.split()[9] for line in open(f'/proc/net/{name}').readlines()[1:]]
links = [os.readlink(f'/proc/self/fd/{s.fileno()}') for s in (listener, udp, six)]
print('links', links == [f'socket:[{own(name)[0]}]' for name in ('tcp', 'udp', 'tcp6')])
print('number', links[0] == f'socket:[{os.fstat(listener.fileno()).st_ino}]')
def run(*command): print(command[0], subprocess.run(command, capture_output=True, text=True).stdout.split())
run('ss', '-tlnpH', 'sport = 80')
run('fuser', '80/tcp')
run('ip', '-br', 'address')
run('ip', 'route')
print('names', socket.if_nameindex(), socket.if_indextoname(2), socket.if_nametoindex('eth0'))
netlink = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 0)
netlink.bind((0, 0))
netlink.sendto(struct.pack('IHHIIB', 17, 22, 0x301, 7, 0, 2), (0, 0))
answer, peer = netlink.recvfrom(4096, socket.MSG_DONTWAIT)
print('asked', len(answer) > 100, peer, netlink.getsockname()[0] == os.getpid())
";

#[test]
#[needs(GUESTS, FUSER, IPROUTE, PYTHON)]
fn ss_fuser_and_ip_see_emulated_sockets_and_interfaces() {
    let hosts = [GuestHost("one", &["python3", "-u", "-c", SERVER])];
    let lines = run_twice(&hosts);
    for output in [
        "links True",
        "number True",
        "users:((\"python3\",pid=",
        "'eth0', 'UP', '10.0.0.2/16'",
        "'default', 'via', '10.0.0.1', 'dev', 'eth0'",
        "names [(1, 'lo'), (2, 'eth0')] eth0 2",
        "asked True (0, 0) True",
    ] {
        assert_logged(&lines, output);
    }
}

#[test]
#[needs(GUESTS, ROOT)]
fn guest_runs_as_configured_user() {
    let options =
        RunOptions { user: Some(GuestUser { uid: 65_534, gid: 65_534 }), ..RunOptions::default() };
    let script = "id -u; id -g; grep CapEff /proc/self/status; touch /etc/passwd || echo refused; touch /tmp/own && echo own";
    let test_run = run_for(0, options, &[GuestHost("one", &["sh", "-c", script])]);
    let all = test_run.lines.join("\n");
    for output in ["one: 65534", "CapEff:\t0000000000000000", "refused", "own"] {
        assert!(all.contains(output), "{all}");
    }
}

/// Two multithreaded processes share a robust mutex, which passes to a waiter when its owner dies.
const LOCKS: &str = "
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
static pthread_mutex_t *lock;
static int *count;
static void *work(void *nothing) {
    for (int times = 0; times < 20; times++) {
        pthread_mutex_lock(lock);
        int old = *count;
        usleep(100);
        *count = old + 1;
        pthread_mutex_unlock(lock);
    }
    return nothing;
}
int main(void) {
    pthread_mutexattr_t how;
    setlinebuf(stdout);
    lock = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    count = (int *)(lock + 1);
    pthread_mutexattr_init(&how);
    pthread_mutexattr_setpshared(&how, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&how, PTHREAD_MUTEX_ROBUST);
    pthread_mutexattr_setprotocol(&how, PROTOCOL);
    printf(\"made %d\\n\", pthread_mutex_init(lock, &how));
    int child = fork();
    pthread_t threads[2];
    for (int each = 0; each < 2; each++) pthread_create(&threads[each], 0, work, 0);
    for (int each = 0; each < 2; each++) pthread_join(threads[each], 0);
    if (!child) {
        while (!count[2]) usleep(1000);
        pthread_mutex_lock(lock);
        count[1] = 1;
        usleep(100000);
        _exit(0);
    }
    count[2] = 1;
    while (!count[1]) usleep(1000);
    printf(\"died %d\\n\", pthread_mutex_lock(lock) == EOWNERDEAD);
    pthread_mutex_consistent(lock);
    printf(\"count %d\\n\", *count);
    pthread_mutex_unlock(lock);
    return 0;
}
";

#[test]
#[needs(GUESTS)]
fn robust_and_pi_mutexes_survive_owner_death() {
    let home = tempfile::tempdir().unwrap();
    let source = home.path().join("locks.c");
    for protocol in ["PTHREAD_PRIO_INHERIT", "PTHREAD_PRIO_NONE"] {
        std::fs::write(&source, LOCKS.replace("PROTOCOL", protocol)).unwrap();
        let program = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(protocol);
        let mut compiler = std::process::Command::new("cc");
        let built = compiler.arg("-pthread").args([&source, &"-o".into(), &program]).status();
        assert!(built.unwrap().success());
        let lines = run_twice(&[GuestHost("one", &[&program.display().to_string()])]);
        for output in ["made 0", "died 1", "count 80"] {
            assert_logged(&lines, output);
        }
    }
}
