//! Containers with their environment, probes and lifecycle hooks (core/v1).

use std::collections::BTreeMap;

use super::IntOrString;
use super::pod::{IMAGES, USERS};
use crate::fields::FieldHandling::{Ignored, Irrelevant, Only, Supported, Unsupported};
use crate::fields::{FieldHandling, key, keys, types};

const ON_NODES: FieldHandling = Unsupported("publish the port with a Service, `type: NodePort`");
const MESSAGE: FieldHandling = Irrelevant("termination messages are not read");
const INTERACTIVE: FieldHandling = Irrelevant("there is no interactive input");
const PROBE_HOST: FieldHandling = Unsupported("remove it: probes always connect to the pod");

types! {
    Container {
        name: String,
        image: String,
        command: Vec<String>,
        args: Vec<String>,
        env: Vec<EnvVar>,
        envFrom: Vec<EnvFromSource>,
        ports: Vec<ContainerPort>,
        resources: ResourceRequirements,
        volumeMounts: Vec<VolumeMount>,
        startupProbe: Option<Probe>,
        readinessProbe: Option<Probe>,
        livenessProbe: Option<Probe>,
        lifecycle: Lifecycle,
        restartPolicy: Option<String> = Only(&["Always"]),
        workingDir = Ignored("programs access their files by absolute path"),
        securityContext = USERS,
        imagePullPolicy = IMAGES,
        stdin = INTERACTIVE,
        tty = INTERACTIVE,
        terminationMessagePath = MESSAGE,
        terminationMessagePolicy = MESSAGE,
        stdinOnce = INTERACTIVE,
        resizePolicy = Irrelevant("pods are never resized"),
        .. "volumeDevices"
    }

    EnvVar {
        name: String,
        value: Option<String>,
        valueFrom: Option<EnvVarSource>,
    }

    EnvVarSource {
        configMapKeyRef: Option<KeySelector>,
        secretKeyRef: Option<KeySelector>,
        fieldRef: Option<ObjectFieldSelector>,
        resourceFieldRef: Option<ResourceFieldSelector>,
    }

    /// A ConfigMapKeySelector or a SecretKeySelector.
    KeySelector {
        name: String,
        key: String,
        optional: bool,
    }

    ObjectFieldSelector {
        fieldPath: String,
        apiVersion = Only(&["v1"]),
    }

    ResourceFieldSelector {
        containerName: String,
        resource: String,
        divisor: IntOrString,
    }

    EnvFromSource {
        configMapRef: Option<EnvSource>,
        secretRef: Option<EnvSource>,
        prefix: String,
    }

    /// A ConfigMapEnvSource or a SecretEnvSource.
    EnvSource {
        name: String,
        optional: bool,
    }

    ContainerPort {
        name: Option<String>,
        containerPort: i64,
        protocol = Only(&["TCP", "UDP"]),
        hostPort = ON_NODES,
        hostIP = ON_NODES,
    }

    ResourceRequirements {
        limits: BTreeMap<String, IntOrString> = keys(&[
            key("cpu", Supported),
            key("memory", Supported),
            key("ephemeral-storage", Ignored("a disk fills up only through a fault")),
        ], &["*"]),
        requests: BTreeMap<String, IntOrString> = keys(&[
            key("cpu", Supported),
            key("memory", Supported),
            key("ephemeral-storage", Ignored("a disk fills up only through a fault")),
        ], &["*"]),
        .. "claims"
    }

    VolumeMount {
        name: String,
        mountPath: String,
        subPath: String,
        readOnly: bool = Irrelevant("enforced only for real programs"),
        mountPropagation = Irrelevant("mounts never change after startup"),
        .. "recursiveReadOnly subPathExpr"
    }

    Probe {
        httpGet: Option<HTTPGetAction>,
        tcpSocket: Option<TCPSocketAction>,
        exec: Option<ExecAction>,
        grpc: Option<GRPCAction>,
        initialDelaySeconds: Option<i32>,
        periodSeconds: Option<i32>,
        timeoutSeconds: Option<i32>,
        successThreshold: Option<i32>,
        failureThreshold: Option<i32>,
        terminationGracePeriodSeconds = Unsupported("remove it: the pod's grace period applies"),
    }

    HTTPGetAction {
        path: String,
        port: IntOrString,
        httpHeaders: Vec<HTTPHeader>,
        scheme: String = Only(&["HTTP", "HTTPS"]),
        host = PROBE_HOST,
    }

    HTTPHeader {
        name: String,
        value: String,
    }

    TCPSocketAction {
        port: IntOrString,
        host = PROBE_HOST,
    }

    ExecAction {
        command: Vec<String>,
    }

    GRPCAction {
        port: i64,
        service: String,
    }

    Lifecycle {
        preStop: Option<LifecycleHandler>,
        postStart: Option<LifecycleHandler>,
        .. "stopSignal"
    }

    LifecycleHandler {
        exec: Option<ExecAction>,
        httpGet: Option<HTTPGetHook>,
        sleep: Option<SleepAction>,
        .. "tcpSocket"
    }

    /// An HTTPGetAction in a lifecycle hook.
    HTTPGetHook {
        path: String,
        port: IntOrString,
        scheme: String = Only(&["HTTP", "HTTPS"]),
        host = Unsupported("remove it: hooks always connect to the pod"),
        httpHeaders = Unsupported("use `exec` with curl"),
    }

    SleepAction {
        seconds: i64,
    }
}

impl VolumeMount {
    /// Returns `mountPath` without trailing slashes.
    pub(crate) fn target(&self) -> &str {
        self.mountPath.trim_end_matches('/')
    }
}
