one() {
    printf 'listener 1883\nallow_anonymous true\nuser root\n' >/tmp/conf
    exec mosquitto -c /tmp/conf
}
probe() { mosquitto_pub -h one -r -t t -m hi && mosquitto_sub -h one -t t -C 1 -W 2; }
