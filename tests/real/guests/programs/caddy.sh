# A proxy in front of two machines.
one() {
    export HOME=/tmp
    printf '{\nadmin off\n}\n:80 {\nreverse_proxy two:8000 three:8000\n}\n' >/tmp/Caddyfile
    exec caddy run --adapter caddyfile --config /tmp/Caddyfile
}
two() { mkdir -p /tmp/www && cd /tmp/www && echo hi >index.html && exec python3 -m http.server 8000; }
three() { two; }
probe() { curl -fsS -m 3 http://one/; }
