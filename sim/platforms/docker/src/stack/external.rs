//! Isolates a run from the volumes, networks and containers that it does not create, unless the user
//! allows them by name.

use serde_json::Value;

use super::{StackError, entries, is_external, retain};

/// Makes the volumes and networks that refer to something outside the run private and empty.
/// Returns a note for each.
pub(super) fn substitute(root: &mut Value, allowed: &[String]) -> Vec<String> {
    let mut notes = Vec::new();
    let mut readdressed = Vec::new();
    for (section, kind, default_driver) in
        [("volumes", "volume", "local"), ("networks", "network", "bridge")]
    {
        for (key, resource) in entries(root, section) {
            let has_driver = resource["driver"].as_str().is_some_and(|it| it != default_driver);
            let (name, reason) = if is_external(resource) {
                let name = resource["name"].as_str().or(resource["external"]["name"].as_str());
                (name.unwrap_or(key), "is external")
            } else if has_driver {
                (key.as_str(), "has a `driver`")
            } else if has_device_options(resource) {
                (key.as_str(), "has `driver_opts`")
            } else {
                continue;
            };
            if allowed.iter().any(|it| it == name) {
                continue;
            }
            notes.push(format!(
                "the {kind} `{name}` {reason}, so the run has a private, empty one instead; \
                 `--allow-external {name}` lets it use and modify the real one"
            ));

            // A bridge with the subnet of a real network would replace the machine's route to it.
            if kind == "network" && (has_driver || is_external(resource)) {
                retain(Some(resource), |key| key != "ipam");
                readdressed.push(key.clone());
            }
            retain(Some(resource), |key| !["external", "driver", "driver_opts"].contains(&key));
        }
    }

    for (_, service) in entries(root, "services") {
        for (_, attachment) in entries(service, "networks").filter(|it| readdressed.contains(it.0))
        {
            retain(Some(attachment), |key| !["ipv4_address", "ipv6_address"].contains(&key));
        }
    }
    notes
}

/// Returns true for `driver_opts` other than those of a tmpfs, which is always private.
fn has_device_options(resource: &Value) -> bool {
    let options = &resource["driver_opts"];
    let is_bind = options["o"].as_str().is_some_and(|flags| flags.contains("bind"));
    let is_tmpfs = options["type"] == "tmpfs" && !is_bind;
    options.as_object().is_some_and(|options| !options.is_empty()) && !is_tmpfs
}

/// Replaces references to the containers of `project` with references to its services, because the
/// containers of a run have other names. Fails for any other container that is not allowed.
pub(super) fn resolve_containers(
    root: &mut Value,
    project: &str,
    allowed: &[String],
) -> Result<(), StackError> {
    let mut own = Vec::new();
    for (name, service) in entries(root, "services") {
        let names = match service["container_name"].as_str() {
            Some(container) => vec![container.to_owned()],
            None => vec![format!("{project}-{name}-1"), format!("{project}_{name}_1")],
        };
        own.extend(names.into_iter().map(|container| (container, name.clone())));
    }

    for (service, keys) in entries(root, "services") {
        // Each key, and its prefixes for a container and for a service.
        for (key, container_prefix, service_prefix) in [
            ("network_mode", "container:", Some("service:")),
            ("pid", "container:", Some("service:")),
            ("ipc", "container:", Some("service:")),
            ("volumes_from", "container:", Some("")),
            ("external_links", "", None),
        ] {
            let references = match keys.get_mut(key) {
                Some(Value::Array(all)) => all.as_mut_slice(),
                Some(one) => std::slice::from_mut(one),
                None => continue,
            };
            for reference in references {
                let text = reference.as_str().and_then(|it| it.strip_prefix(container_prefix));
                let Some(text) = text else { continue };
                // A mode or an alias can follow the name.
                let (name, suffix) = text.split_at(text.find(':').unwrap_or(text.len()));
                match (own.iter().find(|(container, _)| container == name), service_prefix) {
                    (Some((_, owner)), Some(prefix)) => {
                        *reference = format!("{prefix}{owner}{suffix}").into();
                    }
                    (Some(_), None) => {}
                    (None, _) if allowed.iter().any(|it| it == name) => {}
                    (None, _) => {
                        let (service, name) = (service.clone(), name.to_owned());
                        return Err(StackError::ForeignContainer { service, key, name });
                    }
                }
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::tests::parse;
    use super::*;

    const RESOURCES: &str = "
services:
  api: {networks: {lan: {ipv4_address: 192.168.1.5, aliases: [a]}, named: {ipv4_address: 10.9.0.5}}}
volumes:
  data: {external: true, name: orders}
  legacy: {external: {name: old}}
  bound: {driver: local, driver_opts: {type: none, o: bind, device: /project/data}}
  disguised: {driver_opts: {type: tmpfs, o: bind, device: /project/data}}
  remote: {driver_opts: {type: nfs, o: addr=files, device: ':/orders'}}
  cloud: {driver: rexray}
  memory: {driver_opts: {type: tmpfs, device: tmpfs, o: size=1m}}
  plain:
networks:
  proxy: {external: true}
  lan: {driver: macvlan, driver_opts: {parent: eth0}, ipam: {config: [{subnet: 192.168.1.0/24}]}}
  named: {driver_opts: {com.docker.network.bridge.name: br0}, ipam: {config: [{subnet: 10.9.0.0/24}]}}
";

    #[test]
    fn external_volumes_and_networks_get_private_substitutes() {
        let mut root = parse(RESOURCES);
        let notes = substitute(&mut root, &["data".to_owned()]);
        let expected = "
services:
  api: {networks: {lan: {aliases: [a]}, named: {ipv4_address: 10.9.0.5}}}
volumes:
  data: {name: orders}
  legacy: {}
  bound: {}
  disguised: {}
  remote: {}
  cloud: {}
  memory: {driver_opts: {type: tmpfs, device: tmpfs, o: size=1m}}
  plain:
networks:
  proxy: {}
  lan: {}
  named: {ipam: {config: [{subnet: 10.9.0.0/24}]}}
";
        assert_eq!(root, parse(expected));
        assert_eq!(notes.len(), 9);
        assert!(notes.iter().any(|note| note.contains("`--allow-external orders`")), "{notes:?}");
    }

    #[test]
    fn allowed_volumes_and_networks_are_the_real_ones() {
        let mut root = parse(RESOURCES);
        let allowed = "orders old bound disguised remote cloud proxy lan named";
        let notes = substitute(&mut root, &Vec::from_iter(allowed.split(' ').map(str::to_owned)));
        assert_eq!((root, notes), (parse(RESOURCES), vec![]));
    }

    #[test]
    fn containers_outside_the_run_need_a_permission() {
        for setting in [
            "network_mode: 'container:vpn'",
            "pid: 'container:vpn'",
            "ipc: 'container:vpn'",
            "volumes_from: [db, 'container:vpn:rw']",
            "external_links: ['vpn:alias']",
        ] {
            let file = parse(&format!("services: {{api: {{{setting}}}}}"));
            let mut root = file.clone();
            let error = resolve_containers(&mut root, "shop", &[]).unwrap_err().to_string();
            assert!(error.contains("`--allow-external vpn`"), "{error}");
            resolve_containers(&mut root, "shop", &["vpn".to_owned()]).unwrap();
            assert_eq!(root, file);
        }
    }

    #[test]
    fn containers_of_the_project_are_those_of_the_run() {
        let file =
            |api| parse(&format!("services: {{db: {{}}, vpn: {{container_name: v}}, api: {api}}}"));
        let mut root =
            file("{network_mode: 'container:v', volumes_from: ['container:shop-db-1:ro']}");
        resolve_containers(&mut root, "shop", &[]).unwrap();
        assert_eq!(root, file("{network_mode: 'service:vpn', volumes_from: ['db:ro']}"));
    }
}
