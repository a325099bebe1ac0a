# The course's fault: about a third of the calls to /api/put fail.
apiVersion: networking.istio.io/v1alpha3
kind: VirtualService
metadata: { name: kvstore-500 }
spec:
  hosts: [ kvstore ]
  http:
    # requests to the "/api/put" path will return 500 status
    - match: [ uri: { exact: "/api/put" } ]
      fault: { abort: { httpStatus: 500, percentage: { value: 33 } } }
      route: [ destination: { host: kvstore } ]
    # default route: everything that is not a "put" ("list" and "get")
    - route: [ destination: { host: kvstore } ]
