# Resources shared by both variants.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: highload-dns
resources:
  - 00-namespace.yaml
  - backend.svc.yaml
  - haproxy.yaml
  - nginx.yaml
  - postgres-primary.svc.yaml
  - postgres-replicas.svc.yaml
  - secrets.yaml
configMapGenerator:
  - {name: postgres-hba, files: [pg_hba.conf]}
secretGenerator:
  - {name: postgres-init, files: [001_init.sql]}
# The variants refer to the generated resources by these names.
generatorOptions: {disableNameSuffixHash: true}
