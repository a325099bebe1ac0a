# The initial objects for `api_requests.txt`.
apiVersion: v1
kind: ServiceAccount
metadata: {name: app}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: named}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: reader}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: app}
rules: [{apiGroups: ['', coordination.k8s.io], resources: [configmaps, leases], verbs: ['*']}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: app}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: app}
subjects: [{kind: ServiceAccount, name: app}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: named}
rules: [{apiGroups: ['*'], resources: [leases], resourceNames: [initial, own], verbs: [get, list, create, update]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: named}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: named}
subjects: [{kind: User, name: 'system:serviceaccount:default:named'}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: reader}
rules: [{apiGroups: [''], resources: [configmaps, pods], verbs: [list]}, {apiGroups: [discovery.k8s.io], resources: ['*'], verbs: [watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: reader}
subjects: [{kind: ServiceAccount, name: reader, namespace: default}]
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: initial}
spec: {leaseDurationSeconds: 10}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: frozen, labels: {tier: db}}, immutable: true, data: {a: b}}
