one() { exec varnishd -F -a :80 -b two:8000 -n /tmp/varnish -s malloc,32m; }
two() { mkdir -p /tmp/www && cd /tmp/www && echo hi >index.html && exec python3 -m http.server 8000; }
probe() { curl -fsS -m 3 http://one/; }
