#!/usr/bin/env python3
"""Compares the emulator with real nginx, using the same configuration, upstreams and requests.

Run manually from the workspace root. Requires Debian's nginx (apt-get install nginx-light) and Python 3:

    cargo build --bin squall-service --features all
    python3 services/emulators/nginx/differential/compare.py [-v] [NAME...]

SQUALL_SERVICE and NGINX override the paths of squall-service (default: the debug build) and nginx.

Each case starts both programs with the same nginx.conf and sends both the same raw requests. It compares
the response (status line, headers ignoring case and order, body), the access log line, and the requests
that the upstreams received. Date, program name and version, and times are masked. Intentional differences
are listed in KNOWN_DIFFERENCES with their reason. Exit status 1 if there is any other difference.
Cases run concurrently in separate network namespaces.
"""
import os, re, signal, socket, subprocess, sys, tempfile, threading, time

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../haproxy/differential"))
from isolation import run_isolated

TARGET = os.environ.get("CARGO_TARGET_DIR", "target")
NODE = os.environ.get("SQUALL_SERVICE", os.path.join(TARGET, "debug/squall-service"))
NGINX = os.environ.get("NGINX", "/usr/sbin/nginx")
BASE = 18100
LOG = ("log_format t '$request|$status|$body_bytes_sent|$upstream_addr|$upstream_status|$host|"
       "$server_name|$uri|$args|$http_x_a|$arg_q|$proxy_host|$upstream_http_x_up|$sent_http_x_up|"
       "$request_method|$server_protocol|$connection_requests|$upstream_response_length';")


# ---- upstreams: plain sockets with scripted behaviour ----

class Upstream(threading.Thread):
    def __init__(self, port, script):
        super().__init__(daemon=True)
        self.port, self.script, self.seen, self.count = port, script, [], 0
        self.socket = socket.create_server(("127.0.0.1", port), reuse_port=True)
        self.start()

    def run(self):
        while True:
            try:
                c, _ = self.socket.accept()
            except OSError:
                return
            threading.Thread(target=self.serve, args=(c,), daemon=True).start()

    def serve(self, c):
        c.settimeout(8)
        try:
            while True:
                head = b""
                while b"\r\n\r\n" not in head:
                    data = c.recv(65536)
                    if not data:
                        return
                    head += data
                head, rest = head.split(b"\r\n\r\n", 1)
                m = re.search(rb"content-length: *(\d+)", head, re.I)
                length = int(m.group(1)) if m else 0
                while len(rest) < length:
                    rest += c.recv(65536)
                lines = head.decode("latin1").split("\r\n")
                headers = sorted(l.split(":", 1)[0].lower() + ":" + l.split(":", 1)[1] for l in lines[1:])
                self.seen.append((lines[0], headers, rest))
                self.count += 1
                if self.script(c, lines[0], rest, self.count) is not True:
                    return
        except OSError:
            pass
        finally:
            c.close()

    def stop(self):
        self.socket.shutdown(socket.SHUT_RDWR)
        self.socket.close()


def reply(text):
    def script(c, line, body, n):
        c.sendall(text.replace(b"\n", b"\r\n") if b"\r\n" not in text else text)
        return b"keep" in text
    return script


def ok(name):
    body = b"from " + name
    return reply(b"HTTP/1.1 200 OK\nServer: up\nX-Up: " + name + b"\nkeep: 1\nContent-Length: "
                 + str(len(body)).encode() + b"\n\n" + body)


def silent(c, line, body, n):
    time.sleep(6)


def stall(c, line, body, n):
    half(c, line, body, n)
    time.sleep(6)


def once(first, then):
    """Handles the first request with `first` and all later ones with `then`."""
    return lambda c, line, body, n: (first if n == 1 else then)(c, line, body, n)


def hang_up(c, line, body, n):
    return None


def half(c, line, body, n):
    c.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nhalf")


def chunked(c, line, body, n):
    c.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n")
    time.sleep(0.05)
    c.sendall(b"6\r\n there\r\n0\r\n\r\n")
    return True


def echo(c, line, body, n):
    text = line.encode() + b"\n" + body
    c.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(text) + text)
    return True


def status(code, extra=b""):
    return reply(b"HTTP/1.1 " + code + b"\n" + extra + b"Content-Length: 3\nkeep: 1\n\nup!")


def get(path=b"/", *headers, method=b"GET", body=None, version=b"1.1"):
    lines = [method + b" " + path + b" HTTP/" + version, b"Host: example.test"] + list(headers)
    if body is not None:
        lines.append(b"Content-Length: %d" % len(body))
    return b"\r\n".join(lines) + b"\r\n\r\n" + (body or b"")


# ---- cases: name, http block (PORT and U1..U4 are substituted), upstream scripts, raw requests ----

G = get()
CASES = []


def case(name, conf, upstreams, requests, wait=0):
    CASES.append((name, conf, upstreams, requests, wait))


def server(inner, before=""):
    return before + "server { listen 127.0.0.1:PORT; " + inner + " }"


U2 = "upstream up { server 127.0.0.1:U1; server 127.0.0.1:U2; } "
PASS = "location / { proxy_pass http://up; }"

case("round robin", server(PASS, U2), [ok(b"a"), ok(b"b")], [G] * 4)
case("weights 5 1 1", server(PASS, "upstream up { server 127.0.0.1:U1 weight=5; server 127.0.0.1:U2;"
     " server 127.0.0.1:U3; } "), [ok(b"a"), ok(b"b"), ok(b"c")], [G] * 14)
case("one refuses", server(PASS, U2), [None, ok(b"b")], [G] * 3)
case("weights with failure", server(PASS, "upstream up { server 127.0.0.1:U1 weight=3 max_fails=2;"
     " server 127.0.0.1:U2 weight=2; server 127.0.0.1:U3; } "), [None, ok(b"b"), ok(b"c")], [G] * 16)
case("all refuse", server(PASS, U2), [None, None], [G] * 3)
case("single refuses", server("location / { proxy_pass http://127.0.0.1:U1; }"), [None], [G] * 3)
case("back after fail_timeout", server(PASS, "upstream up { server 127.0.0.1:U1 fail_timeout=1s;"
     " server 127.0.0.1:U2 fail_timeout=1s; } "), [None, None], [G, G, "sleep 2.6", G, G])
case("backup", server(PASS, "upstream up { server 127.0.0.1:U1; server 127.0.0.1:U2 backup; } "),
     [None, ok(b"b")], [G] * 3)
case("down", server(PASS, "upstream up { server 127.0.0.1:U1 down; server 127.0.0.1:U2; } "),
     [ok(b"a"), ok(b"b")], [G] * 3)
case("all down", server(PASS, "upstream up { server 127.0.0.1:U1 down; server 127.0.0.1:U2 down; } "),
     [ok(b"a"), ok(b"b")], [G] * 2)
case("closes without answer", server(PASS, U2), [hang_up, ok(b"b")], [G] * 3)
case("POST is not retried once sent", server(PASS, U2), [hang_up, ok(b"b")],
     [get(method=b"POST", body=b"x"), get(method=b"POST", body=b"x")])
case("POST is retried when refused", server(PASS, U2), [None, ok(b"b")],
     [get(method=b"POST", body=b"x")])
case("non_idempotent", server("proxy_next_upstream error non_idempotent; " + PASS, U2),
     [hang_up, ok(b"b")], [get(method=b"POST", body=b"x")])
case("read timeout goes on", server("proxy_read_timeout 1s; " + PASS, U2), [silent, ok(b"b")], [G, G])
case("read timeout alone", server("proxy_read_timeout 1s; location / { proxy_pass http://127.0.0.1:U1; }"),
     [silent], [G])
case("http_503 goes on", server("proxy_next_upstream http_503; " + PASS, U2),
     [status(b"503 Nope"), ok(b"b")], [G] * 3)
case("last 503 passes", server("proxy_next_upstream http_503; " + PASS, U2),
     [status(b"503 Nope"), status(b"503 Nix")], [G] * 3)
case("404 goes on and is not a failure", server("proxy_next_upstream http_404; " + PASS, U2),
     [status(b"404 Gone Fishing"), ok(b"b")], [G] * 4)
case("next_upstream off", server("proxy_next_upstream off; " + PASS, U2), [None, ok(b"b")], [G] * 3)
case("tries 1", server("proxy_next_upstream_tries 1; " + PASS, U2), [None, ok(b"b")], [G] * 3)
case("invalid_header off by default", server(PASS, U2),
     [reply(b"HTTP/1.1 abc\nFoo\n\n"), ok(b"b")], [G] * 2)
case("too big header", server("proxy_buffer_size 4k; " + PASS, U2),
     [reply(b"HTTP/1.1 200 OK\nX: " + b"x" * 9000 + b"\nContent-Length: 0\n\n"), ok(b"b")], [G] * 2)
U3 = ("upstream up { server 127.0.0.1:U1 PARAMETERS; server 127.0.0.1:U2 PARAMETERS;"
      " server 127.0.0.1:U3 PARAMETERS; } ")


def three(parameters=""):
    return U3.replace("PARAMETERS", parameters)


case("error does not cover a timeout", server("proxy_read_timeout 1s; proxy_next_upstream error; " + PASS, U2),
     [silent, ok(b"b")], [G] * 3)
case("timeout does not cover an error", server("proxy_next_upstream timeout; " + PASS, U2), [None, ok(b"b")], [G] * 3)
case("http_502 is not a refused connection", server("proxy_next_upstream http_502; " + PASS, U2), [None, ok(b"b")], [G] * 3)
case("http_502 is an answer", server("proxy_next_upstream http_502; " + PASS, U2), [status(b"502 No"), ok(b"b")], [G] * 3)
case("http_429 http_403 http_500", server("proxy_next_upstream http_429 http_403 http_500; " + PASS, three()),
     [status(b"429 A"), status(b"403 B"), status(b"500 C")], [G] * 5)
case("POST and http_503", server("proxy_next_upstream http_503; " + PASS, U2), [status(b"503 Nope"), ok(b"b")],
     [get(method=b"POST", body=b"x")] * 3)
case("next_upstream_timeout", server("proxy_read_timeout 1s; proxy_next_upstream_timeout 1500ms; " + PASS, three()),
     [silent] * 3, [G, G])
case("tries 2 of 3", server("proxy_next_upstream_tries 2; " + PASS, three()), [None, None, ok(b"c")], [G] * 4)
case("tries count backups", server("proxy_next_upstream_tries 2; " + PASS, "upstream up { server 127.0.0.1:U1;"
     " server 127.0.0.1:U2; server 127.0.0.1:U3 backup; } "), [None, None, ok(b"c")], [G] * 4)
case("max_fails 0", server(PASS, three("max_fails=0")), [None, ok(b"b"), ok(b"c")], [G] * 7)
case("max_fails 2", server(PASS, three("max_fails=2 fail_timeout=2s")), [None, ok(b"b"), ok(b"c")],
     [G] * 9 + ["sleep 3.2"] + [G] * 6)
case("max_fails counts http_503", server("proxy_next_upstream error http_503; " + PASS, three("max_fails=2")),
     [status(b"503 A"), ok(b"b"), ok(b"c")], [G] * 9)
case("a success ends a row of failures", server(PASS, U2.replace(";", " max_fails=2 fail_timeout=2s;", 1)),
     [once(hang_up, ok(b"a")), ok(b"b")], [G] * 6)
case("both backups", server(PASS, "upstream up { server 127.0.0.1:U1; server 127.0.0.1:U2 backup;"
     " server 127.0.0.1:U3 backup; } "), [None, ok(b"b"), ok(b"c")], [G] * 5)
case("all refuse, and a backup too", server(PASS, "upstream up { server 127.0.0.1:U1 fail_timeout=2s;"
     " server 127.0.0.1:U2 backup fail_timeout=2s; } "), [None, None], [G] * 3 + ["sleep 3.2"] + [G] * 2)
case("least_conn with one gone", server(PASS, three().replace("{", "{ least_conn;", 1)), [None, ok(b"b"), ok(b"c")], [G] * 6)
case("a body that stalls", server("proxy_read_timeout 1s; " + PASS, U2), [stall, ok(b"b")], [G, G])
KEEP = "proxy_http_version 1.1; proxy_set_header Connection ''; " + PASS
case("a kept connection is closed", server(KEEP, "upstream up { server 127.0.0.1:U1; keepalive 4; } "),
     [lambda c, l, b, n: ok(b"a")(c, l, b, n) and n % 2 == 0], [G, "sleep 0.3", G, G, "sleep 0.3", G])
case("a kept connection dies in a request", server(KEEP, U2.replace("} ", "keepalive 4; } ")),
     [lambda c, l, b, n: n % 2 == 1 and ok(b"a")(c, l, b, n), ok(b"b")],
     [G, G, G, G, get(method=b"POST", body=b"x"), get(method=b"POST", body=b"x")])
case("keepalive_requests", server(KEEP, "upstream up { server 127.0.0.1:U1; keepalive 4; keepalive_requests 2; } "),
     [ok(b"a")], [G] * 5)
case("keepalive_timeout of a group", server(KEEP, "upstream up { server 127.0.0.1:U1; keepalive 4; keepalive_timeout 1s; } "),
     [ok(b"a")], [G, G, "sleep 1.5", G])
case("a slow body", server("client_body_timeout 1s; " + PASS, U2), [ok(b"a"), ok(b"b")],
     [get(b"/", b"Content-Length: 5", method=b"POST") + b"x"])
case("broken off body", server("location / { proxy_pass http://127.0.0.1:U1; }"), [half], [G])
case("chunked", server("location / { proxy_pass http://127.0.0.1:U1; proxy_http_version 1.1; }"),
     [chunked], [G, get(version=b"1.0")])
case("until close", server("location / { proxy_pass http://127.0.0.1:U1; }"),
     [reply(b"HTTP/1.0 200 OK\nX-Up: z\n\nuntil the end")], [G, get(version=b"1.0")])
case("keepalive", server("proxy_http_version 1.1; proxy_set_header Connection ''; " + PASS,
     "upstream up { server 127.0.0.1:U1; keepalive 4; } "), [ok(b"a")], [G] * 4)
case("least_conn", server(PASS, "upstream up { least_conn; server 127.0.0.1:U1 weight=2;"
     " server 127.0.0.1:U2; } "), [ok(b"a"), ok(b"b")], [G] * 6)
case("ip_hash", server(PASS, "upstream up { ip_hash; server 127.0.0.1:U1; server 127.0.0.1:U2;"
     " server 127.0.0.1:U3; } "), [ok(b"a"), ok(b"b"), None], [G] * 4)
case("hash", server(PASS, "upstream up { hash $arg_q; server 127.0.0.1:U1 weight=2;"
     " server 127.0.0.1:U2; server 127.0.0.1:U3; } "), [ok(b"a"), ok(b"b"), None],
     [get(b"/?q=%d" % q) for q in range(12)])
case("hash consistent", server(PASS, "upstream up { hash $arg_q consistent; server 127.0.0.1:U1;"
     " server 127.0.0.1:U2 weight=2; server 127.0.0.1:U3; } "), [ok(b"a"), ok(b"b"), None],
     [get(b"/?q=%d" % q) for q in range(12)])
case("what reaches the upstream", server(
     "location /a/ { proxy_pass http://127.0.0.1:U1; } "
     "location /b/ { proxy_pass http://127.0.0.1:U1/x/; } "
     "location = /c { proxy_pass http://127.0.0.1:U1/y; } "
     "location ~ ^/d { proxy_pass http://127.0.0.1:U1; } "
     "location /e { proxy_http_version 1.1; proxy_set_header Host $host; proxy_set_header X-F"
     " $proxy_add_x_forwarded_for; proxy_set_header X-E ''; proxy_set_header Accept $http_x_a;"
     " proxy_pass http://127.0.0.1:U1; } "
     "location /v/ { set $t 127.0.0.1:U1; proxy_pass http://$t; } "
     "location /w/ { set $t 127.0.0.1:U1; proxy_pass http://$t/z?k=1; } "
     "location /r/ { rewrite ^/r/(.*)$ /q/$1 break; proxy_pass http://127.0.0.1:U1; } "
     "location /s/ { rewrite ^/s/(.*)$ /b/$1?n=2 last; } "),
     [echo], [get(p, b"X-A: 1", b"X-Forwarded-For: 9.9.9.9", b"X_Under: u", b"Accept: */*",
                  b"Keep-Alive: 5", b"TE: trailers", b"Upgrade: x") for p in
              (b"/a/1%20b//c?q=1", b"/b/1%20b//c?q=1", b"/b", b"/c?q", b"/d%2F1", b"/e/../e/1", b"/v/1%20?q=2",
               b"/w/1?q=2", b"/r/1%20x?q=3", b"/s/1?q=4", b"/s/1", b"/zzz")]
     + [get(b"/a/", method=b"POST", body=b"hello"),
        get(b"/a/", b"Transfer-Encoding: chunked", method=b"POST") + b"3\r\nabc\r\n0\r\n\r\n",
        get(b"/a/", method=b"DELETE"), get(b"/a/", method=b"HEAD"), get(b"/a/", method=b"OPTIONS")])
case("locations", server(
     "location / { return 200 root; } location = / { return 200 exact; } "
     "location /im/ { return 200 prefix; } location ^~ /im/fix/ { return 200 final; } "
     "location ~* \\.(gif|jpg)$ { return 200 'regex $1'; } location ~ ^/im/X { return 200 second; } "
     "location /im/long/ { return 200 long; location /im/long/in { return 200 nested; } } "),
     [], [get(p) for p in (b"/", b"/x", b"/im/", b"/im/a.GIF", b"/im/fix/a.gif", b"/im/X", b"/im/Xa.jpg",
                           b"/im/long/", b"/im/long/in", b"/im/long/in.gif", b"/%69m/", b"//im//",
                           b"/a/../im/", b"/..", b"/%zz", b"/a%00b", b"/im/./long/.")])
case("servers", "server { listen 127.0.0.1:PORT; server_name a.test; return 200 'a $server_name $host'; }"
     "server { listen 127.0.0.1:PORT default_server; server_name _; return 200 'default $host'; }"
     "server { listen 127.0.0.1:PORT; server_name *.w.test; return 200 wild; }"
     "server { listen 127.0.0.1:PORT; server_name x.w.test www.*; return 200 mixed; }"
     "server { listen 127.0.0.1:PORT; server_name ~^(?<n>\\w+)\\.re\\.test$; return 200 'regex $n'; }"
     "server { listen 127.0.0.1:PORT; server_name .dot.test; return 200 dot; }", [],
     [b"GET / HTTP/1.1\r\nHost: " + h + b"\r\n\r\n" for h in
      (b"a.test", b"A.Test:99", b"b.test", b"y.w.test", b"x.w.test", b"www.z", b"foo.re.test", b"dot.test",
       b"q.dot.test", b"a.test.", b"", b"a/b", b"a b")] +
     [b"GET http://a.test/p HTTP/1.1\r\nHost: b\r\n\r\n", b"GET / HTTP/1.0\r\n\r\n"])
case("returns", server(
     "default_type text/x; location /a { return 204; } location /b { return 200; } location /c { return 301 /t; } "
     "location /d { return 302 http://x/$uri; } location /e { return 404; } location /f { return 404 'own'; } "
     "location /g { return 503; } location /h { return http://y/; } location /i { return 418; } "
     "location /j { return 307 $request_uri/; } location /k { return 500 \"$a\"; set $a 1; } "
     "add_header X-Ok 1; add_header X-Always $uri always;"),
     [], [get(b"/" + p) for p in (b"a", b"b", b"c", b"d", b"e", b"f", b"g", b"h", b"i", b"j", b"k", b"zz")]
     + [get(b"/e", method=b"HEAD"), get(b"/e", version=b"1.0"),
        get(b"/b", b"Connection: keep-alive", version=b"1.0"), get(b"/b", b"Connection: close")])
case("error pages", server(
     "error_page 502 =200 /sorry; location = /sorry { return 200 sorry; } "
     "location / { proxy_pass http://127.0.0.1:U1; } "
     "location /n { error_page 404 @f; return 404; } location @f { return 200 'named $uri'; } "
     "location /r { error_page 403 http://else/; return 403; } "
     "location /o { error_page 404 = /sorry; return 404; } "
     "location /k { error_page 404 /nowhere; return 404; } "
     "location /i { proxy_intercept_errors on; error_page 503 /sorry; proxy_pass http://127.0.0.1:U2; } "
     "location /in { internal; return 200 secret; } "),
     [None, status(b"503 X")], [get(p) for p in (b"/", b"/n", b"/r", b"/o", b"/k", b"/i", b"/in")])
case("map, set, if", server(
     "set $a 1; set $b \"${a}2$arg_q\"; if ($arg_q = 5) { return 205 five; } if ($arg_q ~ ^x(.)) { return 206 \"x $1\"; } "
     "if ($http_x_a) { set $b has; } location / { return 200 \"$b $m $mm $cookie_c $is_args$args $scheme $request_uri\"; }",
     "map $arg_q $m { default none; 1 one; ~^r(?<t>.+)$ \"r $t\"; ~*^I i; EMPTY ''; } "
     "map $host$m $mm { hostnames; default d; *.test w; example.testone exact; } "),
     [], [get(p) for p in (b"/", b"/?q=1", b"/?q=5", b"/?q=xyz", b"/?q=rab", b"/?q=iii", b"/?q=empty", b"/?Q=1")]
     + [get(b"/", b"X-A: 0"), get(b"/", b"X-A: y", b"Cookie: b=1; c=22")])
case("bodies", server("client_max_body_size 10; location / { proxy_pass http://127.0.0.1:U1; } "
                      "location /big { client_max_body_size 1m; proxy_pass http://127.0.0.1:U1; }"), [echo],
     [get(method=b"POST", body=b"x" * n) for n in (0, 10, 11)]
     + [get(b"/big", method=b"PUT", body=b"y" * 60000)]
     + [get(b"/", b"Transfer-Encoding: chunked", method=b"POST") + b"20\r\n" + b"z" * 32 + b"\r\n0\r\n\r\n"])
case("no request", server("client_header_timeout 1s; return 200 ok;"), [],
     [b"garbage\r\n\r\n", b"\x16\x03\x01\x02\x00\x01\r\n\r\n", b"GET / HTTP/1.1\r\n\r\n",
      b"GET / HTTP/2.0\r\nHost: a\r\n\r\n", b"GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n",
      b"GET / HTTP/1.1\r\nHost: a\r\nContent-Length: x\r\n\r\n",
      b"GET /" + b"a" * 9000 + b" HTTP/1.1\r\nHost: a\r\n\r\n",
      b"GET / HTTP/1.1\r\nHost: a\r\nA: " + b"a" * 9000 + b"\r\n\r\n",
      b"GET / HTTP/1.1\r\nHost: a\r\nA: " + b"a" * 60000 + b"\r\n\r\n",
      b"GET /" + b"a" * 60000 + b" HTTP/1.1\r\nHost: a\r\n\r\n",
      b"TRACE / HTTP/1.1\r\nHost: a\r\n\r\n", b"GET / HTTP/1.1\r\nHo", b"get / HTTP/1.1\r\nHost: a\r\n\r\n",
      b"GET / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: foo\r\n\r\n", b"GET  /  HTTP/1.1\r\nHost: a\r\n\r\n",
      b"GET /\r\n\r\n", b"GET / HTTP/1.1\r\nHost: a\r\nB@d: 1\r\n\r\n", b"CONNECT a:1 HTTP/1.1\r\nHost: a\r\n\r\n",
      b"GET * HTTP/1.1\r\nHost: a\r\n\r\n", b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\nGET",
      b"\r\n\r\nGET / HTTP/1.1\r\nHost: a\r\n\r\n", b"GET / HTTP/1.1\r\nHost: a\r\n\r\n" * 3,
      b"GET / HTTP/1.1\nHost: a\n\n", b"GET / HTTP/1.1\r\nHost: a\r\n folded: 1\r\n\r\n"])
case("redirects of upstreams", server(
     "location /a/ { proxy_pass http://127.0.0.1:U1/b/; } location /o/ { proxy_redirect off; proxy_pass http://127.0.0.1:U1/b/; } "
     "location /r/ { proxy_redirect http://127.0.0.1:U1/ /z/; proxy_pass http://127.0.0.1:U1; } location / { proxy_pass http://127.0.0.1:U1; }"),
     [lambda c, l, b, n: c.sendall(b"HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:%d/b/x\r\nContent-Length: 0\r\n\r\n"
                                   % c.getsockname()[1])],
     [get(p) for p in (b"/a/", b"/o/", b"/r/", b"/")])
case("allow and deny", server("location /a { deny 127.0.0.1; allow all; return 200 no; } "
     "location /b { proxy_pass http://127.0.0.1:U1; allow 127.0.0.0/8; deny all; } "
     "location /c { proxy_pass http://127.0.0.1:U1; deny all; }"), [ok(b"a")],
     [get(b"/a"), get(b"/b"), get(b"/c")])

FILES = tempfile.mkdtemp(prefix="differential-files-")
for file, text in (("a.txt", "0123456789"), ("sorry.html", "<p>sorry"), ("empty", "")):
    with open(os.path.join(FILES, file), "w") as f:
        f.write(text)
    os.utime(os.path.join(FILES, file), (1_700_000_000, 1_700_000_000))
os.chmod(FILES, 0o755)
TAG, DATE = b'"6553f100-a"', b"Tue, 14 Nov 2023 22:13:20 GMT"
case("files", server(f"root {FILES}; error_page 404 /sorry.html; "), [],
     [get(b"/a.txt", *headers) for headers in (
         [], [b"If-None-Match: " + TAG], [b'If-None-Match: "x", W/' + TAG], [b'If-None-Match: "x"'], [b"If-None-Match: *"],
         [b"If-Modified-Since: " + DATE], [b"If-Modified-Since: Tue, 14 Nov 2023 22:13:21 GMT"],
         [b"If-None-Match: " + TAG, b"If-Modified-Since: Tue, 14 Nov 2023 22:13:21 GMT"],
         [b"Range: bytes=2-4"], [b"Range: bytes=7-"], [b"Range: bytes=-3"], [b"Range: bytes=-30"],
         [b"Range: bytes=5-99"], [b"Range: bytes=10-"], [b"Range: bytes=4-2"], [b"Range: bytes=x"], [b"Range: lines=1-2"],
         [b"Range: bytes=2-4", b"If-Range: " + TAG], [b"Range: bytes=2-4", b'If-Range: "x"'],
         [b"Range: bytes=2-4", b"If-Range: " + DATE])]
     + [get(b"/a.txt", method=b"HEAD"), get(b"/none", b"Range: bytes=0-1"), get(b"/empty"), get(b"/empty", b"Range: bytes=0-"),
        get(b"/a.txt", method=b"POST", body=b"x")])
case("files without tags", server(f"root {FILES}; etag off; "), [],
     [get(b"/a.txt", *headers) for headers in (
         [], [b"If-None-Match: " + TAG], [b"If-None-Match: *"], [b"If-Modified-Since: " + DATE])])
case("conflicting body framing", server("location / { proxy_pass http://127.0.0.1:U1; }"), [echo],
     [get(b"/", b"Transfer-Encoding: chunked", method=b"POST", body=b"x"),
      get(b"/", b"Content-Length: 1", method=b"POST", body=b"x"),
      get(b"/", b"Transfer-Encoding: chunked", b"Transfer-Encoding: chunked", method=b"POST") + b"0\r\n\r\n",
      get(b"/", b"Transfer-Encoding: chunked", method=b"POST", version=b"1.0") + b"0\r\n\r\n",
      get(b"/", b"Transfer-Encoding: chunked", method=b"POST") + b"x\r\n",
      get(b"/", b"Expect: 100-continue", method=b"POST", body=b"x")])
case("unread request body", server("location = /no { return 404; } return 200 ok;"), [],
     [get(p, method=b"POST", body=b"x" * 9) + G for p in (b"/", b"/no")])
case("hanging up", server("location / { return 444; }"), [], [G])

# Maps (case, kind, index) to the reason for the difference.
ZERO_NINE = "nginx before 1.29 treats a response without a status line as HTTP/0.9; the emulator returns 502"
KNOWN_DIFFERENCES = {
    ("invalid_header off by default", "reply", 0): ZERO_NINE,
    ("invalid_header off by default", "log", 0): ZERO_NINE,
    ("returns", "reply", 12): "the length of the page in a reply to HEAD",
    ("no request", "log", 3): "nginx logs an empty $server_protocol for a version that it refuses",
    ("no request", "reply", 15): "the emulator does not support HTTP/0.9",
    ("no request", "log", 15): "the emulator does not support HTTP/0.9",
    ("a body that stalls", "reply", 0): "nginx holds back the last bytes of a body, below postpone_output",
    ("a body that stalls", "log", 0): "nginx holds back the last bytes of a body, below postpone_output",
    ("conflicting body framing", "log", 5): "nginx counts 100 Continue in $body_bytes_sent",
}


# ---- running ----

def send(port, raw):
    """Sends `raw` on a new connection and returns all bytes received."""
    try:
        s = socket.create_connection(("127.0.0.1", port), timeout=5)
        s.sendall(raw)
        s.settimeout(0.35 if b"\r\n\r\n" in raw or b"\n\n" in raw else 2.5)
        data, slow = b"", 0
        while True:
            try:
                piece = s.recv(65536)
            except TimeoutError:
                # No response or EOF yet: wait for the timeouts in the test configuration to expire.
                if data or slow > 12:
                    break
                slow += 1
                continue
            if not piece:
                data += b"<closed>"
                break
            data += piece
        s.close()
        return data
    except OSError as e:
        return b"<%s>" % type(e).__name__.encode()


def normal(data):
    text = data.decode("latin1")
    text = re.sub(r"nginx/[\d.]+|squall-nginx", "PROGRAM", text)
    out = []
    for block in re.split(r"(?=HTTP/1\.[01] \d)", text):
        head, sep, body = block.partition("\r\n\r\n")
        lines = head.split("\r\n")
        headers = []
        for line in lines[1:]:
            name, _, value = line.partition(":")
            name = name.lower()
            if name == "date":
                continue
            if name == "content-length" and "PROGRAM" in body:
                value = " MASKED"
            headers.append(f"{name}:{value}")
        out.append((lines[0], tuple(sorted(headers)), body))
    return out


def run(program, name, conf, scripts, requests):
    base = BASE
    directory = tempfile.mkdtemp(prefix="differential-")
    log = os.path.join(directory, "access.log")
    upstreams = [Upstream(base + 1 + i, s) if s else None for i, s in enumerate(scripts)]
    text = conf.replace("PORT", str(base))
    for i in range(4):
        text = text.replace(f"U{i + 1}", str(base + 1 + i))
    target = log if program == "nginx" else "/dev/stdout"
    text = (f"user root; worker_processes 1; daemon off; pid {directory}/pid; error_log {directory}/error.log; events {{}} "
            f"http {{ {LOG} access_log {target} t; client_body_temp_path {directory}/b; "
            f"proxy_temp_path {directory}/p; {text} }}")
    file = os.path.join(directory, "nginx.conf")
    with open(file, "w") as f:
        f.write(text)
    command = [NGINX, "-p", directory, "-c", file] if program == "nginx" else [NODE, "nginx", "-c", file]
    out = open(log, "wb") if program == "squall" else subprocess.DEVNULL
    errors = open(os.path.join(directory, "stderr"), "w+")
    process = subprocess.Popen(command, stdout=out, stderr=errors)
    for _ in range(100):
        try:
            socket.create_connection(("127.0.0.1", base), timeout=1).close()
            break
        except OSError:
            time.sleep(0.05)
    else:
        errors.seek(0)
        print(f"{program} does not start for {name!r}:\n{errors.read()}\n{text}")
    results = []
    for request in requests:
        if isinstance(request, str):
            time.sleep(float(request.split()[1]))
        else:
            results.append(normal(send(base, request)))
    time.sleep(0.2)
    process.send_signal(signal.SIGTERM)
    try:
        process.wait(5)
    except subprocess.TimeoutExpired:
        process.kill()
        results.append("did not stop within 5 s")
    seen = [u.seen if u else [] for u in upstreams]
    for u in upstreams:
        if u:
            u.stop()
    with open(log, encoding="latin1") as f:
        lines = f.read().splitlines()

    def plain(value):
        value = repr(value)
        for i in range(5):
            value = value.replace(str(base + i), f"PORT{i}")
        return value
    return [plain(r) for r in results], [plain(l) for l in lines], [[plain(s) for s in u] for u in seen]


def main():
    verbose = "-v" in sys.argv
    wanted = [a for a in sys.argv[1:] if a != "-v"]
    different = meant = checks = 0
    cases = [case[:4] for case in CASES if not wanted or any(w in case[0] for w in wanted)]
    if not cases:
        sys.exit("no case matches")
    results = run_isolated(run, [(program, *case) for case in cases for program in ("nginx", "squall")])
    for (name, *_), nginx, squall in zip(cases, results[::2], results[1::2]):
        kinds = [("reply", nginx[0], squall[0]), ("log", nginx[1], squall[1])]
        kinds += [(f"upstream {i + 1} got", a, b) for i, (a, b) in enumerate(zip(nginx[2], squall[2]))]
        bad = 0
        for kind, a, b in kinds:
            for i in range(max(len(a), len(b))):
                checks += 1
                x = a[i] if i < len(a) else "<nothing>"
                y = b[i] if i < len(b) else "<nothing>"
                if kind == "log":
                    # Mask the body size of error pages, whose lengths differ.
                    mask = lambda l: re.sub(r"^('[^|]*\|[345]\d\d)\|\d+\|", r"\1|N|", l)
                    x, y = (mask(x), mask(y))
                if x == y:
                    continue
                if (name, kind, i) in KNOWN_DIFFERENCES:
                    meant += 1
                    continue
                bad += 1
                print(f"--- {name}: {kind} {i}\n  nginx: {x[:700]}\n  squall: {y[:700]}")
        different += bad
        if verbose or bad:
            print(f"{'DIFFERENT' if bad else 'same'}: {name}")
    print(f"{len(cases)} cases, {checks} comparisons, {different} differences, {meant} known")
    return 1 if different else 0


if __name__ == "__main__":
    sys.exit(main())
