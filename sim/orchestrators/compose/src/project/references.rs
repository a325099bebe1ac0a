//! Resolves the keys through which a service uses another container's network namespace or volumes:
//! `network_mode` and `volumes_from`.

use squall_container::WithOrigin;
use squall_host::Diagnostic;
use squall_yaml::FileProblems;

use super::model::*;

/// Limit on the number of `volumes_from` entries times the number of mounts.
const COPIES_MAX: usize = 1_000_000;

/// Resolves the references of all active services, and adds the dependencies that they imply.
pub(super) fn resolve(project: &mut ComposeProject, problems: &mut FileProblems) {
    let entries: usize = project.services.iter().map(|it| it.volumes_from.len()).sum();
    let mounts = project.services.iter().map(|it| it.mounts.len() + it.docker_sockets.len());
    if entries.saturating_mul(mounts.sum()) > COPIES_MAX {
        return problems.add(0, format!("`volumes_from` exceeds the limit of {COPIES_MAX} mounts"));
    }
    for index in 0..project.services.len() {
        if let Some(reference) = project.services[index].network_owner.take() {
            let owner = find_service(project, index, "network_mode", &reference, problems);
            project.services[index].network_owner = owner.map(|owner| reference.with(owner));
        }
        for mut from in std::mem::take(&mut project.services[index].volumes_from) {
            let reference = from.with(from.value.service.clone());
            if let Some(source) = find_service(project, index, "volumes_from", &reference, problems)
            {
                from.value.service = source;
                project.services[index].volumes_from.push(from);
            }
        }
    }
    (0..project.services.len()).for_each(|index| join_namespace(project, index, problems));
    inherit_mounts(project);
}

/// Adds the mounts of each service's `volumes_from` sources to it, except at its own mount points.
pub(crate) fn inherit_mounts(project: &mut ComposeProject) {
    let mut is_done = vec![false; project.services.len()];
    // Sources come first. Planning reports a cycle.
    let position = |project: &ComposeProject, name: &str| {
        project.services.iter().position(|service| service.name == name)
    };
    while let Some(index) = (0..is_done.len()).find(|&index| {
        let sources = project.services[index].volumes_from.iter();
        let mut sources = sources.filter_map(|from| position(project, &from.value.service));
        !is_done[index] && sources.all(|source| is_done[source])
    }) {
        is_done[index] = true;
        // Later sources take precedence.
        for from in project.services[index].volumes_from.clone().into_iter().rev() {
            if let Some(source) = position(project, &from.value.service) {
                copy_mounts(project, source, index, from.value.is_read_only);
            }
        }
    }
}

impl ComposeMount {
    fn is_anonymous(&self) -> bool {
        matches!(&self.source, MountSource::Volume(name) if name.is_empty())
    }
}

fn copy_mounts(project: &mut ComposeProject, from: usize, to: usize, is_read_only: bool) {
    let source = &mut project.services[from];
    for mount in source.mounts.iter_mut().filter(|mount| mount.value.is_anonymous()) {
        mount.value.source = MountSource::Volume(format!("{}:{}", source.name, mount.value.target));
    }
    let name = source.name.clone();
    let sockets = source.docker_sockets.clone();
    let mut mounts = source.mounts.clone();
    let service = &mut project.services[to];
    mounts.retain(|mount| {
        matches!(mount.value.source, MountSource::Path(_) | MountSource::Volume(_))
            && service.mounts.iter().all(|other| other.value.target != mount.value.target)
    });
    mounts.iter_mut().for_each(|mount| mount.value.is_read_only |= is_read_only);
    // The service's own mounts may be inside the inherited ones.
    service.mounts.splice(..0, mounts);
    for socket in sockets {
        if !service.docker_sockets.contains(&socket) {
            service.docker_sockets.push(socket);
        }
    }
    // The paths must be checked even if the scenario excludes the source.
    let inherited = project.outside_paths.iter().filter(|(owner, _)| *owner == name);
    let inherited: Vec<_> =
        inherited.map(|(_, error)| (service.name.clone(), error.clone())).collect();
    for entry in inherited {
        if !project.outside_paths.contains(&entry) {
            project.outside_paths.push(entry);
        }
    }
}

/// Returns the service that `NAME`, `service:NAME` or `container:NAME` refers to, and makes the
/// service at `index` depend on it.
fn find_service(
    project: &mut ComposeProject,
    index: usize,
    key: &str,
    reference: &WithOrigin<String>,
    problems: &mut FileProblems,
) -> Option<String> {
    let container = reference.value.strip_prefix("container:");
    let name = container.or(reference.value.strip_prefix("service:")).unwrap_or(&reference.value);
    let found = project.services.iter().find(|service| match container {
        Some(_) => service.has_container(&project.name, name),
        None => service.name == name,
    });
    let found = found.map(|service| service.name.clone());
    let service = &mut project.services[index];
    match (&found, container) {
        (Some(found), _) => {
            let restart = key == "network_mode" && container.is_none();
            service.add_implicit_dependency(reference.with(found.clone()), restart);
        }
        (None, Some(_)) => {
            let what = format!("{key}: the container `{name}` is not in the project");
            service.unsupported.push(reference.with(what));
        }
        (None, None) => {
            let message = format!("no service `{name}` is active");
            let path = service_path(&service.name).key(key);
            problems.extend(Diagnostic::at(reference.origin.clone(), message).with_path(path));
        }
    }
    found
}

/// Attaches a service to the networks of the service that finally owns its network namespace.
fn join_namespace(project: &mut ComposeProject, index: usize, problems: &mut FileProblems) {
    let services = &project.services;
    let Some(reference) = services[index].network_owner.clone() else { return };
    let owners = std::iter::successors(Some(&services[index]), |service| {
        let owner = service.network_owner.as_ref()?;
        services.iter().find(|other| other.name == owner.value)
    });
    // Planning reports a cycle.
    let Some(owner) = owners.take(services.len()).find(|it| it.network_owner.is_none()).cloned()
    else {
        return;
    };
    let service = &mut project.services[index];
    if let Some(port) = service.ports.first() {
        let message = format!(
            "{}: a container in the network namespace of another cannot publish ports",
            service.path()
        );
        let help = format!("move `ports:` to the service `{}`", owner.name);
        problems.extend(Diagnostic::at(port.origin.clone(), message).help(help));
    }
    let networks = owner.networks.iter().map(|network| {
        let network = network.value.network.clone();
        reference.with(ServiceNetwork { network, aliases: Vec::new(), address: None })
    });
    service.networks = networks.collect();
    service.host_network = owner.host_network;
    service.network_owner = (!owner.host_network).then(|| reference.with(owner.name));
}

impl ComposeService {
    /// Returns true if Compose gives `name` to the service's first container. Compose v1 joins the
    /// parts of a default name with `_`.
    pub fn has_container(&self, project: &str, name: &str) -> bool {
        match &self.container_name {
            Some(own) => own.value == name,
            None => ["-", "_"].iter().any(|it| [project, &self.name, "1"].join(it) == name),
        }
    }

    /// Makes the service wait until `other` has started, unless `depends_on` names it.
    pub(super) fn add_implicit_dependency(&mut self, other: WithOrigin<String>, restart: bool) {
        if self.depends_on.iter().all(|known| known.value.service != other.value) {
            self.depends_on.push(other.with(ServiceDependency {
                service: other.value.clone(),
                condition: DependencyCondition::Started,
                required: true,
                restart,
            }));
        }
    }
}
