# Three hosts that run the functions `one`, `two` and `three` of a file in `programs`, and one host that probes them.
services:
  one: &machine
    image: guest
    command: [sh, -c, ". /programs/${PROGRAM:-dnsmasq}.sh; one"]
    volumes: ["./programs:/programs:ro"]
  two:
    <<: *machine
    command: [sh, -c, ". /programs/${PROGRAM:-dnsmasq}.sh; type two >/dev/null && two; exec sleep infinity"]
  three:
    <<: *machine
    command: [sh, -c, ". /programs/${PROGRAM:-dnsmasq}.sh; type three >/dev/null && three; exec sleep infinity"]
  probe:
    <<: *machine
    command: [python3, -u, /programs/probe.py, "${PROGRAM:-dnsmasq}"]
    ports: ["8080:80"]
    depends_on: [one, two, three]
