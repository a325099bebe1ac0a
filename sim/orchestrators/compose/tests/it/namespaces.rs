//! `network_mode: service:`, `volumes_from` and `pre_stop` on fake hosts. The expected behaviour
//! was observed with Docker 20.10 and Compose 5.

use squall_compose::daemon::ContainerPhase;

use crate::common;
use crate::daemon::{phase, services, sleep_ms, system};

const JOINS: &str = ", network_mode: 'service:vpn'";

#[tokio::test(start_paused = true)]
async fn joined_container_starts_after_its_owner_and_has_no_name() {
    let (compose, fake) = system(&services(&[("app", JOINS), ("vpn", "")]));
    compose.up().await.unwrap();
    assert_eq!(fake.history_matching(&["joins", "Terminate"]), ["0 app joins vpn"]);
    assert_eq!((fake.resolves("vpn").len(), fake.resolves("app").len()), (1, 0));
    assert_eq!(compose.status()[0].address, compose.status()[1].address);
    compose.kill("app").await.unwrap();
    assert!(fake.is_plugged("vpn"));
}

#[tokio::test(start_paused = true)]
async fn joined_container_has_no_network_until_it_is_restarted() {
    let (compose, fake) = system(&services(&[("vpn", ""), ("app", JOINS)]));
    compose.up().await.unwrap();
    let address = compose.status()[0].address;
    compose.kill("vpn").await.unwrap();
    compose.restart("app").await.unwrap();
    assert_eq!(phase(&compose, "app"), ContainerPhase::Exited(128));
    compose.start("vpn").await.unwrap();
    compose.start("app").await.unwrap();
    assert_eq!(phase(&compose, "app"), ContainerPhase::Running);

    compose.kill("vpn").await.unwrap();
    compose.start("vpn").await.unwrap();
    compose.start("app").await.unwrap();
    assert_eq!(phase(&compose, "app"), ContainerPhase::NoProcess);
    compose.restart("vpn").await.unwrap();
    assert_eq!(phase(&compose, "app"), ContainerPhase::Running);
    assert!(compose.status().iter().all(|status| status.address == address));
    assert_eq!(fake.notes_matching(&["not simulated"]), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn detached_container_with_a_restart_policy_is_unsupported() {
    let app = format!("{JOINS}, restart: always");
    let (compose, fake) = system(&services(&[("vpn", ", restart: always"), ("app", &app)]));
    compose.up().await.unwrap();
    compose.recreate("vpn").await.unwrap();
    assert_eq!(fake.notes_matching(&["not simulated"]), [""; 0]);
    fake.crash("vpn");
    sleep_ms(2000).await;
    assert_eq!(fake.notes_matching(&["app Docker keeps it running without a network"]).len(), 1);
}

#[test]
fn joined_container_cannot_publish_ports() {
    let text = services(&[("vpn", ""), ("app", &format!("{JOINS}, ports: ['80:80']"))]);
    let error = common::plan_text(&text, &[("*", "worker")]).unwrap_err().to_string();
    assert!(error.contains("help: move `ports:` to the service `vpn`"), "{error}");
}

#[test]
fn stub_listens_on_the_port_that_its_owner_publishes_and_does_not_use() {
    let text = "services:
  web: {image: nginx, ports: ['80:80', '3000:3000'], configs: [{source: conf, target: /etc/nginx/nginx.conf}]}
  app: {image: x, network_mode: 'service:web', environment: {LISTENS_ON_PUBLISHED: 1}}
configs: {conf: {content: listen 80}}";
    let plan = common::plan_text(text, &[("app", "stub")]).unwrap();
    let ports = plan.containers[1].loaded.info.listens.iter().map(|(address, _)| address.port());
    assert_eq!(Vec::from_iter(ports), [3000]);
    assert_eq!(plan.warnings.len(), 0, "{:?}", plan.warnings);
}

#[test]
fn volumes_from_shares_the_volumes_of_the_image_transitively() {
    let text = "services:
  backup: {image: nginx, volumes_from: [tool]}
  tool: {image: nginx, volumes_from: [db]}
  db: {image: postgres}";
    let plan = common::plan_text(text, &[]).unwrap();
    let data = "/var/lib/postgresql";
    for service in &plan.services {
        assert!(
            service.volumes.contains(&(data.to_owned(), format!("db:{data}"))),
            "{}",
            service.name
        );
    }
}

#[tokio::test(start_paused = true)]
async fn pre_stop_runs_before_the_stop_signal_but_not_on_kill() {
    let (compose, fake) = system(&services(&[("a", ", pre_stop: [{command: probe}]")]));
    fake.exit_on_sigterm("a", 1, 0);
    compose.up().await.unwrap();
    compose.restart("a").await.unwrap();
    compose.kill("a").await.unwrap();
    let history = fake.history_matching(&["exec", "Terminate", "Kill"]);
    let calls = history.iter().map(|line| line.split_once(' ').unwrap().1);
    assert_eq!(Vec::from_iter(calls), ["exec a probe", "Terminate a", "Kill a"]);
}
