one() { exec dnsmasq -k -u root --no-resolv --no-hosts --pid-file= --address=/example.org/10.9.8.7; }
probe() { dig +time=2 +tries=1 +short @one www.example.org | grep 10.9.8.7; }
