scenario: apscheduler-twice
description: Each of Gunicorn's four workers starts its own scheduler, so the newsletter is sent four times.

system:
  compose: docker-compose.yml
  use: {web: installed, mail: installed}

clients:
  - {name: reader, get: http://localhost:8080/newsletters, rate: 1/s, value: $.sent}

phases:
  - phase: a newsletter
    for: 15s
    expect: {values: [0, 1]}
expected: {failures: [values in "a newsletter"]}

variants:
  fixed:
    description: The scheduler runs as a single separate process.
    system: {environment: {IN_WEB: "no"}, profiles: [fixed], use: {web: installed, scheduler: installed, mail: installed}}
    expected: {verdict: passed, failures: []}
