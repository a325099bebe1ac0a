# Each service runs the probe with a range of settings.
x-probe: &probe
  image: debian:bookworm-slim
  command: [bash, /probe.sh]
  stop_grace_period: 1s
  sysctls: {net.ipv6.conf.lo.disable_ipv6: 0} # the default since Docker 26
  volumes: ["./probe.sh:/probe.sh:ro"]

services:
  defaults: *probe
  mounts:
    <<: *probe
    volumes: ["./probe.sh:/probe.sh:ro", "./bind:/bind", "state:/state", /anonymous]
    tmpfs: [/memory]
    shm_size: 128m
  user:
    <<: *probe
    user: mail
    group_add: [news, "77"]
    working_dir: /tmp
    environment: {GREETING: hello}
    tmpfs: ["/memory:size=4m,exec,mode=750,uid=8"]
  names:
    <<: *probe
    hostname: names
    domainname: example.com
    extra_hosts: ["peer:203.0.113.1"]
  limits:
    <<: *probe
    init: true
    pids_limit: 30
    mem_limit: 256m
    ulimits: {nofile: {soft: 100, hard: 200}, memlock: 65536, stack: 4194304}
    stdin_open: true
  hardened:
    <<: *probe
    read_only: true
    cap_drop: [ALL]
    cap_add: [KILL]
    volumes: ["./probe.sh:/probe.sh:ro", {type: tmpfs, target: /memory, tmpfs: {size: 1m, mode: 0o700}}]
  # Squall reports these settings as not simulated.
  reported:
    <<: *probe
    cap_add: [NET_ADMIN]
    dns_search: [example.org]
    oom_score_adj: 100
    security_opt: ["no-new-privileges:true"]
    sysctls: {net.core.somaxconn: 1000, net.ipv6.conf.lo.disable_ipv6: 0}
    tty: true

volumes:
  state: {}
