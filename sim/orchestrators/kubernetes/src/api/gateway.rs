//! Gateways, HTTPRoutes and ReferenceGrants (gateway.networking.k8s.io).

use super::PodLabelSelector;
use crate::fields::FieldHandling::{Ignored, Irrelevant, Supported};
use crate::fields::{FieldHandling, types};

const ONE_CONTROLLER: FieldHandling = Irrelevant("a single controller serves every Gateway");
const INCONCLUSIVE: FieldHandling = Irrelevant("not simulated, so the run is inconclusive");
const NO_TLS: FieldHandling = Ignored("TLS is not terminated");

types! {
    GatewaySpec {
        listeners: Vec<GatewayListener>,
        gatewayClassName = ONE_CONTROLLER,
        addresses = ONE_CONTROLLER,
        infrastructure = ONE_CONTROLLER,
        allowedListeners = Ignored("ListenerSets are not attached"),
        backendTLS = NO_TLS,
        tls = NO_TLS,
    }

    GatewayListener {
        name: String,
        hostname: String,
        port: i64,
        protocol: String,
        allowedRoutes: AllowedRoutes,
        tls = Irrelevant("an HTTPS listener serves plain HTTP"),
    }

    AllowedRoutes {
        namespaces: RouteNamespaces,
        kinds: Vec<RouteGroupKind>,
    }

    RouteNamespaces {
        from: String,
        selector: PodLabelSelector,
    }

    RouteGroupKind {
        group = Supported,
        kind: String,
    }

    HTTPRouteSpec {
        parentRefs: Vec<ParentReference>,
        hostnames: Vec<String>,
        rules: Vec<HTTPRouteRule>,
    }

    ParentReference {
        group = Supported,
        kind: Option<String>,
        namespace: Option<String>,
        name: String,
        sectionName: Option<String>,
        port: Option<i64>,
    }

    HTTPRouteRule {
        name = Irrelevant("no component refers to it"),
        matches: Vec<HTTPRouteMatch>,
        filters: Vec<HTTPRouteFilter>,
        backendRefs: Vec<HTTPBackendRef>,
        timeouts: HTTPRouteTimeouts,
        retry = INCONCLUSIVE,
        sessionPersistence = INCONCLUSIVE,
    }

    HTTPRouteMatch {
        path: HTTPPathMatch,
        method: Option<String>,
        headers: Vec<HTTPValueMatch>,
        queryParams: Vec<HTTPValueMatch>,
    }

    HTTPPathMatch {
        r#type: String,
        value: Option<String>,
    }

    /// An HTTPHeaderMatch or an HTTPQueryParamMatch.
    HTTPValueMatch {
        r#type: String,
        name: String,
        value: String,
    }

    HTTPRouteFilter {
        r#type: String,
        requestHeaderModifier: HTTPHeaderFilter,
        responseHeaderModifier: HTTPHeaderFilter,
        requestRedirect: HTTPRequestRedirectFilter,
        urlRewrite: HTTPURLRewriteFilter,
        cors = INCONCLUSIVE,
        extensionRef = INCONCLUSIVE,
        externalAuth = INCONCLUSIVE,
        requestMirror = INCONCLUSIVE,
    }

    HTTPHeaderFilter {
        set: Vec<super::container::HTTPHeader>,
        add: Vec<super::container::HTTPHeader>,
        remove: Vec<String>,
    }

    HTTPRequestRedirectFilter {
        scheme: Option<String>,
        hostname: Option<String>,
        port: Option<i64>,
        path: Option<HTTPPathModifier>,
        statusCode: Option<i64>,
    }

    HTTPURLRewriteFilter {
        hostname: Option<String>,
        path: Option<HTTPPathModifier>,
    }

    HTTPPathModifier {
        r#type: String,
        replaceFullPath: String,
        replacePrefixMatch: String,
    }

    HTTPBackendRef {
        group: String,
        kind: Option<String>,
        namespace: Option<String>,
        name: String,
        port: Option<i64>,
        weight: Option<i64>,
        filters = INCONCLUSIVE,
    }

    HTTPRouteTimeouts {
        request: Option<String>,
        backendRequest: Option<String>,
    }

    ReferenceGrantSpec {
        from: Vec<ReferenceGrantFrom>,
        to: Vec<ReferenceGrantTo>,
    }

    ReferenceGrantFrom {
        group = Supported,
        kind: String,
        namespace: String,
    }

    ReferenceGrantTo {
        group = Supported,
        kind: String,
        name: Option<String>,
    }
}
