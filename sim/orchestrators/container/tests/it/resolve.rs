//! Compose and Kubernetes resolve a container to the same implementation.

use std::collections::BTreeMap;

use squall_compose::{self as compose, ComposeOptions, plan};
use squall_container::{ChosenProgram, PlanningContext};
use squall_host::launch::ProgramLoader;
use squall_host::{Diagnostic, Diagnostics, ProcessSpec, Program, ProgramInfo};
use squall_kubernetes as kubernetes;

use crate::common;

/// Finds a program loader, assuming that only the `installed` real programs exist.
pub(crate) fn find(name: &str, installed: &'static [&'static str]) -> Option<ProgramLoader> {
    if name != "run" {
        return common::find(name);
    }
    let load = move |launch: &ProcessSpec| -> Result<Program, Diagnostics> {
        let program = launch.args.first().cloned().unwrap_or_default();
        if installed.contains(&&*program) {
            Ok(Program::new(ProgramInfo::default(), |_, _| {
                std::future::pending::<Result<(), std::io::Error>>()
            }))
        } else {
            let message = format!("this machine has no program `{program}`");
            Err(Diagnostic::new(message).help("INSTALL").into())
        }
    };
    Some(load.into())
}

/// Calls `act` with a planning context in which the `installed` real programs exist.
fn with_context<T>(
    programs: &[(&str, &str)],
    installed: &'static [&'static str],
    act: impl FnOnce(&PlanningContext<'_>) -> T,
) -> T {
    let programs = programs.iter();
    let programs =
        programs.map(|(name, program)| ((*name).to_owned(), ChosenProgram::from(*program)));
    act(&PlanningContext {
        programs: &programs.collect(),
        default_program: Some("stub"),
        load: &|name| find(name, installed),
        check_command: &|command| {
            if command[0] == "nc" { Ok(()) } else { common::check_command(command) }
        },
        images: None,
        stubs: Default::default(),
        is_real_platform: false,
    })
}

fn compose(
    text: &str,
    programs: &[(&str, &str)],
    installed: &'static [&'static str],
) -> Result<plan::ComposePlan, Diagnostics> {
    let project = compose::read_text("a.yml", text, &BTreeMap::new(), &ComposeOptions::default());
    with_context(programs, installed, |around| plan::plan(&project?, around))
}

/// Resolves an image under both Compose and Kubernetes and asserts that the results are equal.
fn resolve_image(
    image: &str,
    programs: &[(&str, &str)],
    installed: &'static [&'static str],
) -> Result<String, String> {
    let text = format!("services: {{x: {{image: '{image}'}}}}");
    let by_compose = compose(&text, programs, installed).map(|plan| {
        let service = &plan.services[0];
        format!("{} {}", service.implementation.program(), service.launch.args.join(" "))
    });
    let text = format!(
        "apiVersion: v1\nkind: Pod\nmetadata: {{name: x}}\nspec: {{containers: [{{name: x, image: '{image}'}}]}}\n"
    );
    let manifests = kubernetes::read_text("a.yml", &text).unwrap();
    let by_kubernetes =
        with_context(programs, installed, |around| kubernetes::plan::plan(&manifests, around, &[]));
    let by_kubernetes = by_kubernetes.map(|plan| {
        let container = &plan.workloads[0].template.containers[0];
        format!("{} {}", container.implementation.program(), container.args.join(" "))
    });
    // Strip the source location, which differs between the two.
    let output = |problems: Diagnostics| {
        let text = problems.to_string();
        text.split_once("Squall has").map(|(_, output)| output.to_owned()).unwrap_or(text)
    };
    let (by_compose, by_kubernetes) = (by_compose.map_err(output), by_kubernetes.map_err(output));
    assert_eq!(by_compose, by_kubernetes, "{image}");
    by_compose
}

#[test]
fn well_known_image_is_never_replaced_by_a_stub() {
    for (image, program) in [
        ("nginx", "nginx -g daemon off;"),
        ("mine/api", "stub "),
        ("redis:7", "run redis-server --protected-mode no"),
        ("adminer", "skipped "),
    ] {
        let found = resolve_image(image, &[], &["redis-server"]);
        assert_eq!(found.as_deref(), Ok(program), "{image}");
    }
}

#[test]
fn base_image_without_command_exits_immediately() {
    for image in ["python:3.12", "docker.io/library/ubuntu", "busybox"] {
        assert_eq!(resolve_image(image, &[], &[]).as_deref(), Ok("shell true"), "{image}");
        assert_eq!(resolve_image(image, &[("x", "worker")], &[]).as_deref(), Ok("worker "));
    }
    let attended = compose("services: {x: {image: ubuntu, tty: true}}", &[], &[]).unwrap();
    assert_eq!(attended.services[0].launch.args, ["sleep", "infinity"]);
}

#[test]
fn missing_program_error_lists_alternatives() {
    for image in ["mysql:8", "traefik", "mongo", "bitnami/kafka", "quay.io/keycloak/keycloak"] {
        let output = resolve_image(image, &[("*", "stub")], &["redis-server"]).unwrap_err();
        for part in [
            image,
            "this machine has no program",
            "INSTALL",
            "`use: {x: {run: [PROGRAM, ARGUMENT]}}`",
            "`exclude: [x]`",
        ] {
            assert!(output.contains(part), "no `{part}` in {output}");
        }
        let named = resolve_image(image, &[("x", "worker")], &[]);
        assert_eq!(named.as_deref(), Ok("worker "));
    }
}

#[test]
fn installed_program_is_found_under_an_alternative_name() {
    let found = resolve_image("mysql:8", &[], &["mysqld"]);
    assert_eq!(found.as_deref(), Ok("run mysqld"));
    let found = resolve_image("httpd:2.4", &[], &["apache2"]);
    assert_eq!(found.as_deref(), Ok("run apache2 -DFOREGROUND"));
}

const ACL: &str = "
services:
  lb:
    image: haproxy
    configs: [{source: conf, target: /usr/local/etc/haproxy/haproxy.cfg}]
  api: {image: mine/api}
configs:
  conf:
    content: |
      server a api:3000 check
      only-real
";

#[test]
fn stub_port_is_read_from_a_config_that_only_the_real_program_supports() {
    let plan = compose(ACL, &[("lb", "real")], &["haproxy"]).unwrap_or_else(|bad| panic!("{bad}"));
    assert_eq!(plan.services[1].launch.topology.client_ports[0].0, 3000);
}

#[test]
fn healthcheck_whose_command_is_not_installed_is_replaced_by_a_port_check() {
    let text = "services: {db: {image: mysql, healthcheck: {test: mysqladmin ping}}, ui: {image: adminer, healthcheck: {test: curl localhost}}}";
    let plan = compose(text, &[], &["mysqld"]).unwrap_or_else(|bad| panic!("{bad}"));
    let checks = plan.services.iter().map(|service| {
        let check = service.healthcheck.as_ref();
        check.map(|check| check.value.test.join(" "))
    });
    let checks: Vec<_> = checks.collect();
    assert_eq!(checks, [Some("nc -z localhost 3306".to_owned()), None]);
}
