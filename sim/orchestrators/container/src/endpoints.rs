//! Reads the listen ports and the upstream servers of a well-known program from its configuration,
//! without running it.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use squall_host::launch::MountedFile;
use squall_host::{Files, Origin, ProcessSpec, ProgramInfo};

use crate::PlanningContext;
use crate::images;
use crate::resolve::{ContainerImplementation, ContainerSpec};

/// Returns the endpoints of a container that runs the real program of `emulator`.
pub fn of_real_program(
    spec: &ContainerSpec<'_>,
    emulator: &'static str,
    context: &PlanningContext<'_>,
) -> ProgramInfo {
    let provider = spec.known_image().or(images::known_program(emulator));
    let implementation = ContainerImplementation::Emulator(emulator);
    let files = provider.into_iter().flat_map(|image| image.files(&implementation));
    let mut files: BTreeMap<_, _> = files.collect();
    files.retain(|path, _| !spec.mount_points.iter().any(|point| path.starts_with(point)));
    files.extend((spec.files)());
    images::render_templates(&mut files, &spec.env);
    let args = images::arguments(&implementation, &spec.argv());
    let process = ProcessSpec {
        args: args.or_else(|| images::arguments(&implementation, &[])).unwrap_or_default(),
        env: spec.env.clone(),
        files: Files::mounted(files),
        ..ProcessSpec::default()
    };
    match (context.load)(emulator).map(|loader| loader.load(&process)) {
        Some(Ok(program)) => program.info,
        _ => scan(emulator, &process),
    }
}

/// Returns the endpoints in a configuration that `emulator` rejects.
pub fn scan(emulator: &str, process: &ProcessSpec) -> ProgramInfo {
    let mut info = ProgramInfo::default();
    let default_port = match emulator {
        "nginx" | "haproxy" => None,
        "postgres" => process.env.get("PGPORT").map_or(Some(5432), |port| port.parse().ok()),
        "etcd" => Some(2379),
        _ => return info,
    };
    if let Some(port) = default_port {
        info.listens.push((any_address(port), None));
        return info;
    }
    let files = &process.files;
    // A custom nginx.conf need not include the image's default site.
    let main = files.read("/etc/nginx/nginx.conf");
    let has_default_site = main.is_ok_and(|main| main.content.contains("conf.d/"));
    for file in files.all().filter_map(|(path, _)| files.read(&path).ok()) {
        if has_default_site || !images::is_from_image(&file) {
            scan_file(&file, &mut info);
        }
    }
    info
}

/// Adds the addresses in nginx's and HAProxy's directives to `info`.
fn scan_file(file: &MountedFile, info: &mut ProgramInfo) {
    for (number, line) in (1..).zip(file.content.lines()) {
        let origin = Some(Origin::new(file.shown_as.clone(), number));
        for directive in line.split('#').next().unwrap_or_default().split([';', '{', '}']) {
            match directive.split_whitespace().collect::<Vec<_>>()[..] {
                ["listen" | "bind", address, ..] => {
                    let port = address.rsplit(':').next().and_then(|port| port.parse().ok());
                    let is_new = |address: &_| info.listens.iter().all(|(it, _)| it != address);
                    let address = port.map(any_address).filter(is_new);
                    info.listens.extend(address.map(|address| (address, origin.clone())));
                }
                [name, ref args @ ..] if name == "server" || name.ends_with("_pass") => {
                    let upstream = args.iter().take(2).find_map(|word| host_and_port(word));
                    info.connects.extend(upstream.map(|(host, port)| (host, port, origin.clone())));
                }
                _ => {}
            }
        }
    }
}

/// Parses `HOST:PORT`, optionally as part of a URL.
fn host_and_port(word: &str) -> Option<(String, u16)> {
    let authority = word.rsplit("://").next()?.split(['/', '$']).next()?;
    let (host, port) = authority.rsplit_once(':')?;
    Some((host.to_owned(), port.parse().ok()?))
}

fn any_address(port: u16) -> SocketAddr {
    SocketAddr::from(([0, 0, 0, 0], port))
}
