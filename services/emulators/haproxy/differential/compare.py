#!/usr/bin/env python3
"""Runs HAProxy and the emulator with the same configuration and servers; compares logs, responses and statistics.

Run manually (the emulator targets HAProxy 2.6, as in Debian bookworm):

    apt-get install haproxy
    cargo build --bin squall-service --features all
    python3 services/emulators/haproxy/differential/compare.py [NAME...]

SQUALL_SERVICE overrides the path of squall-service (default: the debug build).
Exit status 0 when nothing differs. Cases run concurrently in separate network namespaces. Dates and the
timings of the statistics page are masked. Durations are compared with a tolerance. Log lines are compared per session
and, in order, per server.
"""
import http.client, re, socket, sys, threading, time

sys.dont_write_bytecode = True
from harness import DEADLINE, Proxy, main, since, timers, wait_for

FRONT, STATS, A, B, DNS = 24001, 24002, 24003, 24004, 24005
FIRST_CLIENT = 25000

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
    timeout check 2s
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


class Fixture(Proxy):
    def __init__(self, program, config):
        self.a, self.b = Server(A, b"a"), Server(B, b"b")
        self.a.start()
        self.b.start()
        # Maps each client socket to its log prefix.
        self.clients = {}
        super().__init__(program, HEAD + config)

    def wait_until_ready(self):
        self.wait_for_port(FRONT)
        self.wait_for_port(STATS)
        # The status is "UP 1/3" until the first check finishes.
        wait_for("the first health checks", lambda: not any("/" in status for status in self.servers().values()))

    def log(self):
        lines = [line for line in self.lines if not line.startswith("[NOTICE]") and ") : config : " not in line]
        return [mask(line) for line in sorted(lines, key=subject)]

    def connect(self, data=b""):
        """Opens a connection on which `data` is already readable when the proxy accepts it."""
        client = socket.socket()
        client.settimeout(DEADLINE)
        # The source port identifies the session in the log.
        client.bind(("127.0.0.1", FIRST_CLIENT + len(self.clients)))
        self.clients[client] = "%s:%d " % client.getsockname()
        # On a client socket, this option sends the final ACK of the handshake with the first data.
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, bool(data))
        client.connect(("127.0.0.1", FRONT))
        client.sendall(data)
        return client

    def read(self, label, client, timeout=DEADLINE):
        client.settimeout(timeout)
        try:
            answer = client.recv(100)
        except OSError as error:
            answer = type(error).__name__
        self.note(label, answer)
        return answer

    def hold(self):
        """Opens a session, completes one exchange and leaves the session open."""
        client = self.connect(b"x")
        self.read("held", client)
        return client

    def close(self, client):
        """Closes `client` and waits until its session is logged."""
        client.close()
        self.wait_for_log(self.clients[client])

    def request(self, data=b"x", half=False):
        """Sends `data`, reads one response and closes the connection."""
        begun = time.monotonic()
        client = self.connect(data)
        if half:
            client.shutdown(socket.SHUT_WR)
            self.read("half-closed", client)
        self.read(f"request {data}", client)
        self.note("after", since(begun))
        self.close(client)

    def stats(self):
        """Returns the rows of the statistics page."""
        with socket.create_connection(("127.0.0.1", STATS), timeout=DEADLINE) as client:
            client.sendall(b"GET /stats;csv HTTP/1.1\r\nHost: a\r\n\r\n")
            response = http.client.HTTPResponse(client)
            response.begin()
            text = response.read().decode()
            # Wait for EOF, so that later log lines do not count this connection.
            client.shutdown(socket.SHUT_WR)
            client.recv(1)
        header, *rows = [line.split(",") for line in text[2:].splitlines() if line]
        return [dict(zip(header, row)) for row in rows]

    def servers(self):
        """Maps the address of each server that is not in maintenance to its status."""
        return {row["addr"]: row["status"] for row in self.stats() if row["type"] == "2" and "MAINT" not in row["status"]}

    def wait_for_queue(self, length):
        wait_for(f"{length} queued", lambda: sum(int(row["qcur"] or 0) for row in self.stats()) >= length)

    def csv(self, *without):
        def between_checks():
            # While a check is in progress ("*"), HAProxy omits parts of the previous result.
            rows = self.stats()
            return not any(row["check_status"].startswith("*") for row in rows) and rows

        rows = wait_for("the running checks", between_checks)
        header = list(rows[0])
        self.note("csv header", header)
        for row in rows:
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
    line = re.sub(r"(?<=\d) \[[^]]*\]", " [DATE]", line)
    line = re.sub(r"(?<= )-?\d+/-?\d+/\d+(?= )", lambda match: timers(match[0]), line)
    # If a session ends by a close or a server state change, its total time depends on this script's timing.
    line = re.sub(r"<\d+ ms>(?= \d+ [-DU]- )", "TOTAL", line)
    line = re.sub(r"check duration: \d+ms", "check duration: Nms", line)
    return line


def subject(line):
    """Returns the client address or the server name that a log line refers to, if any."""
    match = re.search(r"^127\.0\.0\.1:\d+|\w+/\w+", line)
    return match[0] if match else ""


LISTEN = f"listen db\n    bind 127.0.0.1:{FRONT}\n"
# Three failed checks take 400 to 600 ms: after a session's first connection attempt and before its retry at 1 s.
PAIR = f"    server a 127.0.0.1:{A} check inter 200\n    server b 127.0.0.1:{B} check inter 200\n"


def round_robin(fixture):
    for _ in range(4):
        fixture.request()
    fixture.request(b"half", half=True)
    fixture.csv()


def server_dies(fixture):
    held = fixture.hold()
    fixture.a.stop()
    fixture.read("held then", held)
    fixture.close(held)
    fixture.request()
    fixture.request()
    fixture.wait_for_log("db/a is DOWN")
    fixture.request()
    fixture.a.start()
    fixture.wait_for_log("db/a is UP")
    fixture.request()
    fixture.request()
    fixture.csv()


def both_die(fixture):
    fixture.a.stop()
    fixture.wait_for_log("db/a is DOWN")
    fixture.b.stop()
    fixture.wait_for_log("db/b is DOWN")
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
    fixture.wait_for_log("db/a is DOWN")
    fixture.csv()
    fixture.a.mode = "echo"
    fixture.wait_for_log("db/a is UP")
    fixture.csv()


def shutdown_sessions(fixture):
    held = [fixture.hold(), fixture.hold()]
    fixture.a.mode = "sick"
    fixture.wait_for_log("db/a is DOWN")
    for client in held:
        fixture.read("held then", client, timeout=0.5)
        fixture.close(client)


def retrying(fixture):
    """One session is between retries when its server goes down; a second session arrives later."""
    fixture.a.stop()
    held = fixture.connect(b"x")
    fixture.b.mode = "sick"
    fixture.wait_for_log("db/a is DOWN")
    fixture.a.start()
    if fixture.read("held then", held) == b"ax":
        held.sendall(b"y")
        fixture.read("held then", held)
    fixture.close(held)
    fixture.request()


def queued(fixture):
    """One session holds the only connection slot and another is queued when the server goes down."""
    clients = [fixture.hold(), fixture.connect(b"x")]
    fixture.wait_for_queue(1)
    fixture.b.mode = "sick"
    fixture.wait_for_log("db/a is DOWN")
    fixture.read("first", clients[0], timeout=0.5)
    fixture.close(clients[0])
    fixture.read("second", clients[1])
    fixture.read("second", clients[1], timeout=0.5)
    fixture.close(clients[1])


def ends(fixture):
    fixture.request(b"reset")
    fixture.request(b"silence")
    client = fixture.hold()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
    fixture.close(client)
    client = fixture.hold()
    fixture.note("silent client", client.recv(10))
    fixture.close(client)
    fixture.close(fixture.connect())
    fixture.csv()


def queue(fixture):
    held = fixture.hold()
    first = fixture.connect()
    fixture.wait_for_queue(1)
    second = fixture.connect()
    fixture.wait_for_queue(2)
    fixture.close(held)
    first.sendall(b"y")
    fixture.read("then", first)
    # Separate the two queue timeouts, because each log line counts the remaining sessions.
    time.sleep(0.4)
    for client in [second, fixture.connect()]:
        fixture.read("waited", client)
        fixture.close(client)
    fixture.close(first)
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


def publish(fixture, names, addresses, timeout_s=12):
    """Changes the DNS response, then waits until the servers have these addresses and their checks have finished."""
    names.addresses = addresses
    expected = {f"{address}:{A}": "UP" if address == "127.0.0.1" else "DOWN" for address in addresses}

    def applied():
        servers = fixture.servers()
        return servers.keys() == expected.keys() and all(servers[key] in (expected[key], "no check") for key in servers)
    wait_for(f"servers at {addresses}", applied, timeout_s)


def names(fixture):
    names = Names()
    time.sleep(1.5)
    fixture.csv()
    for addresses in [["127.0.0.1"], ["127.0.0.1", "127.0.0.2"], ["127.0.0.2"], []]:
        publish(fixture, names, addresses, timeout_s=3)
        fixture.note("dns", addresses)
        fixture.request()
        fixture.csv()
    names.socket.close()


def template(fixture):
    """The failover demo: one replica is replaced by another, discovered through DNS."""
    names = Names()
    publish(fixture, names, ["127.0.0.1", "127.0.0.2"])
    fixture.csv()
    for addresses in [["127.0.0.1"], ["127.0.0.1", "127.0.0.3"]]:
        publish(fixture, names, addresses)
        fixture.note("dns", addresses)
        fixture.request()
        fixture.request()
        fixture.csv()
    names.socket.close()


def weights(fixture):
    for _ in range(8):
        fixture.request()
    fixture.csv()


def garbage(fixture):
    for data in [b"GET / HTTP/1.1\r\nhost: a\r\n\r\n", b"\x00\x01\x02\r\n\r\n", b"HEAD /stats HTTP/1.1\r\nhost: a\r\n\r\n"]:
        client = socket.create_connection(("127.0.0.1", STATS), timeout=5)
        client.sendall(data)
        fixture.note("stats", data[:20], client.recv(2000).split(b"\r\n")[0].lower())
        client.close()


def intervals(fixture):
    """Measures the time from the first changed check result to the state change: `fall` or `rise` minus one intervals."""
    for change, first, last in [(fixture.a.stop, "failed", "is DOWN"), (fixture.a.start, "succeeded", "is UP")]:
        start = len(fixture.lines)
        change()
        fixture.wait_for_log(first, start)
        begun = time.monotonic()
        fixture.wait_for_log(last, start)
        fixture.note(last, since(begun))


def backup_sessions(fixture):
    fixture.a.stop()
    fixture.wait_for_log("db/a is DOWN")
    held = fixture.hold()
    fixture.a.start()
    fixture.wait_for_log("db/a is UP")
    fixture.read("held then", held, timeout=0.5)
    fixture.close(held)
    fixture.request()


def crowd(fixture):
    """Records which server is selected while earlier connections remain open."""
    held = [fixture.hold() for _ in range(6)]
    for client in held[::2]:
        fixture.close(client)
    for _ in range(3):
        fixture.request()
    for client in held:
        fixture.close(client)


def tunnel(fixture):
    for half in (False, True):
        client = fixture.hold()
        begun = time.monotonic()
        if half:
            client.shutdown(socket.SHUT_WR)
        fixture.note("silence ends", client.recv(10), since(begun))
        fixture.close(client)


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
    ("backup", LISTEN + f"    server a 127.0.0.1:{A} check inter 200\n    server b 127.0.0.1:{B} check inter 200 backup\n", server_dies),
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
    ("shutdown-backup-sessions", LISTEN + f"    server a 127.0.0.1:{A} check inter 200 on-marked-up shutdown-backup-sessions\n"
     + f"    server b 127.0.0.1:{B} backup\n", backup_sessions),
    ("sessions of a backup stay", LISTEN + f"    server a 127.0.0.1:{A} check inter 200\n    server b 127.0.0.1:{B} backup\n", backup_sessions),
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


if __name__ == "__main__":
    main(Fixture, CASES)
