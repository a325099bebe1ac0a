#!/usr/bin/env python3
"""Checks that each directive accepts the same arguments in the emulator as in the real program.

    tests/real/arguments.py nginx|haproxy [WORD...]

Each directive that the emulator supports is tested with many kinds of arguments, in every block, and repeated. Both the
real program (Debian's nginx or haproxy) and the emulator validate each file. Prints the lines on which they disagree,
except those that Squall explicitly rejects as unsupported. WORDs restrict the test to directives that contain one.
SQUALL_SERVICE is the binary to test (default: the debug build). Exits with 1 if the emulator accepts a line that the real
program rejects.
"""
import concurrent.futures as futures, itertools, os, pathlib, re, subprocess, sys, tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
SERVICE = os.environ.get("SQUALL_SERVICE", ROOT / "target/debug/squall-service")
# Generic arguments (numbers, sizes, durations, flags, paths, names, addresses), then directive-specific keywords.
WORDS = """
""|0|1|2|9|40|600|5000|-1|1x|1.5|8k|64k|1m|1g|1s|1ms|30s|1h 30m|on|off|x|a=b|/a|$host|127.0.0.1|127.0.0.1:80|on on|1 2
2 8k|0 8k|8k 2|8 4k|1 2 3|x y|x y z|/a 1 2|/a 1 2 3|/a 1 2 3 4|a b c d e f|10s 5s|10s x
""".replace("\n", "|").strip("|").split("|")
NGINX_WORDS = """
all|any|always|auto|auto 0101|none|never|max|epoch|modified 1h|@1h|build|threads|threads=default|epoll|select|info|stderr info
/a/e.log info|/a/e.log x|memory:1m debug|utf-8|GET|GET HEAD|POST|X|TLSv1.2|TLSv1.2 TLSv1|shared:a:1m|shared:a:1k|shared:a|builtin
builtin:1000 shared:a:1m|msie6|msie6 safari|max=10|max=10 inactive=5s|max=x|max=0|inactive=5s|expired|expired no-cache|any off
text/html|text/css text/css|1.0|1.1|error|error timeout|timeout http_404|http_500|http_200|updating|updating error
X-Accel-Expires|Set-Cookie Expires|200 1h|any 1m|200 302 10m|1h 200|clean|pure|root|nobody|nobody nogroup|no-such-user|stop|abort
/a keys_zone=a:1m|/a keys_zone=a:1m levels=1:2|/a keys_zone=a|/a levels=1:2|/a keys_zone=a:1m levels=4|default threads=4
default threads=x|default|64k default|HIGH:!aNULL|nonsense|prime256v1|127.0.0.0/8|127.0.0.0/99|::1|unix:|PATH|PATH=/a|a b|1 1
off 1m|=404|404 /a|404 =200 /a|404 =x /a|404 = /a|200 /a|499 /a|404 503 /a|/a =404|/a /b|/a =x|https://a|http://|http://a
http://127.0.0.1|http://127.0.0.1:0|http://127.0.0.1:x|http://127.0.0.1/a|default /a|/a /b /c|~x /b|X-A 1|X-A 1 always|X-A 1 no
"" 1|X-A ""|Host|301 /a|99|1000|200|200 x y|^/a /b|^/a /b last|^/a /b x|( /b|$x 1|x 1|$host consistent|$host x|consistent|$a
127.0.0.1 valid=10s|127.0.0.1 valid=x|127.0.0.1 ipv6=off|127.0.0.1 ipv6=x|127.0.0.1:x|127.0.0.1:0|x=1 127.0.0.1|a 64k|a 1k|a x
""".replace("\n", "|").strip("|").split("|")
LISTEN = """
0|65536|8101|*:8101|127.0.0.1|127.0.0.1:0|127.0.0.1:x|:8101|*|*:*|[::1]:8101|[::1]|[::1|localhost:8101|127.0.0.1:8101/x
""".replace("\n", "|").strip("|").split("|") + ["8101 " + word for word in """
default_server|default|default_server=1|default_server default_server|bind|bind=1|backlog=0|backlog=-1|backlog=x|backlog=9|backlog
rcvbuf=8k|rcvbuf=x|rcvbuf=0|rcvbuf|sndbuf=8k|sndbuf=x|sndbuf|reuseport|reuseport=1|deferred|deferred=1|fastopen=3|fastopen=x
fastopen=-1|fastopen|setfib=1|setfib=x|accept_filter=x|accept_filter|ipv6only=on|ipv6only=off|ipv6only=x|ipv6only|so_keepalive=on
so_keepalive=off|so_keepalive=x|so_keepalive|so_keepalive=1:2|so_keepalive=30m::10|so_keepalive=::|so_keepalive=::x|so_keepalive=x::
so_keepalive=1:2:3:4|so_keepalive=::0|so_keepalive=10ms::|http2=1|x|multipath
""".replace("\n", "|").strip("|").split("|")]
SERVER = ["127.0.0.1:0", "127.0.0.1:x", "127.0.0.1:99999", "127.0.0.1/a", ":80", "*:80", "127.0.0.1:80-81", "127.0.0.1:80 127.0.0.1:81"] + [
    "127.0.0.1:9 " + word for word in """
weight=0|weight=1|weight=-1|weight=x|weight|weight=1k|weight=99999999|max_fails=0|max_fails=x|max_fails=-1|max_fails|fail_timeout=0
fail_timeout=1ms|fail_timeout=10s|fail_timeout=x|fail_timeout=-1|fail_timeout|max_conns=0|max_conns=x|backup|backup=1|down|down=1
backup backup|weight=1 weight=2|x|a=b|max_fails= |weight=
""".replace("\n", "|").strip("|").split("|")]
BLOCKS = {
    "main": "{}\nevents {{}}\nhttp {{ server {{ listen 8100; }} }}\n",
    "events": "events {{ {} }}\nhttp {{ server {{ listen 8100; }} }}\n",
    "http": "events {{}}\nhttp {{\n{}\nserver {{ listen 8100; }} }}\n",
    "server": "events {{}}\nhttp {{ server {{ listen 8100;\n{}\n}} }}\n",
    "location": "events {{}}\nhttp {{ server {{ listen 8100; location /l/ {{\n{}\n}} }} }}\n",
    "pass": "events {{}}\nhttp {{ server {{ listen 8100; location /l/ {{ proxy_pass http://127.0.0.1:9;\n{}\n}} }} }}\n",
    "if": "events {{}}\nhttp {{ server {{ listen 8100; location /l/ {{ if ($host) {{\n{}\n}} }} }} }}\n",
    "server-if": "events {{}}\nhttp {{ server {{ listen 8100; if ($host) {{\n{}\n}} }} }}\n",
    "upstream": "events {{}}\nhttp {{ upstream u {{ server 127.0.0.1:9;\n{}\n}} server {{ listen 8100; }} }}\n",
}
HAPROXY_WORDS = """
""|0|1|2|9|50|300|1024|20000|-1|1x|1.5|8k|1s|1ms|100us|30s|1w|on|off|x|a=b|/a|DIRECTORY/a|127.0.0.1|127.0.0.1:80|127.0.0.1:80 local0|1 2
1 2 3|x y|x y z|global|none|all|auto|required|root|info|err|a,b|http|tcp|1s 2s|50%|10-20|1/1|1/all|auto:1/1-4 0-3|1-4 0-3|local|
memory|epoll|user root|mode 600|mode x|user root group root mode 600|socket DIRECTORY/s|socket DIRECTORY/s mode 600 level admin|socket DIRECTORY/s x
timeout 30s|timeout x|timeout|maxconn 10|maxconn x|bind-process 1|proc.x int(1)|proc.x 1|proc.x|x int(1)|proc.x x|no-sslv3|no-sslv3 x
h1-case-adjust a A|content-length Content-Length|text|first|source|leastconn 5|roundrobin|random|uri|hdr(a)|map-based|consistent|map-based sdbm x
request header Host len 10|request header Host|cookie a len 10|algo gzip|type text/html|algo x|level alert|from a|from a@b|503 DIRECTORY/x|503 /a
200|503|503 503|conn-failure|conn-failure x|never|enable|uri /a|refresh 5s|auth a:b|a insert|a insert indirect nocache|a prefix|insert
string a|comment a|connect|send a|expect string a|expect x|send|expect status 200|expect status x|send meth GET|send meth|lua|check
"""
HAPROXY_WORDS = HAPROXY_WORDS.replace("\n", "|").strip("|").split("|")
SECTIONS = {
    "global": "global\n {}\ndefaults\n mode http\n timeout client 1s\nlisten l\n bind *:8200\n",
    "defaults": "defaults\n mode http\n {}\nlisten l\n bind *:8200\n",
    "frontend": "defaults\n mode http\nfrontend l\n bind *:8200\n {}\n",
    "backend": "defaults\n mode http\nlisten l\n bind *:8200\nbackend b\n {}\n",
    "listen": "defaults\n mode http\nlisten l\n bind *:8200\n {}\n server s 127.0.0.1:9\n",
    "resolvers": "listen l\n bind *:8200\nresolvers r\n nameserver n 127.0.0.1:53\n {}\n",
}
UNSUPPORTED = re.compile(r"emulator (does not|supports|connects|queries|cannot compile)|unsupported log format")


class Program:
    def __init__(self, name, directory):
        self.name, self.directory, self.count = name, directory, 0
        self.test = {
            "nginx": [["nginx", "-t", "-p", directory, "-c"], [SERVICE, "nginx", "-t", "-p", directory, "-c"]],
            "haproxy": [["haproxy", "-c", "-f"], [SERVICE, "haproxy", "-c", "-f"]],
        }[name]

    def validate(self, text):
        """Returns the error messages of the real program and the emulator; a message is empty if the file is accepted."""
        self.count += 1
        file = pathlib.Path(self.directory) / f"{self.count}.cfg"
        file.write_text(text)
        errors = []
        for test in self.test:
            run = subprocess.run([*test, file], capture_output=True, text=True)
            lines = [l for l in run.stderr.splitlines() if not re.search("NOTICE|warn|WARNING", l)]
            errors.append((" ".join(lines[:2]) or "?") if run.returncode else "")
        file.unlink()
        return errors


def nginx(program, name):
    """Yields both programs' results for each test line of one directive."""
    words = WORDS + NGINX_WORDS + (LISTEN if name == "listen" else []) + (SERVER if name == "server" else [])
    tried_all = False
    for block, text in BLOCKS.items():
        def validate(line):
            return block, line, *program.validate(text.format(line))
        first = validate(f"{name} 1;")
        yield first
        if "not allowed here" in first[2]:
            continue
        good = None
        for word in words if not tried_all or name in ("server", "proxy_redirect") else good_before:
            tried = validate(f"{name} {word};")
            yield tried
            if not tried[2]:
                good = good or [word]
        yield validate(f"{name};")
        yield validate(f"{name} on {{ }}")
        yield validate(f"{name} {{ }}")
        if good:
            yield validate(f"{name} {good[0]}; {name} {good[0]};")
            good_before, tried_all = good, True
        elif not tried_all:
            good_before = []


def haproxy(program, name):
    """Yields both programs' results for each test line of one keyword. `name` includes the section and any prefix."""
    section, line = name.split(" ", 1)
    # All proxy sections share one parser, so the others need only a sample of the arguments.
    step = 1 if section in ("global", "listen", "resolvers") else 12
    for word in [None, *HAPROXY_WORDS][::step]:
        line_now = line if word is None else f"{line} {word}"
        text = SECTIONS[section].format(line_now.replace("DIRECTORY", program.directory))
        tried = section, line_now, *program.validate(text)
        yield tried
        if word is None and re.search("unknown keyword|not allowed|only allowed", tried[2]) and tried[3]:
            return


def names(program):
    """Returns the directives to test, extracted from the emulator's source."""
    emulators = ROOT / "services/emulators"
    if program == "nginx":
        source = emulators / "nginx/src/config"
        names = re.findall(r'^ +\(?"([a-z]\w+)",(?: [A-Z]|$)', (source / "directives.rs").read_text(), re.M)
        return names + re.findall(r"^    (\w+): .* in [A-Z |]+;", (source / "settings.rs").read_text(), re.M)
    source = emulators / "haproxy/src/config"

    def words(file, table):
        text = (source / file).read_text().split(f"{table}: ", 1)[1].split("rejected: ", 1)[0]
        return re.findall(r'^ +\(?"([a-z][\w.-]+)",', text, re.M)
    timeouts = words("lines.rs", "TIMEOUTS") + ["client-hs", "tarpit", "x"]
    keywords, options = words("keywords.rs", "KEYWORDS"), words("keywords.rs", "OPTIONS")
    binds = words("bind.rs", "IGNORED_OPTIONS") + ["maxconn", "backlog", "tcp-ut"]
    return [
        *(f"global {word}" for word in words("global.rs", "KEYWORDS") + ["nbproc", "tune.maxaccept", "tune.ssl.cachesize"]),
        *(f"{section} {word}" for word in keywords for section in ["listen", "defaults", "frontend", "backend"]),
        *(f"{section} option {word}" for word in options for section in ["listen", "defaults"]),
        *(f"listen no option {word}" for word in options),
        *(f"defaults timeout {word}" for word in timeouts),
        *(f"listen server a 127.0.0.1:9 {word}" for word in words("server.rs", "OPTIONS")),
        *(f"defaults default-server {word}" for word in words("server.rs", "OPTIONS")),
        *(f"listen bind 127.0.0.1:8201 {word}" for word in binds),
        *(f"resolvers {word}" for word in ["nameserver", "parse-resolv-conf", "resolve_retries", "timeout resolve",
                                           "timeout retry", "timeout x", "hold nx", "hold valid", "hold x", "accepted_payload_size"]),
    ]


def main():
    name, *wanted = sys.argv[1:]
    variants = {"nginx": nginx, "haproxy": haproxy}[name]
    count = strict = lenient = 0
    with tempfile.TemporaryDirectory() as directory, futures.ThreadPoolExecutor(4) as pool:
        program = Program(name, directory)
        some = [n for n in names(name) if not wanted or any(w in n for w in wanted)]
        for block, line, real, emulated in itertools.chain.from_iterable(pool.map(lambda n: list(variants(program, n)), some)):
            count += 1
            if bool(real) == bool(emulated) or UNSUPPORTED.search(emulated):
                continue
            strict, lenient = strict + bool(emulated), lenient + bool(real)
            print(f"{'rejected' if emulated else 'accepted'}  [{block}] {line}\n    {(emulated or real)[:170]}", flush=True)
    print(f"{count} lines: {strict} rejected that {name} accepts, {lenient} accepted that {name} rejects")
    sys.exit(lenient > 0)


if __name__ == "__main__":
    main()
