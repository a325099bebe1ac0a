scenario: sub-paths
system: {kubernetes: [sub-paths.k8s.yaml], use: {"*": emulator}}
phases:
  - phase: run
    for: 10s
    steps:
      - exec: {name: written by the init container, target: box, command: cp /one/first /two/second}
      - exec: {name: separate directories, target: box, command: cp /two/first /two/third, status: 1}
      - {at: 9s, exec: {name: survives a restart, target: box, command: cp /again/second /one/fourth}}
variants:
  guests: {system: {use: {prepare: installed, main: installed}}}
