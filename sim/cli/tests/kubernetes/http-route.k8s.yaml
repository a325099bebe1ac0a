apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: echo}
    data:
      default.conf: |
        server { listen 81; return 200 '{"by":"a","uri":"$request_uri","host":"$host","tag":"$http_x_tag"}'; }
        server { listen 82; return 200 '{"by":"b"}'; }
  - apiVersion: v1
    kind: Pod
    metadata: {name: echo, labels: {app: echo}}
    spec:
      volumes: [{name: conf, configMap: {name: echo}}]
      containers: [{name: main, image: nginx, volumeMounts: [{name: conf, mountPath: /etc/nginx/conf.d}]}]
  - {apiVersion: v1, kind: Service, metadata: {name: a}, spec: {selector: {app: echo}, ports: [{port: 81}]}}
  - {apiVersion: v1, kind: Service, metadata: {name: b}, spec: {selector: {app: echo}, ports: [{port: 82}]}}
  - {apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: any}, spec: {controllerName: example.com/any}}
  - apiVersion: gateway.networking.k8s.io/v1
    kind: Gateway
    metadata: {name: edge}
    spec:
      gatewayClassName: any
      listeners: [{name: http, port: 80, protocol: HTTP}, {name: admin, port: 9000, protocol: HTTP}]
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: legacy}
    spec: {rules: [{http: {paths: [{path: /legacy, pathType: Prefix, backend: {service: {name: b, port: {number: 82}}}}]}}]}
  - apiVersion: gateway.networking.k8s.io/v1
    kind: HTTPRoute
    metadata: {name: main}
    spec:
      parentRefs: [{name: edge, sectionName: http}]
      rules:
        - {matches: [{path: {value: /api}}], backendRefs: &a [{name: a, port: 81}]}
        - matches:
            - {path: {type: Exact, value: /api/exact}}
            - {path: {type: RegularExpression, value: '/items/\d+'}}
            - {path: {value: /api}, method: DELETE}
            - {path: {value: /api}, headers: [{name: X-Version, value: '2'}]}
            - {path: {value: /api}, queryParams: [{name: v, type: RegularExpression, value: '[2-9]'}]}
          backendRefs: &b [{name: b, port: 82}]
        - matches: [{path: {value: /split}}]
          backendRefs: [{name: a, port: 81, weight: 3}, {name: b, port: 82}, {name: absent, port: 1, weight: 0}]
        - matches: [{path: {value: /strip}}]
          filters:
            - {type: URLRewrite, urlRewrite: {hostname: inner, path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}
            - {type: RequestHeaderModifier, requestHeaderModifier: {add: [{name: X-Tag, value: added}]}}
          backendRefs: *a
        - matches: [{path: {value: /full}}]
          filters:
            - {type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /fixed}}}
            - {type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: X-Route, value: full}]}}
          timeouts: {request: 5s}
          backendRefs: *a
        - matches: [{path: {value: /old}}]
          filters: [{type: RequestRedirect, requestRedirect: {statusCode: 301, path: {type: ReplacePrefixMatch, replacePrefixMatch: /api}}}]
        - {matches: [{path: {value: /broken}}], backendRefs: [{name: absent, port: 80}]}
  - apiVersion: gateway.networking.k8s.io/v1
    kind: HTTPRoute
    metadata: {name: wildcard}
    spec: {parentRefs: [{name: edge}], hostnames: ['*.example.com'], rules: [{backendRefs: *b}]}
