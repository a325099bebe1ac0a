one() { exec memcached -u nobody; }
probe() { printf 'set k 0 0 2\r\nhi\r\nget k\r\nquit\r\n' | nc -w 1 one 11211 | grep hi; }
