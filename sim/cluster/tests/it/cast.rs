//! Who plays a container: the same for Compose and Kubernetes.

use std::collections::BTreeMap;

use squall_cluster::compose::{self, ComposeOptions};
use squall_cluster::kubernetes;
use squall_cluster::plan::{self, ChosenProgram, PlanningContext};
use squall_host::launch::ProgramLoader;
use squall_host::{Diagnostic, Diagnostics, Facts, Launch, Loaded};

use crate::common;

/// What a machine has on which these real programs are installed.
fn find(name: &str, installed: &'static [&'static str]) -> Option<ProgramLoader> {
    if name != "run" {
        return common::find(name);
    }
    let load = move |launch: &Launch| -> Result<Loaded, Diagnostics> {
        let program = launch.args.first().cloned().unwrap_or_default();
        if installed.contains(&&*program) {
            Ok(Loaded::new(Facts::default(), |_, _| {
                std::future::pending::<Result<(), std::io::Error>>()
            }))
        } else {
            let message = format!("this machine has no program `{program}`");
            Err(Diagnostic::new(message).help("INSTALL").into())
        }
    };
    Some(load.into())
}

/// Does something with a machine that has these programs.
fn on_machine<T>(
    programs: &[(&str, &str)],
    installed: &'static [&'static str],
    act: impl FnOnce(&PlanningContext<'_>) -> T,
) -> T {
    let programs = programs.iter();
    let programs =
        programs.map(|(name, program)| ((*name).to_owned(), ChosenProgram::from(*program)));
    act(&PlanningContext {
        programs: &programs.collect(),
        stand_in: Some("app"),
        load: &|name| find(name, installed),
        knows: &|command| {
            if command[0] == "nc" { Ok(()) } else { common::knows(command) }
        },
        images: None,
    })
}

fn compose(
    text: &str,
    programs: &[(&str, &str)],
    installed: &'static [&'static str],
) -> Result<plan::ComposePlan, Diagnostics> {
    let project = compose::read_text("a.yml", text, &BTreeMap::new(), &ComposeOptions::default());
    on_machine(programs, installed, |around| plan::plan(&project?, around))
}

/// Plays an image by Compose and by Kubernetes; both must say the same.
fn played(
    image: &str,
    programs: &[(&str, &str)],
    installed: &'static [&'static str],
) -> Result<String, String> {
    let text = format!("services: {{x: {{image: '{image}'}}}}");
    let by_compose = compose(&text, programs, installed).map(|plan| {
        let service = &plan.services[0];
        format!("{} {}", service.program, service.launch.args.join(" "))
    });
    let text = format!(
        "apiVersion: v1\nkind: Pod\nmetadata: {{name: x}}\nspec: {{containers: [{{name: x, image: '{image}'}}]}}\n"
    );
    let manifests = kubernetes::read_text("a.yml", &text).unwrap();
    let by_kubernetes =
        on_machine(programs, installed, |around| kubernetes::plan::plan(&manifests, around, &[]));
    let by_kubernetes = by_kubernetes.map(|plan| {
        let container = &plan.workloads[0].template.containers[0];
        format!("{} {}", container.program, container.args.join(" "))
    });
    // The messages begin with the place.
    let said = |problems: Diagnostics| {
        let text = problems.to_string();
        text.split_once("Squall has").map(|(_, said)| said.to_owned()).unwrap_or(text)
    };
    let (by_compose, by_kubernetes) = (by_compose.map_err(said), by_kubernetes.map_err(said));
    assert_eq!(by_compose, by_kubernetes, "{image}");
    by_compose
}

#[test]
fn well_known_software_is_never_played_by_the_stand_in() {
    for (image, program) in [
        ("nginx", "nginx -g daemon off;"),
        ("mine/api", "app "),
        ("redis:7", "run redis-server --protected-mode no"),
        ("adminer", "nobody "),
    ] {
        let found = played(image, &[], &["redis-server"]);
        assert_eq!(found.as_deref(), Ok(program), "{image}");
    }
}

#[test]
fn what_has_nothing_to_do_ends_at_once() {
    for image in ["python:3.12", "docker.io/library/ubuntu", "busybox"] {
        assert_eq!(played(image, &[], &[]).as_deref(), Ok("shell true"), "{image}");
        assert_eq!(played(image, &[("x", "worker")], &[]).as_deref(), Ok("worker "));
    }
    let attended = compose("services: {x: {image: ubuntu, tty: true}}", &[], &[]).unwrap();
    assert_eq!(attended.services[0].launch.args, ["sleep", "infinity"]);
}

#[test]
fn a_program_that_is_not_there_is_refused_with_the_ways_on() {
    for image in ["mysql:8", "traefik", "mongo", "bitnami/kafka", "quay.io/keycloak/keycloak"] {
        let said = played(image, &[("*", "app")], &["redis-server"]).unwrap_err();
        for part in [
            image,
            "this machine has no program",
            "INSTALL",
            "`programs: {x: {run: [PROGRAM, ARGUMENT]}}`",
            "`without: [x]`",
        ] {
            assert!(said.contains(part), "no `{part}` in {said}");
        }
        let named = played(image, &[("x", "worker")], &[]);
        assert_eq!(named.as_deref(), Ok("worker "));
    }
}

#[test]
fn another_program_of_the_same_software_will_do() {
    let found = played("mysql:8", &[], &["mysqld"]);
    assert_eq!(found.as_deref(), Ok("run mysqld"));
    let found = played("httpd:2.4", &[], &["apache2"]);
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
      connect api 3000
      only-real
";

#[test]
fn the_real_program_plays_what_its_double_does_not_understand() {
    let plan = compose(ACL, &[], &["haproxy"]).unwrap_or_else(|bad| panic!("{bad}"));
    assert_eq!(plan.services[0].program, "run");
    let warning = plan.warnings[0].to_string();
    let said = "`only-real` is not played, so the real program plays lb";
    assert!(warning.contains(":2: ") && warning.contains(said), "{warning}");
    let called = &plan.services[1].launch.around.called;
    assert_eq!(called[0].0, 3000, "the double still reads the file for others");

    let missing = compose(ACL, &[], &[]).unwrap_err().to_string();
    assert!(missing.contains("INSTALL"), "{missing}");
    let chosen = compose(ACL, &[("lb", "haproxy")], &["haproxy"]).unwrap_err();
    assert!(chosen.to_string().contains("`real: [lb]`"), "{chosen}");
    // What the real program refuses as well stays an error.
    let wrong = ACL.replace("only-real\n", "only-real\n      no-such-word\n");
    let wrong = compose(&wrong, &[], &["haproxy"]).unwrap_err().to_string();
    assert!(wrong.contains("unknown `no-such-word`"), "{wrong}");
}

#[test]
fn a_real_program_gets_a_real_database() {
    let text = "services: {db: {image: postgres}, api: {image: mine/api, command: serve}, cache: {image: redis}}";
    let played = |programs: &[(&str, &str)], installed| {
        let plan = compose(text, programs, installed).unwrap_or_else(|bad| panic!("{bad}"));
        let said = plan.warnings.iter().map(ToString::to_string).collect::<String>();
        (plan.services[0].program.clone(), said)
    };
    let real_api = ("api", "run");
    let (program, said) = played(&[], &["redis-server", "postgres"]);
    assert_eq!((&*program, &*said), ("postgres", ""), "nobody real asks the database");
    let (program, said) = played(&[real_api], &["redis-server", "postgres", "serve"]);
    assert_eq!(program, "run");
    assert!(said.contains("a part of SQL, so the real program plays db"), "{said}");
    let (program, said) = played(&[real_api], &["redis-server", "serve"]);
    assert_eq!(program, "postgres");
    assert!(said.contains("a part of SQL") && said.contains("INSTALL"), "{said}");
    let (program, said) = played(&[real_api, ("db", "postgres")], &["redis-server", "serve"]);
    assert_eq!((&*program, &*said), ("postgres", ""), "somebody asked for the double");
}

#[test]
fn a_health_check_that_only_the_image_has_asks_the_port() {
    let text = "services: {db: {image: mysql, healthcheck: {test: mysqladmin ping}}, ui: {image: adminer, healthcheck: {test: curl localhost}}}";
    let plan = compose(text, &[], &["mysqld"]).unwrap_or_else(|bad| panic!("{bad}"));
    let checks = plan.services.iter().map(|service| {
        let check = service.healthcheck.as_ref();
        check.map(|check| check.value.test.join(" "))
    });
    let checks: Vec<_> = checks.collect();
    assert_eq!(checks, [Some("nc -z localhost 3306".to_owned()), None]);
}
