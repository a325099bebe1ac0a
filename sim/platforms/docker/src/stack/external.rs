//! Isolates a run from the volumes, networks and containers that it does not create, unless the user
//! allows them by name.

use serde_json::Value;
use squall_compose::plan::ComposePlan;

use super::{StackError, entries, is_external, retain};

/// The option of a network that refers to nothing outside the run.
const MTU: &str = "com.docker.network.driver.mtu";

/// Makes the volumes and networks that refer to something outside the run private and empty.
/// Returns a note for each.
pub(super) fn substitute(root: &mut Value, allowed: &[String]) -> Vec<String> {
    let mut notes = Vec::new();
    let mut readdressed = Vec::new();
    for (section, kind) in [("volumes", "volume"), ("networks", "network")] {
        for (key, resource) in entries(root, section) {
            let Some((name, reason)) = substitution(key, resource, allowed) else { continue };
            let permitted = if is_external(resource) {
                "use and modify the real one"
            } else {
                "create one with these settings, and modify what they refer to"
            };
            notes.push(format!(
                "the {kind} `{name}` {reason}, so the run has a private, empty one instead; \
                 `--allow-external {name}` lets it {permitted}"
            ));

            // A bridge with the subnet of a real network would replace the machine's route to it.
            if kind == "network" && (has_driver(resource) || is_external(resource)) {
                retain(Some(resource), |key| key != "ipam");
                readdressed.push(key.clone());
            }
            let mtu = resource["driver_opts"].get(MTU).cloned();
            retain(Some(resource), |key| !["external", "driver", "driver_opts"].contains(&key));
            if let Some(mtu) = mtu {
                resource["driver_opts"][MTU] = mtu;
            }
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

/// Returns true if the volume `key` gets no substitute, so that Docker uses its `driver_opts`.
pub(super) fn is_volume_kept(root: &Value, key: &str, allowed: &[String]) -> bool {
    substitution(key, &root["volumes"][key], allowed).is_none()
}

/// If a volume or network needs a substitute, returns the name that would allow it, and the reason.
fn substitution<'a>(
    key: &'a str,
    resource: &'a Value,
    allowed: &[String],
) -> Option<(&'a str, &'static str)> {
    let (name, reason) = if is_external(resource) {
        let name = resource["name"].as_str().or(resource["external"]["name"].as_str());
        (name.unwrap_or(key), "is external")
    } else if has_driver(resource) {
        (key, "has a `driver`")
    } else if has_device_options(resource) {
        (key, "has `driver_opts`")
    } else {
        return None;
    };
    allowed.iter().all(|it| it != name).then_some((name, reason))
}

/// Returns true for a driver other than the defaults of volumes and networks.
fn has_driver(resource: &Value) -> bool {
    resource["driver"].as_str().is_some_and(|it| !["local", "bridge"].contains(&it))
}

/// Returns true for `driver_opts` other than the MTU and those of a tmpfs, which is always private.
fn has_device_options(resource: &Value) -> bool {
    let options = &resource["driver_opts"];
    let is_bind = options["o"].as_str().is_some_and(|flags| flags.contains("bind"));
    let is_tmpfs = options["type"] == "tmpfs" && !is_bind;
    options.as_object().is_some_and(|options| options.keys().any(|key| key != MTU)) && !is_tmpfs
}

/// Replaces references to the containers of `plan` with references to its services, because the
/// containers of a run have other names. Fails for any other container that is not allowed.
pub(super) fn resolve_containers(
    root: &mut Value,
    plan: &ComposePlan,
    allowed: &[String],
) -> Result<(), StackError> {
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
                let owner = plan.services.iter().find(|it| it.has_container(&plan.project, name));
                match (owner, service_prefix) {
                    (Some(owner), Some(prefix)) => {
                        *reference = format!("{prefix}{}{suffix}", owner.name).into();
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
    use super::super::tests::{parse, plan};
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
  named: {driver_opts: {com.docker.network.bridge.name: br0, com.docker.network.driver.mtu: 1400}, ipam: {config: [{subnet: 10.9.0.0/24}]}}
  tunnel: {driver_opts: {com.docker.network.driver.mtu: 1400}}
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
  named: {ipam: {config: [{subnet: 10.9.0.0/24}]}, driver_opts: {com.docker.network.driver.mtu: 1400}}
  tunnel: {driver_opts: {com.docker.network.driver.mtu: 1400}}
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
        let plan = plan("services: {api: {image: a}}");
        for setting in [
            "network_mode: 'container:vpn'",
            "pid: 'container:vpn'",
            "ipc: 'container:vpn'",
            "volumes_from: [db, 'container:vpn:rw']",
            "external_links: ['vpn:alias']",
        ] {
            let file = parse(&format!("services: {{api: {{{setting}}}}}"));
            let mut root = file.clone();
            let error = resolve_containers(&mut root, &plan, &[]).unwrap_err().to_string();
            assert!(error.contains("`--allow-external vpn`"), "{error}");
            resolve_containers(&mut root, &plan, &["vpn".to_owned()]).unwrap();
            assert_eq!(root, file);
        }
    }

    #[test]
    fn containers_of_the_project_are_those_of_the_run() {
        let file =
            |api| parse(&format!("services: {{db: {{}}, vpn: {{container_name: v}}, api: {api}}}"));
        let mut root =
            file("{network_mode: 'container:v', volumes_from: ['container:shop-db-1:ro']}");
        let plan = plan("services: {db: {image: a}, vpn: {image: a, container_name: v}}");
        resolve_containers(&mut root, &plan, &[]).unwrap();
        assert_eq!(root, file("{network_mode: 'service:vpn', volumes_from: ['db:ro']}"));
    }

    #[test]
    fn device_outside_the_project_needs_allow_path_only_if_it_is_used() {
        let text = "services: {api: {image: a, volumes: ['data:/a']}}
volumes: {data: {driver_opts: {type: none, o: bind, device: /outside}}}";
        let project = tempfile::tempdir().unwrap();
        let source = squall_scenario::ProgramRegistry::for_real_platform().source(project.path());
        let file = project.path().join("compose.yaml").display().to_string();
        std::fs::write(&file, text).unwrap();
        let options =
            squall_compose::ComposeOptions { source: source.clone(), ..Default::default() };
        let read = squall_compose::read_text(&file, text, &Default::default(), &options);
        read.unwrap().check_paths().unwrap();

        let check = |allowed: &[String]| {
            let is_kept = |volume: &str| is_volume_kept(&parse(text), volume, allowed);
            let root = squall_yaml::parse("x", text).unwrap();
            squall_compose::check_merged_paths(&file, &root, &source, |_| true, is_kept)
        };
        check(&[]).unwrap();
        let error = check(&["data".to_owned()]).unwrap_err().to_string();
        assert!(error.contains("--allow-path /outside"), "{error}");
    }
}
