//! Infers the stub's listen ports from the first of these sources that has any:
//!
//! 1. `port` in the scenario;
//! 2. its environment: `PORT`, `SERVER_PORT`, `LISTEN`, `ASPNETCORE_URLS`, …;
//! 3. its clients: `upstream`, `proxy_pass` and `server` in nginx and HAProxy, and addresses in
//!    other services' environments;
//! 4. `ports:`, or the `targetPort` of a Kubernetes Service;
//! 5. its health check;
//! 6. `EXPOSE`, `expose:`, `containerPort`;
//! 7. 8080.
//!
//! The stub always also listens on its health check's port. Variables that hold a well-known
//! database port are ignored.

use itertools::Itertools;
use squall_host::launch::ServiceTopology;
use squall_host::{Diagnostic, Origin, ProcessSpec};

use crate::{protocol, variable};

/// Variables that hold a listen port, by their [`variable::name_suffix`]. `…_SERVICE_PORT` is
/// excluded because Kubernetes sets it for every Service.
const PORTS: &[&str] = &[
    "PORT",
    "APIPORT",
    "APPPORT",
    "BINDPORT",
    "HTTPPORT",
    "HTTPPORTS",
    "LISTENPORT",
    "PORTHTTP",
    "ROCKETPORT",
    "RUNPORT",
    "SERVERPORT",
    "UVICORNPORT",
    "WEBPORT",
    "WEBSERVERPORT",
];

/// Variables that hold a listen address.
const ADDRESSES: &[&str] = &[
    "ADDR",
    "ASPNETCOREURLS",
    "BIND",
    "BINDADDR",
    "BINDADDRESS",
    "GUNICORNBIND",
    "HTTPADDR",
    "HTTPLISTEN",
    "LISTEN",
    "LISTENADDR",
    "LISTENADDRESS",
    "LISTENON",
    "SERVERADDR",
    "SERVERADDRESS",
    "SERVERURLS",
];

const DEFAULT_PORT: u16 = 8080;

pub(crate) fn find(launch: &ProcessSpec) -> (Vec<u16>, String) {
    let (mut ports, mut why) =
        from_environment(launch).unwrap_or_else(|| from_topology(&launch.topology));
    let checked =
        launch.topology.health_check_ports.iter().filter(|(port, _)| !ports.contains(port));
    let checked: Vec<u16> = checked.map(|(port, _)| *port).unique().collect();
    if !checked.is_empty() {
        why += &format!("; its health check uses {}", checked.iter().join(" and "));
    }
    ports.extend(checked);
    ports.sort_unstable();
    ports.dedup();
    (ports, why)
}

fn from_topology(topology: &ServiceTopology) -> (Vec<u16>, String) {
    let ServiceTopology {
        client_ports: called,
        health_check_ports: checked,
        published,
        exposed,
        ..
    } = topology;
    for (all, description) in [
        (called, "connects to it"),
        (published, "publishes it"),
        (checked, "uses it for a health check"),
        (exposed, "exposes it"),
    ] {
        if let Some((_, first)) = all.first() {
            let ports = all.iter().map(|(port, _)| *port).collect();
            return (ports, format!("{first} {description}"));
        }
    }
    (vec![DEFAULT_PORT], "default; no port is configured".to_owned())
}

/// Returns warnings for ports that the stub listens on but the real service may not: a client port
/// that the image does not expose, or a health check port that differs from the one in the
/// environment.
pub(crate) fn port_warnings(launch: &ProcessSpec) -> Vec<Diagnostic> {
    let ServiceTopology {
        name,
        client_ports: called,
        health_check_ports: checked,
        published,
        exposed,
        ..
    } = &*launch.topology;
    if let Some((ports, why)) = from_environment(launch) {
        let others = checked.iter().filter(|(port, _)| !ports.contains(port));
        let doubt = |(port, origin): &(u16, Origin)| {
            let own = ports.iter().join(" and ");
            let message =
                format!("the health check uses port {port}, but {name} listens on {own} ({why})");
            Diagnostic::at(origin.clone(), message)
                .help("correct one of them, unless the service listens on both, as the stub does")
        };
        return others.map(doubt).collect();
    }
    let is_named = |port: &u16| exposed.iter().any(|(own, _)| own == port);
    if exposed.is_empty() {
        return Vec::new();
    }
    let others = if called.is_empty() { published } else { called };
    let unnamed = others.iter().chain(checked).filter(|(port, _)| !is_named(port));
    let doubt = |(port, origin): &(u16, Origin)| {
        let (named, place) = &exposed[0];
        let message = format!(
            "port mismatch: a client connects to port {port} of {name}, whose image exposes {named} ({place})"
        );
        Diagnostic::at(origin.clone(), message)
            .help("correct one of them; the stub listens on the port that clients use")
    };
    unnamed.map(doubt).collect()
}

/// Returns the listen ports from the first port or address variable in the stub's environment, and
/// a description of where they came from.
fn from_environment(launch: &ProcessSpec) -> Option<(Vec<u16>, String)> {
    let ports = PORTS.iter().map(|name| (name, false));
    let addresses = ADDRESSES.iter().map(|name| (name, true));
    ports.chain(addresses).find_map(|(meant, is_address)| {
        // `:8080`, `0.0.0.0:8080`, `http://+:80/`
        let port = |text: &str| {
            if is_address {
                text.trim_end_matches('/').rsplit(':').next()?.parse().ok()
            } else {
                text.parse().ok()
            }
        };
        let (name, value) = variable::find(&launch.env, |end| end == *meant)?;
        let parts = value.split([';', ',']);
        let is_own = |port: &u16| *port != 0 && protocol::scheme_for_port(*port).is_none();
        let ports = parts.map(|part| port(part.trim()).filter(is_own));
        let ports: Vec<u16> = ports.collect::<Option<_>>()?;
        Some((ports, format!("{name} in its environment")))
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Arc;

    use super::*;

    fn launch(env: &[(&str, &str)], topology: ServiceTopology) -> ProcessSpec {
        let pair = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        ProcessSpec {
            env: env.iter().map(pair).collect(),
            topology: Arc::new(topology),
            ..ProcessSpec::default()
        }
    }

    #[test]
    fn port_set_in_the_environment_overrides_the_port_that_clients_use() {
        let topology = || ServiceTopology {
            client_ports: vec![(3000, Origin::new("nginx.conf", 4))],
            ..ServiceTopology::default()
        };
        for (name, value, ports) in [
            ("PORT", "80", vec![80]),
            ("HTTP_SERVER_PORT", "81", vec![81]),
            ("ASPNETCORE_URLS", "http://+:80;http://+:81/", vec![80, 81]),
            ("GUNICORN_BIND", "0.0.0.0:8000", vec![8000]),
            ("LISTEN", ":9000", vec![9000]),
            // These refer to other services.
            ("DB_PORT", "5432", vec![3000]),
            ("REDIS_PORT", "6379", vec![3000]),
            ("PORT", "5432", vec![3000]),
            ("WEB_SERVICE_PORT", "80", vec![3000]),
            ("WEB_PORT", "tcp://10.0.0.1:80", vec![3000]),
        ] {
            assert_eq!(find(&launch(&[(name, value)], topology())).0, ports, "{name}");
        }
        // Kubernetes sets `API_PORT` for a Service named `api`.
        let both = [("API_PORT", "tcp://10.0.0.1:80"), ("PORT", "80")];
        assert_eq!(find(&launch(&both, topology())).0, [80]);
    }

    #[test]
    fn warns_if_health_check_port_differs_from_listen_port() {
        let topology = |port| ServiceTopology {
            name: "api".to_owned(),
            health_check_ports: vec![(port, Origin::new("docker-compose.yml", 7))],
            ..ServiceTopology::default()
        };
        let reported = launch(&[("PORT", "3000")], topology(8080));
        let (ports, why) = find(&reported);
        assert_eq!(ports, [3000, 8080]);
        assert_eq!(why, "PORT in its environment; its health check uses 8080");
        let doubts = port_warnings(&reported);
        let expected = "docker-compose.yml:7: the health check uses port 8080, but api listens on 3000 (PORT in its environment)";
        assert_eq!(doubts[0].to_string().lines().next(), Some(expected));
        assert!(super::port_warnings(&launch(&[("PORT", "3000")], topology(3000))).is_empty());
    }

    #[test]
    fn listen_port_is_inferred_from_clients_then_published_then_exposed_ports() {
        let at = |port| vec![(port, Origin::new("f", 7))];
        let mut topology = ServiceTopology {
            client_ports: vec![
                (81, Origin::new("nginx.conf", 4)),
                (80, Origin::new("nginx.conf", 9)),
                (81, Origin::new("nginx.conf", 12)),
            ],
            published: at(1),
            health_check_ports: at(2),
            exposed: at(3),
            ..ServiceTopology::default()
        };
        let (ports, why) = find(&launch(&[], topology.clone()));
        assert_eq!(
            (ports, &*why),
            (vec![2, 80, 81], "nginx.conf:4 connects to it; its health check uses 2")
        );
        topology.client_ports.clear();
        assert_eq!(find(&launch(&[], topology.clone())).0, [1, 2]);
        topology.published.clear();
        assert_eq!(find(&launch(&[], topology.clone())).0, [2]);
        topology.health_check_ports.clear();
        assert_eq!(find(&launch(&[], topology)).0, [3]);
        assert_eq!(find(&launch(&[], ServiceTopology::default())).0, [DEFAULT_PORT]);
    }
}
