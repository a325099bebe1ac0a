#!/usr/bin/env python3
"""Runs HAProxy and the emulator with the same configuration and servers; compares logs, responses and statistics.

Run manually (the emulator targets HAProxy 2.6, as in Debian bookworm):

    apt-get install haproxy
    cargo build --bin squall-service --features all
    python3 services/emulators/haproxy/differential/compare.py [NAME...]

SQUALL_SERVICE overrides the path of squall-service (default: the debug build).
Exit status 0 when nothing differs. Dates, ports, times and byte counts of the statistics page are
masked; line order is preserved, except for lines that two health checks log simultaneously.
"""
import os, re, signal, socket, subprocess, sys, threading, time, urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.abspath(os.path.join(HERE, "../../../.."))
TARGET = os.environ.get("CARGO_TARGET_DIR", os.path.join(ROOT, "target"))
NODE = os.environ.get("SQUALL_SERVICE", os.path.join(TARGET, "debug/squall-service"))
FRONT, STATS, A, B, DNS = 24001, 24002, 24003, 24004, 24005

HEAD = f"""
global
    log stdout format raw local0
    maxconn 256
    nbthread 1
defaults
    mode tcp
    log global
    option tcplog
    timeout connect 2s
    timeout client 3s
    timeout server 3s
listen stats
    mode http
    bind 127.0.0.1:{STATS}
    stats enable
    stats uri /stats
    stats show-legends
    no log
"""


class Server:
    """An echo server that prefixes responses with its letter. `mode` selects its health check response."""

    def __init__(self, port, letter):
        self.port, self.letter, self.mode, self.listener, self.clients = port, letter, "echo", None, []

    def start(self):
        self.listener = socket.create_server(("127.0.0.1", self.port), reuse_port=False)
        threading.Thread(target=self.serve, args=(self.listener,), daemon=True).start()

    def stop(self):
        if self.listener:
            self.listener.shutdown(socket.SHUT_RDWR)
            self.listener.close()
            self.listener = None
        for client in self.clients:
            try:
                client.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass
            client.close()
        self.clients = []

    def serve(self, listener):
        while True:
            try:
                client, _ = listener.accept()
            except OSError:
                return
            self.clients.append(client)
            threading.Thread(target=self.talk, args=(client,), daemon=True).start()

    def talk(self, client):
        try:
            while data := client.recv(4096):
                if data.startswith(b"\0\0\0") or data.startswith(b"OPTIONS") or data.startswith(b"HEAD"):
                    client.sendall(self.health(data))
                elif data == b"reset":
                    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
                    client.close()
                    return
                elif data == b"silence":
                    time.sleep(30)
                else:
                    client.sendall(self.letter + data)
            client.close()
        except OSError:
            pass

    def health(self, data):
        if data.startswith(b"\0"):
            if self.mode == "echo":
                return b"R\0\0\0\x08\0\0\0\0"
            return b"E\0\0\0\x2dSFATAL\0C57P03\0Mthe database system is starting up\0\0"
        status = b"200 OK" if self.mode == "echo" else b"503 Service Unavailable"
        return b"HTTP/1.1 " + status + b"\r\nContent-Length: 0\r\n\r\n"


class Fixture:
    def __init__(self, program, config):
        self.a, self.b = Server(A, b"a"), Server(B, b"b")
        self.a.start()
        self.b.start()
        path = "/tmp/compare.cfg"
        with open(path, "w") as file:
            file.write(HEAD + config)
        command = ["haproxy", "-f", path] if program == "haproxy" else [NODE, "haproxy", "-f", path]
        self.lines, self.seen = [], []
        # HAProxy logs to both stdout and stderr. squall-service's diagnostics are not compared.
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                        env={**os.environ, "RUST_LOG": "off"})
        threading.Thread(target=self.collect, daemon=True).start()
        time.sleep(1.2)

    def collect(self):
        for line in self.process.stdout:
            self.lines.append(line.rstrip("\n"))

    def end(self):
        self.a.stop()
        self.b.stop()
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()
        time.sleep(0.1)

    def note(self, *what):
        self.seen.append(" ".join(str(part) for part in what))

    def connect(self):
        return socket.create_connection(("127.0.0.1", FRONT), timeout=15)

    def request(self, data=b"x", half=False):
        """Sends `data`, reads one response and closes the connection."""
        begun = time.time()
        try:
            with self.connect() as client:
                client.sendall(data)
                if half:
                    client.shutdown(socket.SHUT_WR)
                answer = client.recv(100)
                if half:
                    answer += client.recv(100)
        except OSError as error:
            answer = type(error).__name__
        self.note("request", data, answer, f"{round(time.time() - begun)} s")
        time.sleep(0.05)

    def csv(self, *without):
        url = f"http://127.0.0.1:{STATS}/stats;csv"
        text = urllib.request.urlopen(url, timeout=5).read().decode()
        lines = text.splitlines()
        header = lines[0][2:].split(",")
        self.note("csv header", lines[0])
        for line in lines[1:]:
            if not line:
                continue
            row = dict(zip(header, line.split(",")))
            if row["pxname"] == "stats":
                # This proxy counts the statistics requests themselves, whose sizes differ.
                row = {column: row[column] for column in FIXED}
            # Timings and the counters of HAProxy's modules vary between runs.
            for column in [*header[header.index("-"):], *TIMED, *without]:
                row.pop(column, None)
            self.note("csv", {key: value for key, value in row.items() if value})


TIMED = ["lastchg", "downtime", "check_duration", "rate", "rate_max", "conn_rate", "conn_rate_max", "lastsess",
         "qtime", "ctime", "rtime", "ttime", "qtime_max", "ctime_max", "rtime_max", "ttime_max",
         # HTTP connection pool counters and aggregates that the emulator does not track.
         "used_conn_cur", "need_conn_est", "agg_server_status", "agg_server_check_status", "agg_check_status",
         "srv_icur", "idle_conn_cur", "safe_conn_cur"]


FIXED = ["pxname", "svname", "slim", "dreq", "ereq", "status", "weight", "act", "bck", "pid", "iid", "sid", "type",
         "rate_lim", "hrsp_4xx", "mode", "algo", "cookie"]


def mask(line):
    line = re.sub(r"\(\d+\) : ", "(PID) : ", line)
    line = re.sub(r"127\.0\.0\.1:\d+ \[[^]]*\]", "CLIENT [DATE]", line)
    line = re.sub(r" (-?\d+)/(-?\d+)/(\d+) (\d+) ", times, line)
    line = re.sub(r"check duration: \d+ms", "check duration: Nms", line)
    return line


def times(match):
    """Rounds the timers to 300 ms steps, which is enough to detect a timeout."""
    parts = [str(round(int(part) / 300)) if int(part) >= 0 else "-1" for part in match.groups()[:3]]
    return f" {'/'.join(parts)} {match.group(4)} "


LISTEN = f"listen db\n    bind 127.0.0.1:{FRONT}\n"
PAIR = f"    server a 127.0.0.1:{A} check inter 300\n    server b 127.0.0.1:{B} check inter 300\n"


def round_robin(fixture):
    for _ in range(4):
        fixture.request()
    fixture.request(b"half", half=True)
    fixture.csv()


def server_dies(fixture):
    held = fixture.connect()
    held.sendall(b"x")
    fixture.note("held", held.recv(10))
    fixture.a.stop()
    fixture.request()
    fixture.request()
    time.sleep(1.5)
    fixture.request()
    fixture.note("held then", held.recv(10))
    held.close()
    fixture.a.start()
    time.sleep(1.2)
    fixture.request()
    fixture.request()
    fixture.csv()


def both_die(fixture):
    fixture.a.stop()
    fixture.b.stop()
    time.sleep(1.5)
    fixture.request()
    fixture.csv()


def no_checks_dead(fixture):
    fixture.a.stop()
    for _ in range(3):
        fixture.request()
    fixture.b.stop()
    fixture.request()
    # The client's data may arrive before or after the connection fails.
    fixture.csv("bin")


def sick(fixture):
    fixture.a.mode = "sick"
    time.sleep(1.5)
    fixture.csv()
    fixture.a.mode = "echo"
    time.sleep(1.2)
    fixture.csv()


def shutdown_sessions(fixture):
    # Connect one at a time: concurrent connections can reach the balancer in either order.
    held = []
    for _ in range(2):
        client = fixture.connect()
        held.append(client)
        client.sendall(b"x")
        fixture.note("held", client.recv(10))
    fixture.a.mode = "sick"
    time.sleep(1.6)
    for client in held:
        client.settimeout(0.2)
        try:
            fixture.note("held then", client.recv(10))
        except OSError as error:
            fixture.note("held then", type(error).__name__)
        client.close()
    time.sleep(0.1)


def retrying(fixture):
    """One session is between retries when its server goes down; a second session arrives later."""
    fixture.a.stop()
    held = fixture.connect()
    held.sendall(b"x")
    time.sleep(0.2)
    fixture.b.mode = "sick"
    time.sleep(0.7)
    fixture.a.start()
    held.settimeout(1.5)
    while answer := held.recv(10):
        fixture.note("held then", answer)
        if answer == b"ay":
            break
        held.sendall(b"y")
    held.close()
    fixture.request()
    time.sleep(0.1)


def queued(fixture):
    """One session holds the only connection slot and another is queued when the server goes down."""
    clients = []
    for _ in range(2):
        clients.append(fixture.connect())
        clients[-1].sendall(b"x")
        time.sleep(0.15)
    fixture.b.mode = "sick"
    time.sleep(1.2)
    for client in clients:
        client.settimeout(0.5)
        for _ in range(2):
            try:
                fixture.note("then", client.recv(10))
            except OSError as error:
                fixture.note("then", type(error).__name__)
        client.close()
    time.sleep(0.1)


def ends(fixture):
    fixture.request(b"reset")
    fixture.request(b"silence")
    client = fixture.connect()
    client.sendall(b"x")
    client.recv(10)
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
    client.close()
    time.sleep(0.2)
    client = fixture.connect()
    client.sendall(b"x")
    client.recv(10)
    fixture.note("silent client", client.recv(10))
    client.close()
    time.sleep(0.2)
    fixture.connect().close()
    time.sleep(0.2)
    fixture.csv()


def queue(fixture):
    held = fixture.connect()
    held.sendall(b"x")
    fixture.note("held", held.recv(10))
    # Connect at intervals: squall-service's threads may accept simultaneous clients in either order.
    waiting = []
    for _ in range(2):
        waiting.append(fixture.connect())
        time.sleep(0.15)
    held.close()
    for client in waiting[:1]:
        client.sendall(b"y")
        fixture.note("then", client.recv(10))
    client = fixture.connect()
    time.sleep(1.4)
    client.settimeout(0.5)
    try:
        fixture.note("waited", client.recv(10))
    except OSError as error:
        fixture.note("waited", type(error).__name__)
    for client in waiting:
        client.close()
    time.sleep(0.2)
    fixture.csv()


class Names:
    """A DNS server that responds to every A query with `addresses`."""

    def __init__(self):
        self.addresses = []
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", DNS))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            try:
                query, peer = self.socket.recvfrom(1500)
            except OSError:
                return
            end = query.index(b"\0", 12) + 5
            question = query[12:end]
            found = self.addresses if question[-4:-2] == b"\0\1" else []
            code = 0 if self.addresses else 3
            reply = query[:2] + bytes([0x81, 0x80 | code]) + b"\0\1" + bytes([0, len(found)]) + b"\0\0\0\0" + question
            for address in found:
                reply += b"\xc0\x0c\0\1\0\1\0\0\0\1\0\4" + socket.inet_aton(address)
            try:
                self.socket.sendto(reply, peer)
            except OSError:
                return


def names(fixture):
    names = Names()
    time.sleep(1.5)
    fixture.csv()
    for addresses in [["127.0.0.1"], ["127.0.0.1", "127.0.0.2"], ["127.0.0.2"], []]:
        names.addresses = addresses
        time.sleep(2.6)
        fixture.note("dns", addresses)
        fixture.request()
        fixture.csv()
    names.socket.close()


def template(fixture):
    """The failover demo: one replica is replaced by another, discovered through DNS."""
    names = Names()
    names.addresses = ["127.0.0.1", "127.0.0.2"]
    time.sleep(3)
    fixture.csv()
    for addresses in [["127.0.0.1"], ["127.0.0.1", "127.0.0.3"]]:
        names.addresses = addresses
        time.sleep(12)
        fixture.note("dns", addresses)
        fixture.request()
        fixture.request()
        fixture.csv()
    names.socket.close()


def weights(fixture):
    for _ in range(8):
        fixture.request()


def garbage(fixture):
    for data in [b"GET / HTTP/1.1\r\nhost: a\r\n\r\n", b"\x00\x01\x02\r\n\r\n", b"HEAD /stats HTTP/1.1\r\nhost: a\r\n\r\n"]:
        client = socket.create_connection(("127.0.0.1", STATS), timeout=5)
        client.sendall(data)
        fixture.note("stats", data[:20], client.recv(2000).split(b"\r\n")[0].lower())
        client.close()


def intervals(fixture):
    """Measures the time from the first changed check result to the state change: `fall` or `rise` minus one intervals."""
    def when(word):
        begun = time.time()
        while time.time() < begun + 8 and not any(word in line for line in fixture.lines):
            time.sleep(0.01)
        return time.time()

    for change, first, last in [(fixture.a.stop, "failed", "is DOWN"), (fixture.a.start, "succeeded", "is UP")]:
        del fixture.lines[:]
        change()
        begun = when(first)
        fixture.note(last, round((when(last) - begun) * 4), "quarters of a second")


def backup_sessions(fixture):
    fixture.a.stop()
    time.sleep(1.5)
    held = fixture.connect()
    held.sendall(b"x")
    fixture.note("held", held.recv(10))
    fixture.a.start()
    time.sleep(1.5)
    held.settimeout(0.3)
    try:
        fixture.note("held then", held.recv(10))
    except OSError as error:
        fixture.note("held then", type(error).__name__)
    held.close()
    time.sleep(0.05)
    fixture.request()


def crowd(fixture):
    """Records which server is selected while earlier connections remain open."""
    held = []
    for _ in range(6):
        held.append(fixture.connect())
        held[-1].sendall(b"x")
        fixture.note("held", held[-1].recv(10))
    for client in held[::2]:
        client.close()
        time.sleep(0.05)
    for _ in range(3):
        fixture.request()
    for client in held:
        client.close()
        time.sleep(0.05)


def tunnel(fixture):
    for half in (False, True):
        client = fixture.connect()
        client.sendall(b"x")
        client.recv(10)
        begun = time.time()
        if half:
            client.shutdown(socket.SHUT_WR)
        client.settimeout(8)
        fixture.note("silence ends", client.recv(10), round((time.time() - begun) * 2))
        client.close()
        time.sleep(0.1)


# The health check of `a` is sent to the port of `b`.
CHECKED_ELSEWHERE = f"    option httpchk\n    server a 127.0.0.1:{A} check port {B} inter 200 fall 2\n"
ENDED = "    default-server on-marked-down shutdown-sessions\n"
DEAD = f"    server a 127.0.0.1:{A}\n    server b 127.0.0.1:{B}\n"

CASES = [
    ("round robin", LISTEN + PAIR, round_robin),
    ("a server dies", LISTEN + "    option redispatch\n" + PAIR, server_dies),
    ("a server dies, no redispatch", LISTEN + PAIR, server_dies),
    ("both die", LISTEN + "    option redispatch\n" + PAIR, both_die),
    ("dead and unchecked", LISTEN + f"    option redispatch\n    server a 127.0.0.1:{A}\n    server b 127.0.0.1:{B}\n", no_checks_dead),
    ("dead, source, unchecked", LISTEN + f"    balance source\n    server a 127.0.0.1:{A}\n    server b 127.0.0.1:{B}\n", no_checks_dead),
    ("pgsql-check", LISTEN + "    option pgsql-check user postgres\n" + PAIR, sick),
    ("httpchk", LISTEN + "    option httpchk OPTIONS /primary\n    http-check expect status 200\n" + PAIR, sick),
    ("log-health-checks", LISTEN + "    option httpchk\n    option log-health-checks\n" + PAIR, sick),
    ("shutdown-sessions", LISTEN + "    option pgsql-check user p\n    default-server on-marked-down shutdown-sessions\n" + PAIR, shutdown_sessions),
    ("retrying while down", LISTEN + CHECKED_ELSEWHERE, retrying),
    ("retrying while down, shutdown-sessions", LISTEN + ENDED + CHECKED_ELSEWHERE, retrying),
    ("retrying while down, redispatch", LISTEN + "    option redispatch 1\n" + ENDED + CHECKED_ELSEWHERE, retrying),
    ("queued while down", LISTEN + "    default-server maxconn 1\n" + CHECKED_ELSEWHERE, queued),
    ("queued while down, shutdown-sessions", LISTEN + "    default-server maxconn 1\n" + ENDED + CHECKED_ELSEWHERE, queued),
    ("queued while down, redispatch", LISTEN + "    option redispatch\n    default-server maxconn 1\n" + ENDED + CHECKED_ELSEWHERE, queued),
    ("queued at the server while down", LISTEN + "    balance source\n    default-server maxconn 1\n" + ENDED + CHECKED_ELSEWHERE, queued),
    ("queued at the server while down, redispatch", LISTEN + "    option redispatch\n    balance source\n    default-server maxconn 1\n" + ENDED + CHECKED_ELSEWHERE, queued),
    ("ends", LISTEN + PAIR, ends),
    ("queue", LISTEN + f"    timeout queue 1s\n    server a 127.0.0.1:{A} maxconn 1\n", queue),
    ("backup", LISTEN + f"    server a 127.0.0.1:{A} check inter 300\n    server b 127.0.0.1:{B} check inter 300 backup\n", server_dies),
    ("leastconn", LISTEN + "    balance leastconn\n" + PAIR, weights),
    ("default log", f"listen db\n    log-format \"%ci:%cp [%t] %ft %b/%s:%sp %Tw/%Tc/%Tt %B %ts %U %rc\"\n    bind 127.0.0.1:{FRONT}\n" + PAIR, round_robin),
    ("names", f"resolvers r\n    nameserver ns 127.0.0.1:{DNS}\n    timeout resolve 300\n    hold nx 500\n    hold other 500\n    hold timeout 500\n"
     + LISTEN + f"    server-template s 2 pool.test:{A} resolvers r init-addr none resolve-prefer ipv4\n", names),
    ("template", f"resolvers k8s\n    nameserver ns 127.0.0.1:{DNS}\n    hold valid 5s\n"
     + f"frontend pg_front\n    bind 127.0.0.1:{FRONT}\n    default_backend pg_pool\nbackend pg_pool\n    balance roundrobin\n    option tcp-check\n"
     + f"    server-template pg 5 pool.test:{A} check resolvers k8s init-addr none resolve-prefer ipv4\n", template),
    ("stats", LISTEN + PAIR, garbage),
    ("retries 0", LISTEN + "    retries 0\n" + DEAD, no_checks_dead),
    ("retries 0, redispatch", LISTEN + "    retries 0\n    option redispatch\n" + DEAD, no_checks_dead),
    ("retries 1, redispatch", LISTEN + "    retries 1\n    option redispatch\n" + DEAD, no_checks_dead),
    ("redispatch 1", LISTEN + "    option redispatch 1\n" + DEAD, no_checks_dead),
    ("redispatch 2", LISTEN + "    option redispatch 2\n" + DEAD, no_checks_dead),
    ("redispatch -2", LISTEN + "    option redispatch -2\n" + DEAD, no_checks_dead),
    ("fall and rise", LISTEN + f"    option log-health-checks\n    server a 127.0.0.1:{A} check inter 500 fall 4 rise 3\n    server b 127.0.0.1:{B}\n", intervals),
    ("fastinter", LISTEN + f"    option log-health-checks\n    server a 127.0.0.1:{A} check inter 1s fastinter 100 fall 4 rise 3\n    server b 127.0.0.1:{B}\n", intervals),
    ("downinter", LISTEN + f"    option log-health-checks\n    server a 127.0.0.1:{A} check inter 500 downinter 1500 fall 2 rise 1\n    server b 127.0.0.1:{B}\n", intervals),
    ("shutdown-backup-sessions", LISTEN + f"    server a 127.0.0.1:{A} check inter 300 on-marked-up shutdown-backup-sessions\n"
     + f"    server b 127.0.0.1:{B} backup\n", backup_sessions),
    ("sessions of a backup stay", LISTEN + f"    server a 127.0.0.1:{A} check inter 300\n    server b 127.0.0.1:{B} backup\n", backup_sessions),
    ("crowd, roundrobin", LISTEN + DEAD, crowd),
    ("crowd, leastconn", LISTEN + "    balance leastconn\n" + DEAD, crowd),
    ("crowd, leastconn with weights", LISTEN + f"    balance leastconn\n    server a 127.0.0.1:{A} weight 3\n    server b 127.0.0.1:{B}\n", crowd),
    ("crowd, first", LISTEN + f"    balance first\n    server a 127.0.0.1:{A} maxconn 2\n    server b 127.0.0.1:{B}\n", crowd),
    ("crowd, static-rr", LISTEN + f"    balance static-rr\n    server a 127.0.0.1:{A} weight 2\n    server b 127.0.0.1:{B}\n", crowd),
    ("crowd, source", LISTEN + "    balance source\n" + DEAD, crowd),
    ("weight 0", LISTEN + f"    server a 127.0.0.1:{A} weight 0\n    server b 127.0.0.1:{B}\n", weights),
    ("timeout tunnel", LISTEN + "    timeout tunnel 1s\n" + DEAD, tunnel),
    ("timeout client-fin", LISTEN + "    timeout client-fin 1s\n    timeout server-fin 1s\n" + DEAD, tunnel),
    ("allbackups", LISTEN + f"    option allbackups\n    server a 127.0.0.1:{A} backup\n    server b 127.0.0.1:{B} backup\n", weights),
    ("one backup of two", LISTEN + f"    server a 127.0.0.1:{A} backup\n    server b 127.0.0.1:{B} backup\n", weights),
]


def run(program, config, action):
    fixture = Fixture(program, config)
    try:
        action(fixture)
        time.sleep(0.2)
    finally:
        fixture.end()
    lines = [mask(line) for line in fixture.lines if not line.startswith("[NOTICE]") and ") : config : " not in line]
    return lines, fixture.seen


def main():
    only = [word for word in sys.argv[1:] if not word.startswith("-")]
    differing = 0
    for name, config, action in CASES:
        if only and not any(word in name for word in only):
            continue
        theirs, ours = run("haproxy", config, action), run("ours", config, action)
        same = True
        for what, left, right in [("log", theirs[0], ours[0]), ("seen", theirs[1], ours[1])]:
            if left == right:
                continue
            same = False
            print(f"--- {name}: {what} differs")
            for index in range(max(len(left), len(right))):
                l = left[index] if index < len(left) else "(nothing)"
                r = right[index] if index < len(right) else "(nothing)"
                if l != r:
                    print(f"  haproxy: {l}\n  squall:  {r}")
        print(f"{'same   ' if same else 'DIFFERS'} {name} ({len(theirs[0])} lines, {len(theirs[1])} observations)", flush=True)
        differing += not same
    sys.exit(1 if differing else 0)


main()
