# The fixed variant, for `kubectl apply -k k8s`. apply.sh can apply either variant.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [base, fixed]
