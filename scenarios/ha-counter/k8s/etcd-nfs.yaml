# The original's NFS option: the members share one volume instead of having their own. The leader saves a snapshot
# there on shutdown, and a member that starts without data restores it.
#
# Any ReadWriteMany storage class works; the original uses an in-cluster NFS server. The image needs a shell, which
# the etcd 3.4 images have.
#
# Increments after the snapshot are lost, so stop the load before stopping etcd. All members must exit before the
# first one restarts: a running cluster rejects a known member that returns without data.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: etcd-snapshots
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: v1
kind: Service
metadata:
  name: etcd
  labels: {app: etcd}
spec:
  clusterIP: None
  # Members must resolve each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {app: etcd}
  ports:
    - name: peer
      port: 2380
---
apiVersion: v1
kind: Service
metadata:
  name: etcd0
  labels: {app: etcd}
spec:
  selector: {statefulset.kubernetes.io/pod-name: etcd-0}
  ports:
    - name: client
      port: 2379
---
apiVersion: v1
kind: Service
metadata:
  name: etcd1
  labels: {app: etcd}
spec:
  selector: {statefulset.kubernetes.io/pod-name: etcd-1}
  ports:
    - name: client
      port: 2379
---
apiVersion: v1
kind: Service
metadata:
  name: etcd2
  labels: {app: etcd}
spec:
  selector: {statefulset.kubernetes.io/pod-name: etcd-2}
  ports:
    - name: client
      port: 2379
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
  labels: {app: etcd}
spec:
  serviceName: etcd
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: etcd}
  template:
    metadata:
      labels: {app: etcd}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        fsGroup: 65534
      containers:
        - name: etcd
          image: quay.io/coreos/etcd:v3.4.34
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: CLUSTER
              value: etcd-0=http://etcd-0.etcd:2380,etcd-1=http://etcd-1.etcd:2380,etcd-2=http://etcd-2.etcd:2380
          command:
            - sh
            - -c
            - >-
              if [ -f /nfs/snapshot.db ] && [ ! -d /var/lib/etcd/member ]; then
              etcdctl snapshot restore /nfs/snapshot.db --data-dir=/var/lib/etcd/member --name=$POD_NAME
              --initial-advertise-peer-urls=http://$POD_NAME.etcd:2380
              --initial-cluster=$CLUSTER --initial-cluster-token=ha-counter;
              fi;
              exec etcd --name=$POD_NAME --data-dir=/var/lib/etcd/member
              --listen-client-urls=http://0.0.0.0:2379 --advertise-client-urls=http://$POD_NAME.etcd:2379
              --listen-peer-urls=http://0.0.0.0:2380 --initial-advertise-peer-urls=http://$POD_NAME.etcd:2380
              --initial-cluster=$CLUSTER --initial-cluster-state=new --initial-cluster-token=ha-counter
          ports:
            - containerPort: 2379
            - containerPort: 2380
          readinessProbe:
            httpGet: {path: /health, port: 2379}
            periodSeconds: 2
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - etcdctl endpoint status | grep -q ', true, false, ' && etcdctl snapshot save /nfs/snapshot.db
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
            - {name: nfs, mountPath: /nfs}
      volumes:
        - name: data
          emptyDir: {}
        - name: nfs
          persistentVolumeClaim:
            claimName: etcd-snapshots
