//! Plans all services of a project: describes them, resolves them and connects them.

use std::net::SocketAddr;
use std::path::Path;

use itertools::{Itertools, izip};
use squall_container::dockerfile::DockerfileImage;
use squall_container::notes::PlanningNotes;
use squall_container::resolve::{self, ContainerSpec, Resolution, ResolvedContainer};
use squall_container::{PlanningContext, endpoints, images};
use squall_host::{Diagnostic, ProgramInfo};

use super::service::ServicePlanner;
use super::{ServicePlan, check, sockets, sql_files, topology};
use crate::project::{ComposeMount, ComposeProject, ComposeService, MountSource, inherit_mounts};

/// A service with the image that its Dockerfile or `image:` describes.
#[derive(Clone)]
struct ServiceSource<'a> {
    service: &'a ComposeService,
    image: DockerfileImage,
    /// The error from parsing the Dockerfile. It is reported only if the image does not run.
    dockerfile_error: Option<Diagnostic>,
}

/// Plans each service. A service is omitted after its error is reported.
pub(super) fn plan_services(
    project: &ComposeProject,
    context: &PlanningContext<'_>,
    notes: &PlanningNotes,
) -> Vec<ServicePlan> {
    let planner = ServicePlanner { project, context, notes };
    let sources = project.services.iter().filter_map(|service| {
        let image = planner.image(service)?;
        let dockerfile_error = image.as_ref().err().cloned();
        Some(ServiceSource { service, image: image.unwrap_or_default(), dockerfile_error })
    });
    let sources: Vec<ServiceSource<'_>> = sources.collect();
    let specs: Vec<_> = sources.iter().map(|one| planner.spec(one.service, &one.image)).collect();
    let resolutions = resolve::resolve_system(&specs, context);
    let services = match share_image_volumes(project, &sources, &resolutions) {
        None => planner.plan_all(&sources, &specs, &resolutions),
        Some(project) => {
            let sources = sources.iter().filter_map(|source| {
                let service = project.services.iter().find(|it| it.name == source.service.name)?;
                Some(ServiceSource { service, ..source.clone() })
            });
            let planner = ServicePlanner { project: &project, ..planner };
            planner.plan_all(&Vec::from_iter(sources), &specs, &resolutions)
        }
    };
    let built = sources.iter().filter(|one| one.service.build.is_some());
    let bases: Vec<String> = built.map(|one| one.image.base.clone()).collect();
    check::programs(project, &bases, context.programs, &services, notes);
    services
}

/// Returns the project with the `VOLUME`s of each `volumes_from` source's image as shared volumes,
/// or `None` if there are none.
fn share_image_volumes(
    project: &ComposeProject,
    sources: &[ServiceSource<'_>],
    resolutions: &[Resolution],
) -> Option<ComposeProject> {
    let mut shared: Option<ComposeProject> = None;
    for (ServiceSource { service, image, .. }, resolution) in sources.iter().zip(resolutions) {
        let mut entries = project.services.iter().flat_map(|other| &other.volumes_from);
        let Some(entry) = entries.find(|entry| entry.value.service == service.name) else {
            continue;
        };
        let local = resolution.as_ref().ok().and_then(|it| it.implementation.local_image());
        let volumes = match local.and_then(|local| local.read(&service.origin).ok()) {
            Some(local) => local.volumes,
            None => {
                let known = images::known(&image.base).into_iter().flat_map(|it| it.volumes);
                known.map(|path| (*path).to_owned()).chain(image.volumes.clone()).collect()
            }
        };
        let is_mounted = |path: &str| {
            service.mounts.iter().any(|mount| Path::new(&mount.value.target) == Path::new(path))
        };
        for target in volumes.into_iter().unique().filter(|path| !is_mounted(path)) {
            let source = MountSource::Volume(format!("{}:{target}", service.name));
            let mount = ComposeMount { source, target, create: false, is_read_only: false };
            let services = &mut shared.get_or_insert_with(|| project.clone()).services;
            let owner = services.iter_mut().find(|other| other.name == service.name)?;
            owner.mounts.insert(0, entry.with(mount));
        }
    }
    shared.iter_mut().for_each(inherit_mounts);
    shared
}

impl ServicePlanner<'_> {
    fn plan_all(
        &self,
        sources: &[ServiceSource<'_>],
        specs: &[ContainerSpec<'_>],
        resolutions: &[Resolution],
    ) -> Vec<ServicePlan> {
        let has_stub = resolutions.iter().flatten().any(|one| one.implementation.is_stub());
        let services =
            izip!(sources, specs, resolutions).filter_map(|(source, spec, resolution)| {
                let ServiceSource { service, image, dockerfile_error } = source;
                let resolved = self.report(service, spec, resolution)?;
                let runs_image = self.context.is_real_platform
                    || resolved.implementation.local_image().is_some();
                if let Some(error) = dockerfile_error.as_ref().filter(|_| !runs_image) {
                    self.notes.problems.borrow_mut().push(error.clone());
                    return None;
                }
                let mut plan = self.plan(service, image, resolved)?;
                if resolved.implementation.is_real() && (has_stub || service.host_network) {
                    plan.endpoints = self.endpoints(&plan, spec, resolved);
                }
                Some(plan)
            });
        let mut services: Vec<ServicePlan> = services.collect();
        topology::infer_topology(&mut services);
        if sockets::redirect_to_ports(&mut services, self.notes) {
            topology::infer_topology(&mut services);
        }
        sql_files::assign_sql_files(&mut services);
        services
    }

    /// Returns the ports and peers of a real program, which does not report them when it is loaded.
    fn endpoints(
        &self,
        plan: &ServicePlan,
        spec: &ContainerSpec<'_>,
        resolved: &ResolvedContainer,
    ) -> ProgramInfo {
        let configured = |emulator| endpoints::of_real_program(spec, emulator, self.context);
        let mut info = resolved.emulator.map(configured).unwrap_or_default();
        let namespaces =
            self.project.services.iter().filter(|it| it.namespace() == plan.namespace());
        if info.listens.is_empty() && (plan.host_network || namespaces.count() > 1) {
            let exposed = || plan.exposed.iter().map(|port| port.value).collect();
            let ports: Vec<u16> = resolved.default_port().map_or_else(exposed, |port| vec![port]);
            let addresses = ports.into_iter().map(|port| SocketAddr::from(([0, 0, 0, 0], port)));
            info.listens.extend(addresses.map(|address| (address, None)));
        }
        info.listens = info.listens.into_iter().unique_by(|(address, _)| address.port()).collect();
        info
    }
}
