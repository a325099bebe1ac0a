apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: highload-dns
resources:
  - backend.yaml
  - postgres-primary.yaml
  - postgres-replicas.yaml
configMapGenerator:
  - {name: haproxy-config, files: [haproxy.cfg]}
  - {name: nginx-config, files: [nginx.conf]}
# The manifests in `base` refer to the generated resources by these names.
generatorOptions: {disableNameSuffixHash: true}
