scenario: guests
description: >
  A real program without specific support in Squall is killed and partitioned, and must recover. `../guests.sh` runs this
  scenario once for each file in `programs`.

system:
  compose: docker-compose.yml
  use: {guest: installed}

clients:
  - {name: user, get: http://localhost:8080/, think_time: 1500ms, timeout: 5s}

phases:
  - phase: starting
    for: 15s
  - phase: baseline
    for: 5s
    expect: {success: 100%}
  - phase: killed
    for: 15s
    steps: [{at: 1s, kill: one, for: 2s}]
  - phase: recovered from kill
    for: 5s
    expect: {success: 100%}
  - phase: partitioned
    for: 20s
    steps: [{at: 1s, isolate: one, for: 4s}]
  - phase: recovered from partition
    for: 5s
    expect: {success: 100%}

variants:
  bind: {system: {environment: {PROGRAM: bind}}}
  celery: {system: {environment: {PROGRAM: celery}}}
  django: {system: {environment: {PROGRAM: django}}}
  dnsmasq: {}
  etcd: {system: {environment: {PROGRAM: etcd}}}
  galera: {system: {environment: {PROGRAM: galera}}}
  influxdb: {system: {environment: {PROGRAM: influxdb}}}
  lighttpd-php: {system: {environment: {PROGRAM: lighttpd-php}}}
  mosquitto: {system: {environment: {PROGRAM: mosquitto}}}
  nats: {system: {environment: {PROGRAM: nats}}}
  openldap: {system: {environment: {PROGRAM: openldap}}}
  pgbouncer: {system: {environment: {PROGRAM: pgbouncer}}}
  puma: {system: {environment: {PROGRAM: puma}}}
  redis-cluster: {system: {environment: {PROGRAM: redis-cluster}}}
  tomcat: {system: {environment: {PROGRAM: tomcat}}}
  unbound: {system: {environment: {PROGRAM: unbound}}}
  varnish: {system: {environment: {PROGRAM: varnish}}}
  zookeeper: {system: {environment: {PROGRAM: zookeeper}}}
