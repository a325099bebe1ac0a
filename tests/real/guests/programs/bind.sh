one() {
    mkdir -p /tmp/bind && cd /tmp/bind
    printf '$TTL 60\n@ IN SOA one. root. 1 60 60 60 60\n@ IN NS one.\nwww IN A 10.9.8.7\n' >zone
    echo 'options { directory "/tmp/bind"; recursion no; pid-file "/tmp/bind/pid"; session-keyfile "/tmp/bind/key"; };
zone "example.org" { type primary; file "zone"; }; controls { };' >conf
    exec named -g -c conf
}
probe() { dig +time=2 +tries=1 +short @one www.example.org | grep 10.9.8.7; }
