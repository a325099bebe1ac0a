# Three etcd members, each a named pod with its own Service, as in the original exercise.
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: etcd0
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: v1
kind: Service
metadata:
  name: etcd0
  labels: {app: etcd}
spec:
  # Members must resolve each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {member: etcd0}
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380
---
apiVersion: v1
kind: Pod
metadata:
  name: etcd0
  labels: {app: etcd, member: etcd0}
spec:
  securityContext:
    runAsNonRoot: true
    runAsUser: 65534
    fsGroup: 65534
  containers:
    - name: etcd
      image: quay.io/coreos/etcd:v3.4.34
      command:
        - etcd
        - --name=etcd0
        - --data-dir=/var/lib/etcd/member
        - --listen-client-urls=http://0.0.0.0:2379
        - --listen-peer-urls=http://0.0.0.0:2380
        - --advertise-client-urls=http://etcd0:2379
        - --initial-advertise-peer-urls=http://etcd0:2380
        - --initial-cluster=etcd0=http://etcd0:2380,etcd1=http://etcd1:2380,etcd2=http://etcd2:2380
        - --initial-cluster-state=new
        - --initial-cluster-token=ha-counter
      ports:
        - containerPort: 2379
        - containerPort: 2380
      readinessProbe:
        httpGet: {path: /health, port: 2379}
        periodSeconds: 2
      volumeMounts:
        - name: data
          mountPath: /var/lib/etcd
  volumes:
    - name: data
      persistentVolumeClaim:
        claimName: etcd0
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: etcd1
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: v1
kind: Service
metadata:
  name: etcd1
  labels: {app: etcd}
spec:
  # Members must resolve each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {member: etcd1}
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380
---
apiVersion: v1
kind: Pod
metadata:
  name: etcd1
  labels: {app: etcd, member: etcd1}
spec:
  securityContext:
    runAsNonRoot: true
    runAsUser: 65534
    fsGroup: 65534
  containers:
    - name: etcd
      image: quay.io/coreos/etcd:v3.4.34
      command:
        - etcd
        - --name=etcd1
        - --data-dir=/var/lib/etcd/member
        - --listen-client-urls=http://0.0.0.0:2379
        - --listen-peer-urls=http://0.0.0.0:2380
        - --advertise-client-urls=http://etcd1:2379
        - --initial-advertise-peer-urls=http://etcd1:2380
        - --initial-cluster=etcd0=http://etcd0:2380,etcd1=http://etcd1:2380,etcd2=http://etcd2:2380
        - --initial-cluster-state=new
        - --initial-cluster-token=ha-counter
      ports:
        - containerPort: 2379
        - containerPort: 2380
      readinessProbe:
        httpGet: {path: /health, port: 2379}
        periodSeconds: 2
      volumeMounts:
        - name: data
          mountPath: /var/lib/etcd
  volumes:
    - name: data
      persistentVolumeClaim:
        claimName: etcd1
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: etcd2
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: v1
kind: Service
metadata:
  name: etcd2
  labels: {app: etcd}
spec:
  # Members must resolve each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {member: etcd2}
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380
---
apiVersion: v1
kind: Pod
metadata:
  name: etcd2
  labels: {app: etcd, member: etcd2}
spec:
  securityContext:
    runAsNonRoot: true
    runAsUser: 65534
    fsGroup: 65534
  containers:
    - name: etcd
      image: quay.io/coreos/etcd:v3.4.34
      command:
        - etcd
        - --name=etcd2
        - --data-dir=/var/lib/etcd/member
        - --listen-client-urls=http://0.0.0.0:2379
        - --listen-peer-urls=http://0.0.0.0:2380
        - --advertise-client-urls=http://etcd2:2379
        - --initial-advertise-peer-urls=http://etcd2:2380
        - --initial-cluster=etcd0=http://etcd0:2380,etcd1=http://etcd1:2380,etcd2=http://etcd2:2380
        - --initial-cluster-state=new
        - --initial-cluster-token=ha-counter
      ports:
        - containerPort: 2379
        - containerPort: 2380
      readinessProbe:
        httpGet: {path: /health, port: 2379}
        periodSeconds: 2
      volumeMounts:
        - name: data
          mountPath: /var/lib/etcd
  volumes:
    - name: data
      persistentVolumeClaim:
        claimName: etcd2
