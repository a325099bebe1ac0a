//! Services, Ingresses and PodDisruptionBudgets (core/v1, networking.k8s.io/v1, policy/v1).

use super::{IntOrString, LabelMap, LabelSelector};
use crate::fields::FieldHandling::{Ignored, Irrelevant, Only, Unsupported};
use crate::fields::{FieldHandling, types};

const CLOUD: FieldHandling = Irrelevant("there is no cloud provider");

types! {
    ServiceSpec {
        r#type: String,
        clusterIP: String,
        clusterIPs = Irrelevant("`clusterIP` is used instead"),
        selector: LabelMap,
        ports: Vec<ServicePort>,
        publishNotReadyAddresses: bool,
        externalName: String,
        sessionAffinity = Only(&["None"]),
        internalTrafficPolicy = Only(&["Cluster"]),
        externalTrafficPolicy = Only(&["Cluster"]),
        ipFamilies = Only(&["IPv4"]),
        ipFamilyPolicy = Only(&["SingleStack"]),
        loadBalancerClass = CLOUD,
        loadBalancerIP = CLOUD,
        loadBalancerSourceRanges = CLOUD,
        allocateLoadBalancerNodePorts = CLOUD,
        externalIPs = Unsupported("publish the port with `type: NodePort`"),
        healthCheckNodePort = CLOUD,
        trafficDistribution = Only(&["PreferClose", "PreferSameZone"]),
        .. "sessionAffinityConfig"
    }

    ServicePort {
        name: String,
        port: i64,
        targetPort: Option<IntOrString>,
        nodePort: i32,
        protocol: String = Only(&["TCP", "UDP"]),
        appProtocol = Irrelevant("no component reads it"),
    }

    IngressSpec {
        ingressClassName = Irrelevant("there is only one ingress controller"),
        defaultBackend: Option<IngressBackend>,
        rules: Vec<IngressRule>,
        tls = Ignored("the controller serves these hosts over HTTP, without a redirect"),
    }

    IngressBackend {
        service: Option<IngressServiceBackend>,
        .. "resource"
    }

    IngressServiceBackend {
        name: String,
        port: ServiceBackendPort,
    }

    ServiceBackendPort {
        name: String,
        number: Option<i64>,
    }

    IngressRule {
        host: String,
        http: HTTPIngressRuleValue,
    }

    HTTPIngressRuleValue {
        paths: Vec<HTTPIngressPath>,
    }

    HTTPIngressPath {
        path: Option<String>,
        pathType: String,
        backend: IngressBackend,
    }

    PodDisruptionBudgetSpec {
        minAvailable: Option<IntOrString>,
        maxUnavailable: Option<IntOrString>,
        selector: LabelSelector,
        unhealthyPodEvictionPolicy: String,
    }
}
