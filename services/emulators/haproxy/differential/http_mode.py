#!/usr/bin/env python3
"""`mode http`: runs HAProxy and the emulator with the same configuration and the same servers, and compares
what servers receive, what clients receive, and the log.

    apt-get install haproxy
    cargo build --bin squall-service --features all
    python3 services/emulators/haproxy/differential/http_mode.py [NAME...]

SQUALL_SERVICE overrides the path of squall-service (default: the debug build). Exit status 0 when nothing differs.
Masked: dates, ports, byte counts (HAProxy counts its internal representation), and header name case.
Durations are compared with a tolerance. Cases run concurrently in separate network namespaces.
With retry-on, connection numbers are masked too: HAProxy retries on a pooled connection, the emulator on a new one.
"""
import contextlib, re, socket, sys, threading, time

sys.dont_write_bytecode = True
from harness import DEADLINE, Proxy, main, since, timers, wait_for

FRONT, A, B = 24101, 24103, 24104
HEAD = """
global
    log stdout format raw local0
    nbthread 1
defaults
    mode http
    log global
    option httplog
    timeout connect 1s
    timeout client 3s
    timeout server 2s
"""
LISTEN = f"listen web\n  bind 127.0.0.1:{FRONT}\n"
ONE = f"  server a 127.0.0.1:{A}\n"
TWO = ONE + f"  server b 127.0.0.1:{B}\n"
# A connection is recorded as open after this many seconds without further data.
QUIET = 0.5
RESET = b"\1\0\0\0\0\0\0\0"


class Server:
    """Records each request and its connection. The request path selects the response."""

    ANSWERS = {
        "/close": b"HTTP/1.1 200 OK\r\nX-A: b\r\n\r\nuntil the end",
        "/old": b"HTTP/1.0 200 OK\r\n\r\nold",
        "/die": b"",
        "/cut": b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n0123456789",
        "/half": b"HTTP/1.1 200 OK\r\nConte",
        "/bad": b"no http at all\r\n\r\n",
        "/fin": b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 1\r\n\r\nx",
    }

    def __init__(self, port, letter, note):
        self.letter, self.note, self.connections = letter, note, []
        self.listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self.serve, daemon=True).start()

    def stop(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        for connection in self.connections:
            # close() has no effect on the connection while another thread is blocked in recv().
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def serve(self):
        while True:
            try:
                connection, _ = self.listener.accept()
            except OSError:
                return
            self.connections.append(connection)
            threading.Thread(target=self.talk, args=(connection, len(self.connections)), daemon=True).start()

    def talk(self, c, number):
        data = b""
        try:
            while True:
                while b"\r\n\r\n" not in data:
                    more = c.recv(65536)
                    if not more:
                        return c.close()
                    data += more
                head, data = data.split(b"\r\n\r\n", 1)
                lines = head.decode("latin1").split("\r\n")
                self.note(f"{self.letter}{number} got {lines[0]} {sorted(lines[1:])}")
                if b"expect: 100" in head.lower():
                    c.sendall(b"HTTP/1.1 100 Continue\r\n\r\n")
                length = re.search(rb"content-length: (\d+)", head.lower())
                while length and len(data) < int(length[1]) or b"chunked" in head and not data.endswith(b"0\r\n\r\n"):
                    more = c.recv(65536)
                    if not more:
                        return c.close()
                    data += more
                if data:
                    self.note(f"{self.letter}{number} got the body {data[:60]}")
                data = b""
                if not self.answer(c, lines[0].split(" ")[1], number, lines[0].startswith("HEAD")):
                    return c.close()
        except OSError:
            pass

    def answer(self, c, path, number, to_head):
        if path == "/once" and number % 2 == 1:
            return False
        if path in self.ANSWERS:
            c.sendall(self.ANSWERS[path])
            return False
        status = re.match(r"/(\d\d\d)$", path)
        if path == "/reset":
            c.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)
            return False
        if path == "/silent":
            time.sleep(4)
            return False
        if path == "/stall":
            c.sendall(self.ANSWERS["/cut"])
            time.sleep(3)
            return False
        if path == "/chunked":
            c.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n")
            time.sleep(0.05)
            c.sendall(b"2\r\nde\r\n0\r\n\r\n")
        elif path == "/up":
            c.sendall(b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\nhi")
            while data := c.recv(100):
                c.sendall(b"<" + data + b">")
            return False
        elif status and status[1] in ("204", "304"):
            c.sendall(f"HTTP/1.1 {status[1]} Test\r\n\r\n".encode())
        else:
            if path == "/slow":
                time.sleep(1)
            line = f"{status[1]} Test" if status else "200 OK"
            body = "" if to_head else self.letter
            c.sendall(f"HTTP/1.1 {line}\r\nServer: Test\r\nContent-Length: 1\r\n\r\n{body}".encode())
        return True


class Fixture(Proxy):
    def __init__(self, program, config):
        self.retries = "retry-on" in config
        self.a, self.b = Server(A, "a", self.received), Server(B, "b", self.received)
        super().__init__(program, HEAD + config)

    def received(self, line):
        self.note(re.sub(r"^([ab])\d+ ", r"\1 ", line) if self.retries else line)

    def wait_until_ready(self):
        self.wait_for_port(FRONT)

    def log(self):
        return [mask(line) for line in self.lines if not line.startswith("[")]

    @contextlib.contextmanager
    def open(self):
        """Opens a connection. On exit, closes it and waits until the log has a new line."""
        before = len(self.log())
        with socket.create_connection(("127.0.0.1", FRONT), timeout=DEADLINE) as client:
            yield client
        wait_for("a log line", lambda: len(self.log()) > before)

    def send_slow(self, client):
        """Requests /slow and waits until the server has received the request."""
        before = len(self.seen)
        client.sendall(get("/slow").encode())
        wait_for("the request", lambda: len(self.seen) > before)

    def read(self, client):
        answer, begun = b"", time.monotonic()
        client.settimeout(DEADLINE)
        try:
            while data := client.recv(65536):
                answer += data
                client.settimeout(QUIET)
            answer += b"<END>"
        except TimeoutError:
            answer += b"<open>"
        except OSError as error:
            answer += type(error).__name__.encode()
        head, _, body = answer.decode("latin1").partition("\r\n\r\n")
        lines = head.split("\r\n")
        headers = sorted(re.sub("^[^:]*", lambda name: name[0].lower(), line) for line in lines[1:])
        self.seen.append(f"< {lines[0]} {headers} {body!r} after {since(begun)}")

    def request(self, *messages):
        with self.open() as client:
            for message in messages:
                self.seen.append(f"> {message[:60]!r}")
                try:
                    client.sendall(message.encode())
                except OSError:
                    self.seen.append("cannot be sent")
                    break
                self.read(client)


def mask(line):
    line = re.sub(r"127\.0\.0\.1:\d+ \[[^]]*\]", "CLIENT", line)
    line = re.sub(r" (-?\d+(/-?\d+){4}) (-?\d+) \d+ ", lambda match: f" {timers(match[1])} {match[3]} BYTES ", line)
    # Mask the connection counts: a previous connection may still be open.
    return re.sub(r" \d+/\d+/\d+/\d+/(\+?\d+) ", r" N/\1 ", line)


def get(path="/", extra="", version="1.1", method="GET", body=""):
    return f"{method} {path} HTTP/{version}\r\nHost: x\r\n{extra}\r\n{body}"


def each(*messages):
    def action(fixture):
        for message in messages:
            fixture.request(*message if isinstance(message, tuple) else (message,))
    return action


def leaves(fixture):
    for way in ["close", "half", "reset"]:
        with fixture.open() as client:
            fixture.send_slow(client)
            if way == "half":
                client.shutdown(socket.SHUT_WR)
                fixture.read(client)
            if way == "reset":
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)


def down(fixture):
    fixture.a.stop()
    fixture.request(get())
    fixture.b.stop()
    fixture.request(get(), get())


def queue(fixture):
    with fixture.open() as held:
        fixture.send_slow(held)
        fixture.request(get())
        fixture.read(held)


POST = "Content-Length: 3\r\n"
CASES = {
    "requests": (LISTEN + "  option forwardfor\n" + ONE, each(
        (get(), get("/fin"), get()), get(version="1.0"), get(version="1.0", extra="Connection: keep-alive\r\n"),
        get(extra="Connection: close\r\nX-Forwarded-For: 9.9.9.9\r\n"), get("/close"), get("/old"),
        get("/close", version="1.0"), (get("/chunked"), get()), get(method="HEAD"), (get("/204"), get("/404")),
        get(method="POST", extra=POST, body="abc"),
        get(method="POST", extra="Transfer-Encoding: chunked\r\n", body="3\r\nabc\r\n0\r\n\r\n"),
        (get(method="POST", extra="Expect: 100-continue\r\n" + POST), "abc"))),
    "failures": (LISTEN + ONE, each(
        get("/die"), get("/reset"), get("/silent"), get("/cut"), get("/stall"), get("/half"), get("/bad"),
        (get(), get("/die")), (get(), get("/silent")))),
    "no requests": (LISTEN + ONE, each(
        "nonsense\r\n\r\n", "GET / HTTP/1.1\r\n\r\n", "GET /\r\n\r\n", "GET / HTTP/1.1\r\nHost a\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\na",
        "GET / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip\r\n\r\n", "GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: a\r\nX: " + "y" * 16000 + "\r\n\r\n",
        "GET http://h:1/p?q HTTP/1.1\r\nHost: h:1\r\n\r\n", "OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n")),
    "slow clients": (LISTEN + "  timeout http-request 1600\n  timeout http-keep-alive 1000\n" + ONE, each(
        "", "GET / HT", (get(), ""), get(method="POST", extra="Content-Length: 9\r\n", body="abc"))),
    "clients that leave": (LISTEN + ONE, leaves),
    "abortonclose": (LISTEN + "  option abortonclose\n" + ONE, leaves),
    "servers are gone": (LISTEN + TWO, down),
    "redispatch": (LISTEN + "  option redispatch\n" + TWO, down),
    "no server": (LISTEN, each(get())),
    "reuse": (LISTEN + TWO, each((get(), get(), get(), get()), get(), (get(), get()))),
    "reuse always": (LISTEN + "  http-reuse always\n" + ONE, each((get(), get()), get(), get())),
    "reuse never": (LISTEN + "  http-reuse never\n" + ONE, each((get(), get()), get(), get())),
    "server-close": (LISTEN + "  option http-server-close\n" + ONE, each((get(), get()))),
    "httpclose": (LISTEN + "  option httpclose\n" + ONE, each(get())),
    "retry-on": (LISTEN + "  retry-on all-retryable-errors\n  option redispatch\n" + TWO, each(
        get("/die"), get("/503"), get("/once"), get("/404"), get("/bad"))),
    "retry-on, one server": (LISTEN + "  retry-on conn-failure empty-response 503\n" + ONE, each(
        get("/die"), get("/503"), get("/once"), get("/once", method="POST", extra=POST, body="abc"))),
    "upgrade": (LISTEN + ONE, each((get("/up", extra="Connection: upgrade\r\nUpgrade: x\r\n"), "abc", "def"))),
    "cookie": (LISTEN + f"  cookie SRV insert indirect nocache\n  server a 127.0.0.1:{A} cookie s1\n"
               f"  server b 127.0.0.1:{B} cookie s2\n", each(
        get(), get(extra="Cookie: SRV=s1; a=b\r\n"), get(extra="Cookie: SRV=s1\r\n"), get(extra="Cookie: SRV=s9\r\n"))),
    "rules": (f"frontend f\n bind 127.0.0.1:{FRONT}\n http-request set-header X f\n http-response set-header Y f\n"
              " http-request add-header Z f\n default_backend b\nbackend b\n http-request set-header X b\n"
              " http-response set-header Y b\n http-request add-header Z b\n http-response del-header Server\n"
              " http-request set-header P %[dst_port]\n http-request set-header H %[req.hdr(host)]\n"
              " http-request set-header S https if { ssl_fc }\n http-request set-header T \"%ci %HM\" if !{ ssl_fc }\n"
              " option forwardfor except 10.0.0.0/8 header X-Client if-none\n" + ONE, each(
        get(extra="X: 1\r\nZ: 2\r\n"), get(extra="X-Client: 1\r\n"))),
    "queue": (LISTEN + f"  timeout queue 400\n  server a 127.0.0.1:{A} maxconn 1\n", queue),
    "errorloc": (LISTEN + "  errorloc 503 http://sorry/\n  monitor-uri /up\n", each((get("/up"), get()))),
    "log-format": (LISTEN + '  log-format "%HM %HP %HQ %HV %HU %ST %ts %tsc %hr %hs %CC %{+Q}b %{+Q}r|%[dst_port]|"\n'
                   + ONE, each((get("/a?b=c"), get()))),
}


if __name__ == "__main__":
    main(Fixture, [(name, *case) for name, case in CASES.items()])
