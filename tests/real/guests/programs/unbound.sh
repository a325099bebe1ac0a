one() {
    printf 'server:\ninterface: 0.0.0.0\naccess-control: 0.0.0.0/0 allow\nchroot: ""\nusername: ""\npidfile: /tmp/pid\ndirectory: /tmp\nlocal-data: "www.example.org A 10.9.8.7"\nlogfile: ""\n' >/tmp/conf
    exec unbound -d -c /tmp/conf
}
probe() { dig +time=2 +tries=1 +short @one www.example.org | grep 10.9.8.7; }
