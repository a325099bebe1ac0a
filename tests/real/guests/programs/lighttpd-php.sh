# PHP on another machine.
one() {
    echo 'server.port = 80 server.document-root = "/tmp" server.modules = ("mod_fastcgi") fastcgi.server = (".php" => (("host" => "two", "port" => 9000, "check-local" => "disable")))' |
        sed 's/ server\./\nserver./g; s/ fastcgi/\nfastcgi/' >/tmp/conf
    sed -i "s/\"two\"/\"$(getent hosts two | cut -d' ' -f1)\"/" /tmp/conf
    exec lighttpd -D -f /tmp/conf
}
two() {
    echo '<?php echo "hi ", rand();' >/tmp/index.php
    printf '[global]\nerror_log=/dev/stderr\n[www]\nlisten=9000\npm=dynamic\npm.max_children=4\npm.start_servers=2\npm.min_spare_servers=1\npm.max_spare_servers=3\nuser=www-data\n' >/tmp/fpm
    exec php-fpm8.2 -F -y /tmp/fpm
}
probe() { curl -fsS -m 3 http://one/index.php; }
