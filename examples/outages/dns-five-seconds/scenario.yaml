scenario: dns-five-seconds
description: >
  1% of packets are lost. TCP retransmits within a second, but the resolver retries a lost DNS query only after 5 s.
  Some requests therefore take 5 s, although every service responds in milliseconds.

system: {kubernetes: [prices.yaml, shop.yaml], use: {example.com/prices: stub, example.com/shop: stub}}

network: {loss: 1%}

clients:
  - {name: users, get: 'http://localhost:30080/', rate: 20/s, timeout: 30s}

phases:
  - phase: settle
    for: 10s
    load: off
  - phase: a minute
    for: 60s
    load: on
    expect: {max_latency: < 5s}

expected: {failures: [max latency in "a minute"]}

variants:
  fixed:
    description: The service connects to the Service's fixed cluster IP, without a DNS lookup.
    system: {use: {example.com/shop: {stub: {calls: ['http://10.43.0.20:8080/']}}}}
    expected: {verdict: passed, failures: []}
