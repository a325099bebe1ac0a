scenario: http-route
system:
  kubernetes: [http-route.k8s.yaml]
  forward: {80: svc/ingress-nginx-controller:80, 9000: svc/ingress-nginx-controller:9000}
  use: {"*": emulator}
clients:
  - {name: split, get: 'http://localhost/split', rate: 20/s, backend: $.by}
  - name: rules
    base_url: http://localhost
    think_time: 10s
    flow:
      - get: {url: '/api/a%20b?v=1', expect: {json: {$.by: a, $.uri: '/api/a%20b?v=1'}}}
      - get: {url: /api/exact, expect: &b {json: {$.by: b}}}
      - get: {url: /api/exact/more, expect: {json: {$.by: a}}}
      - get: {url: /items/12, expect: *b}
      - delete: {url: /api, expect: *b}
      - get: {url: /api, headers: {x-version: '2'}, expect: *b}
      - get: {url: '/api?x=1&v=3', expect: *b}
      - get: {url: /api, headers: {host: shop.example.com}, expect: *b}
      - get: {url: 'http://localhost:9000/api', headers: {host: shop.example.com}, expect: *b}
      - get: {url: /legacy, expect: *b}
      - get: {url: '/strip?q', expect: {json: {$.uri: '/?q', $.host: inner, $.tag: added}}}
      - get: {url: /strip/x, headers: {x-tag: own}, expect: {json: {$.uri: /x, $.tag: 'own,added'}}}
      - get: {url: '/full/x?q', expect: {json: {$.uri: '/fixed?q'}}, capture: {header: x-route, as: route}}
      - get: {url: '/old/x?q', expect: {json: {$.uri: '/api/x?q'}}}
      - get: {url: /old, expect: {status: 301}}
      - get: {url: /apis, expect: {status: 404}}
      - get: {url: /.route/0, expect: {status: 404}}
      - get: {url: 'http://localhost:9000/api', expect: {status: 404}}
      - get: {url: /broken, expect: {status: 500}}
phases:
  - {phase: settle, for: 2s, load: off}
  - {phase: run, for: 2s, load: on, expect: {failed: 4, backends: {a: 75%, b: 25%}}}
variants:
  mirror: {system: {kubernetes: [http-route.k8s.yaml, http-route-mirror.k8s.yaml]}}
  tls: {clients: [{name: tls, get: 'https://localhost:9000/', rate: 1/s}]}
