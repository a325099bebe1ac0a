scenario: aws-dynamodb-2015
description: >
  A service is unreachable for 3 s. Its clients time out after 1 s and retry up to three times. The retries exceed its
  capacity and cause more timeouts, so it never recovers.

system: {compose: docker-compose.yml, use: {example/metadata: stub}}

# Gives the service a capacity of about 17 requests per second, against a load of 10.
cpu: {poll: 20ms}

clients:
  - {name: storage, get: 'http://localhost:8080/', rate: 10/s, timeout: 1s, retries: 3}

phases:
  - phase: settle
    for: 2s
    load: off
  - phase: before
    load: on
    for: 10s
    expect: {success: '>= 90%'}
  - phase: a short disruption
    for: 5s
    steps: [{partition: {target: metadata}, for: 3s}]
  - phase: the next minute
    for: 1m
    expect: {success: '>= 90%'}

expected: {failures: [success in "the next minute"]}

variants:
  fixed:
    description: Clients do not retry after a timeout.
    clients: {storage: {retries: 0}}
    expected: {verdict: passed, failures: []}
