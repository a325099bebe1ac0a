//! Fake programs whose config file specifies their `ProgramInfo`. The tests of all three
//! orchestrator crates include this module.

use std::net::SocketAddr;

use squall_host::launch::ProgramLoader;
use squall_host::{Diagnostic, Diagnostics, Origin, ProcessSpec, Program, ProgramInfo};

/// Loads a fake program from the config file in its arguments, if any. Directives: `listen PORT`,
/// `server NAME`, `connect NAME PORT`, `tune WHAT`, `run COMMAND`, `only-real`, `bad`. If
/// `LISTENS_AS_TOLD` is set in its environment, the program listens on its published ports.
fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let mut facts = ProgramInfo::default();
    let path = match launch.args.iter().position(|arg| arg == "-f") {
        Some(at) => launch.args[at + 1].clone(),
        None => "/etc/nginx/nginx.conf".to_owned(),
    };
    let text = launch.files.read(&path).ok();
    // Skip the image's default config, which uses real nginx syntax.
    if let Some(text) = text.filter(|text| !text.shown_as.contains(" of the image ")) {
        let mut problems = Vec::new();
        for (number, line) in (1..).zip(text.content.lines()) {
            let origin = Origin::new(text.shown_as.clone(), number);
            match line.split_once(' ').unwrap_or((line, "")) {
                ("", _) => {}
                ("listen", port) => {
                    let address: SocketAddr = format!("0.0.0.0:{port}").parse().unwrap();
                    facts.listens.push((address, Some(origin)));
                }
                ("server", name) => facts.names_required.push((name.to_owned(), Some(origin))),
                ("connect", place) => {
                    let (name, port) = place.split_once(' ').unwrap();
                    let port = port.parse().unwrap();
                    facts.connects.push((name.to_owned(), port, Some(origin)));
                }
                ("tune", what) => facts.without_effect.push((what.to_owned(), origin)),
                ("run", command) => facts.runs.push((vec![command.to_owned()], origin)),
                ("only-real", _) => {
                    let problem = Diagnostic::at(origin, "`only-real` is not supported");
                    problems.push(problem.unsupported());
                }
                (word, _) => problems.push(Diagnostic::at(origin, format!("unknown `{word}`"))),
            }
        }
        Diagnostics::check(problems)?;
    }
    if launch.env.contains_key("LISTENS_AS_TOLD") {
        let reported = launch.topology.published.iter();
        let listens = reported.map(|(port, _)| (([0, 0, 0, 0], *port).into(), None));
        facts.listens.extend(listens);
    }
    if launch.env.contains_key("BROKEN") {
        return Err(Diagnostic::new("BROKEN is set").into());
    }
    Ok(Program::new(facts, |_, shutdown| async move {
        shutdown.requested().await;
        Ok::<(), std::io::Error>(())
    }))
}

pub(crate) fn find(name: &str) -> Option<ProgramLoader> {
    ["nginx", "haproxy", "postgres", "stub", "users-api", "worker", "shell", "run", "skipped"]
        .contains(&name)
        .then(|| load.into())
}

#[allow(dead_code)] // only the Compose and Kubernetes tests use it
pub(crate) fn check_command(command: &[String]) -> Result<(), String> {
    let line = command.join(" ");
    let known = ["curl", "pg_isready", "true", "probe"];
    let is_known = known.iter().any(|known| line.contains(known)) || line == "false";
    if is_known && !line.contains("psql") {
        Ok(())
    } else {
        Err(format!("there are {}", known.join(", ")))
    }
}
