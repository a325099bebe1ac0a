//! Recognizes the variables that the kubelet sets for every Service (kubernetes.io, "Service",
//! "Environment variables"). They are not the container's own configuration.

use std::collections::BTreeMap;

/// Returns `env` without the service link variables.
pub(crate) fn remove(env: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    // Only the kubelet sets a variable such as `WEB_PORT_80_TCP_PROTO`.
    let services = env.keys().filter_map(|name| {
        let name = name.strip_suffix("_TCP_PROTO").or_else(|| name.strip_suffix("_UDP_PROTO"))?;
        Some(name.rsplit_once("_PORT_")?.0)
    });
    let services: Vec<&str> = services.collect();
    let is_link = |name: &str, value: &str| {
        services.iter().filter_map(|service| name.strip_prefix(service)).any(|rest| {
            let has_number = |rest: &str| rest.starts_with(|c: char| c.is_ascii_digit());
            ["_SERVICE_HOST", "_SERVICE_PORT"].contains(&rest)
                || rest.starts_with("_SERVICE_PORT_")
                || rest.strip_prefix("_PORT_").is_some_and(has_number)
                || (rest == "_PORT" && value.contains("://"))
        })
    };
    // A manifest can override a link, such as `DB_SERVICE_HOST: db`.
    let is_host_name = |name: &str, value: &str| {
        name.ends_with("_SERVICE_HOST") && value.parse::<std::net::IpAddr>().is_err()
    };
    let own = env.iter().filter(|(name, value)| !is_link(name, value) || is_host_name(name, value));
    own.map(|(name, value)| (name.clone(), value.clone())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_variables_of_the_kubelet_are_removed() {
        let env = "WEB_SERVICE_HOST=10.43.0.11 WEB_SERVICE_PORT=80 WEB_SERVICE_PORT_HTTP=80 \
            WEB_SERVICE_PORT_API_PORT=81 WEB_PORT=tcp://10.43.0.11:80 WEB_PORT_80_TCP_PROTO=tcp \
            WEB_PORT_80_TCP_PORT=80 API_PORT=3000 API_PORT_80_TCP_PROTO=tcp API_SERVICE_HOST=api \
            WEB_PORT_HTTP=1 OTHER_SERVICE_PORT=2";
        let env = env.split(' ').filter_map(|pair| pair.split_once('='));
        let env = env.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let names: Vec<String> = remove(&env).into_keys().collect();
        assert_eq!(names, ["API_PORT", "API_SERVICE_HOST", "OTHER_SERVICE_PORT", "WEB_PORT_HTTP"]);
    }
}
