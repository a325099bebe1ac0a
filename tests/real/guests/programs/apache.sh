# A proxy in front of another machine.
one() {
    m=/usr/lib/apache2/modules
    cat >/tmp/conf <<END
ServerRoot /tmp
ServerName one
PidFile /tmp/pid
Listen 80
ErrorLog /dev/stderr
User www-data
Group www-data
LoadModule mpm_event_module $m/mod_mpm_event.so
LoadModule authz_core_module $m/mod_authz_core.so
LoadModule proxy_module $m/mod_proxy.so
LoadModule proxy_http_module $m/mod_proxy_http.so
ProxyPass / http://two:8000/ retry=0
END
    exec apache2 -f /tmp/conf -DFOREGROUND
}
two() { mkdir -p /tmp/www && cd /tmp/www && echo hi >index.html && exec python3 -m http.server 8000; }
probe() { curl -fsS -m 3 http://one/; }
