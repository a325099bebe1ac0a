scenario: processes
system: {kubernetes: [processes.k8s.yaml], use: {"*": emulator, shared: installed}}
phases: [{phase: run, for: 5s, steps: [delete_pod: shared]}]
variants:
  reloader: {system: {kubernetes: [processes.k8s.yaml, processes-reloader.k8s.yaml], use: {shared: installed, reloader: installed}}}
