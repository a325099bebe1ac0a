//! The service topology that self-configuring programs receive from Compose files.

use squall_compose::plan::ComposePlan;
use squall_host::{Origin, ProcessSpec};

use crate::common;

fn ports(output: &[(u16, Origin)]) -> Vec<(u16, u32)> {
    output.iter().map(|(port, origin)| (*port, origin.line)).collect()
}

/// Plans a project in which the stub replaces the image `mine/api`.
fn plan(text: &str) -> ComposePlan {
    common::plan_text(text, &[("mine/api", "stub")]).unwrap_or_else(|errors| panic!("{errors}"))
}

fn process<'a>(plan: &'a ComposePlan, service: &str) -> &'a ProcessSpec {
    &plan.services.iter().find(|it| it.name == service).unwrap().launch
}

#[test]
fn compose_topology_lists_ports_and_reachable_services() {
    let text = "
services:
  api:
    image: mine/api
    expose: [7]
    ports: ['80:8080']
    healthcheck:
      test: curl -f http://localhost:8081/health
  web:
    image: nginx
    configs: [{source: conf, target: /etc/nginx/nginx.conf}]
  db: {image: postgres, environment: {POSTGRES_USER: me}}
configs:
  conf:
    content: |
      connect other 1
      connect api 3000
";
    let plan = plan(text);
    let api = &process(&plan, "api").topology;
    assert_eq!((&*api.name, &*api.base), ("api", "mine/api"));
    assert_eq!(Vec::from_iter(api.client_ports.iter().map(|(port, _)| *port)), [3000]);
    assert_eq!(ports(&api.health_check_ports), [(8081, 8)]);
    assert_eq!(ports(&api.published), [(8080, 6)]);
    assert_eq!(ports(&api.exposed), [(7, 5)]);
    let neighbours = &api.neighbours;
    let others: Vec<(&str, &str, bool)> = neighbours
        .iter()
        .map(|other| (&*other.names[0], &*other.program, other.is_in_front))
        .collect();
    assert_eq!(others, [("web", "nginx", true), ("db", "postgres", false)]);
    assert_eq!(neighbours[1].env["POSTGRES_USER"], "me");
    let needed = neighbours[1].needed.as_deref();
    assert_eq!(needed, Some("no service references it"));
    assert!(process(&plan, "web").topology.neighbours.is_empty(), "only a stub has neighbours");
}

#[test]
fn topology_lists_only_reachable_services_and_marks_dependencies() {
    let text = "
services:
  api: {image: mine/api, networks: [a, b], depends_on: {migrate: {condition: service_completed_successfully}}}
  migrate: {image: mine/api, networks: [b], depends_on: [db], command: rails db:prepare}
  db: {image: postgres, networks: [b], ports: ['5432:5432']}
  web: {image: mine/api, networks: [a], depends_on: [api]}
networks: {a: {}, b: {}}
";
    let plan = plan(text);
    let reported = |name: &str| {
        let neighbours = process(&plan, name).topology.neighbours.iter().map(|other| {
            let needed = if other.needed.is_some() { "!" } else { "" };
            format!("{}{needed} {:?}", other.names[0], other.ports)
        });
        neighbours.collect::<Vec<_>>().join(", ")
    };
    assert_eq!(reported("api"), "migrate! [], db! [5432], web! []");
    assert_eq!(reported("web"), "api! []");
    let commands = &plan.services[0].launch.topology.commands;
    assert!(commands.iter().any(|command| command == "rails db:prepare"));
}

#[test]
fn port_of_a_neighbouring_service_is_inferred_from_its_published_ports() {
    let text = "
services:
  api: {image: mine/api}
  cache: {image: mine/api, environment: {LISTENS_ON_PUBLISHED: 1}, expose: [8080], ports: ['6379:6379']}
";
    let plan = plan(text);
    let neighbours = &plan.services[0].launch.topology.neighbours;
    assert_eq!(neighbours[0].ports[0], 6379);
}

#[test]
fn password_of_another_service_is_read_from_its_secret_file() {
    let text = "services:\n  api: {image: mine/api}\n  db:\n    image: postgres\n    secrets: [pw]\n    \
                environment: {POSTGRES_PASSWORD_FILE: /run/secrets/pw}\nsecrets: {pw: {content: \"x\\n\"}}\n";
    let plan = plan(text);
    let topology = &plan.services[0].launch.topology;
    assert_eq!(topology.neighbours[0].env["POSTGRES_PASSWORD"], "x");
}

#[test]
fn unix_socket_path_in_a_shared_volume_is_rewritten_to_the_port_of_its_service() {
    let text = "
services:
  one: {image: mine/api, ports: ['81:8080'], command: 'serve -u=/run/own/one.sock', volumes: ['socks:/run/own'], environment: {LISTENS_ON_PUBLISHED: 1}}
  two: {image: mine/api, ports: ['82:8081'], volumes: ['socks:/tmp'], environment: {LISTENS_ON_PUBLISHED: 1, SOCKET: 'unix:///tmp/two.sock'}}
  web:
    image: nginx
    volumes: ['socks:/socks/']
    configs: [{source: conf, target: /etc/nginx/nginx.conf}]
volumes: {socks: {}}
configs:
  conf: {content: 'tune unix:/socks/one.sock:/uri unix@/socks/two.sock /socks/two.sock unix:/socks/three.sock'}
";
    let plan = plan(text);
    let conf = process(&plan, "web").files.read("/etc/nginx/nginx.conf").unwrap();
    let expected = "tune one:8080/uri two:8081 two:8081 unix:/socks/three.sock";
    assert_eq!(conf.content.trim_end(), expected);
}

#[test]
fn database_is_given_the_sql_files_that_other_services_run_on_it() {
    let text = "
services:
  db: {image: postgres}
  other: {image: postgres}
  migrate:
    image: mine/api
    command: sh -c 'sleep 1; psql -h db -f sql/a.sql'
    configs: [{source: a, target: /sql/a.sql}, {source: b, target: /sql/b.sql}]
configs: {a: {content: SELECT 1}, b: {content: SELECT 2}}
";
    let plan = plan(text);
    let sent = |name: &str| -> Vec<String> {
        let files = process(&plan, name).topology.sql_files.iter();
        files.map(|file| file.content.trim_end().to_owned()).collect()
    };
    assert_eq!(sent("db"), ["SELECT 1"]);
    assert!(sent("other").is_empty());
}

#[test]
fn stubs_on_the_host_network_are_not_assigned_ports_that_other_services_use() {
    let text = "
services:
  one: {image: mine/api, network_mode: host}
  two: {image: mine/api, network_mode: host}
  web: {image: nginx, network_mode: host, configs: [{source: web, target: /etc/nginx/nginx.conf}]}
  db: {image: mine/db, network_mode: host, configs: [{source: db, target: /etc/nginx/nginx.conf}]}
configs:
  web: {content: \"connect localhost 5432\\nconnect 0.0.0.0 8082\\nconnect localhost 8081\"}
  db: {content: listen 5432}
";
    let programs = [("mine/api", "stub"), ("mine/db", "worker")];
    let plan = common::plan_text(text, &programs).unwrap_or_else(|bad| panic!("{bad}"));
    let reported = plan.services.iter().map(|service| ports(&service.launch.topology.client_ports));
    let reported: Vec<u16> = reported.flatten().map(|(port, _)| port).collect();
    assert_eq!(reported, [8081, 8082]);
}
