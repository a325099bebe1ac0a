# Istio fault: delays 10% of the requests to nginx by 2 s, and aborts 1% with 503.
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata:
  name: slow-and-broken
spec:
  hosts: [nginx]
  http:
    - match:
        - uri: {prefix: /data}
      route:
        - destination: {host: nginx, port: {number: 80}}
      fault:
        delay:
          percentage: {value: 10}
          fixedDelay: 2s
        abort:
          percentage: {value: 1}
          httpStatus: 503
