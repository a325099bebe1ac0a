//! Plans a realistic Compose project from its files.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use squall_compose::plan::ComposePlan;
use squall_compose::{self as compose, ComposeOptions, ComposeRestartPolicy};

use crate::common;

const FILE: &str = "tests/fixtures/shop/docker-compose.yml";

fn plan(options: &ComposeOptions) -> ComposePlan {
    // Cargo runs tests in the package directory.
    let project = compose::read(FILE, options).unwrap_or_else(|d| panic!("{d}"));
    common::plan_project(&project, &[("debug", "worker")]).unwrap_or_else(|d| panic!("{d}"))
}

#[test]
fn start_order_follows_dependencies_then_file_order() {
    let plan = plan(&ComposeOptions::default());
    let names: Vec<&str> = plan.containers.iter().map(|c| c.name.as_str()).collect();
    assert_eq!(
        names,
        [
            "shop-db-1-1",
            "shop-db-2-1",
            "shop-db-proxy-1",
            "shop-migrate-1",
            "api-1",
            "api-2",
            "shop-web-1"
        ]
    );
    let programs: Vec<&str> =
        plan.containers.iter().map(|c| c.service.implementation.program()).collect();
    assert_eq!(
        programs,
        ["postgres", "postgres", "haproxy", "users-api", "users-api", "users-api", "nginx"]
    );
}

#[test]
fn addresses_come_from_the_subnet_of_the_first_network() {
    let plan = plan(&ComposeOptions::default());
    let addresses: Vec<String> = plan.containers.iter().map(|c| c.address.to_string()).collect();
    assert_eq!(
        addresses,
        ["10.5.0.2", "10.5.0.3", "10.5.0.100", "10.5.0.4", "10.5.0.5", "10.5.0.6", "172.18.0.2"]
    );
    assert_eq!(plan.hosts["legacy"], IpAddr::from([10, 9, 9, 9]));
    assert_eq!(plan.hosts["host.docker.internal"], IpAddr::from([10, 5, 0, 1]));
}

#[test]
fn containers_get_the_arguments_environment_and_files_defined_in_the_project() {
    let plan = plan(&ComposeOptions::default());
    let by_name = |name: &str| plan.containers.iter().find(|c| c.name == name).unwrap();

    let db = by_name("shop-db-2-1");
    assert_eq!(db.launch.args, ["-c", "max_connections=200"]);
    assert_eq!(db.launch.env["POSTGRES_PASSWORD"], "hunter2");
    assert_eq!(db.launch.env["POSTGRES_INITDB_ARGS"], "--data-checksums");
    assert_eq!(db.service.restart, ComposeRestartPolicy::UnlessStopped);
    let check = &db.service.healthcheck.as_ref().unwrap().value;
    assert_eq!(
        check.test,
        ["sh", "-c", "pg_isready -U ${POSTGRES_USER} -d ${POSTGRES_DB} || exit 1"]
    );
    assert_eq!(check.start_period, Duration::from_secs(10));
    assert_eq!(check.retries, 10);

    let proxy = by_name("shop-db-proxy-1");
    assert_eq!(proxy.launch.args, ["-f", "/usr/local/etc/haproxy/haproxy.cfg"]);
    assert_eq!(proxy.names, ["shop-db-proxy-1", "db-proxy", "database"]);
    assert_eq!(proxy.published[0].host, "127.0.0.1:15432".parse().unwrap());

    let api = by_name("api-1");
    assert_eq!(api.launch.args, ["--port", "5000"]);
    assert_eq!(api.launch.env["BACKEND_ID"], "api-1");
    assert_eq!(api.launch.env["RUST_LOG"], "info");
    assert_eq!(api.launch.env["DB_HOST"], "database");
    assert_eq!(api.launch.env["LOG_LEVEL"], "debug");
    assert_eq!(api.launch.env["FEATURES"], "");
    assert_eq!(api.launch.env["HOSTNAME"], "api-1");
    assert_eq!(api.service.cpu_limit, Some(0.5));
    assert_eq!(api.service.memory_limit_bytes, Some(256 << 20));
    assert_eq!(api.service.restart, ComposeRestartPolicy::OnFailure { retries_max: Some(5) });
    assert_eq!(&*api.launch.files.read("/app/config/settings.toml").unwrap().content, "pool = 4\n");
    let check = &api.service.healthcheck.as_ref().unwrap().value;
    // The command comes from the image, and `retries` from the Compose file.
    assert_eq!(check.interval, Duration::from_secs(3));
    assert_eq!((check.test.is_empty(), check.retries), (false, 7));
    assert_eq!(by_name("shop-migrate-1").launch.args, ["--migrate"]);

    let web = by_name("shop-web-1");
    assert_eq!(web.published[0].host, "0.0.0.0:18080".parse().unwrap());
    assert_eq!(web.service.stop_grace, Duration::from_secs(90));
    let conf = web.launch.files.read("/etc/nginx/nginx.conf").unwrap();
    assert_eq!(&*conf.shown_as, "tests/fixtures/shop/nginx/nginx.conf");
    assert_eq!(web.launch.files.list("/etc/nginx/conf.d"), ["/etc/nginx/conf.d/extra.conf"]);
    assert_eq!(&*web.launch.files.read("/run/secrets/token").unwrap().content, "s3cret\n");
    assert_eq!(&*web.launch.files.read("/etc/motd").unwrap().content, "welcome to shop\n");
    assert_eq!(web.address, Ipv4Addr::new(172, 18, 0, 2));
}

#[test]
fn ignored_settings_are_listed_with_location() {
    let plan = plan(&ComposeOptions::default());
    let listed: Vec<String> =
        plan.ignored.iter().map(|(what, origin)| format!("{origin}: {what}")).collect();
    for part in [
        "docker-compose.yml:83: ulimits",
        "docker-compose.yml:84: cap_add",
        "nginx/nginx.conf:6: workers",
        "nginx/nginx.conf:7: `tidy` is not run: there are",
        "cache: mounted at /var/cache/nginx as an empty directory",
    ] {
        assert!(listed.iter().any(|line| line.contains(part)), "{part}: {listed:#?}");
    }
    assert!(!listed.iter().any(|line| line.contains("`probe`")));
}

#[test]
fn compose_profile_activates_its_services() {
    let options = ComposeOptions { profiles: vec!["debug".into()], ..ComposeOptions::default() };
    let plan = plan(&options);
    let debug = plan.containers.last().unwrap();
    assert_eq!(debug.service.name, "debug");
    assert!(debug.service.host_network);
    assert!(debug.names.is_empty());
}

#[test]
fn explicit_variables_override_dot_env_file() {
    let options = ComposeOptions {
        variables: [("WEB_PORT".to_owned(), "9999".to_owned())].into(),
        project_name: Some("Other Name!".into()),
        ..ComposeOptions::default()
    };
    let plan = plan_without_proxy(&options);
    assert_eq!(plan.project, "othername");
    let web = plan.containers.last().unwrap();
    assert_eq!(web.name, "othername-web-1");
    assert_eq!(web.published[0].host.port(), 9999);
}

/// Plans the fixture without `db-proxy`, whose config depends on the project name.
fn plan_without_proxy(options: &ComposeOptions) -> ComposePlan {
    let mut project = compose::read(FILE, options).unwrap();
    project.services.retain(|service| service.name != "db-proxy");
    for service in &mut project.services {
        service.depends_on.retain(|d| d.value.service != "db-proxy");
    }
    common::plan_project(&project, &[]).unwrap_or_else(|d| panic!("{d}"))
}

#[test]
fn postgres_compose_example_project_loads_without_errors() {
    let file = "../../../scenarios/postgres-compose/docker-compose.yml";
    let project = compose::read(file, &ComposeOptions::default()).unwrap_or_else(|d| panic!("{d}"));
    let context = squall_container::PlanningContext {
        programs: &[("*".to_owned(), "emulator".into())].into(),
        load: &|name| {
            let known = ["nginx", "haproxy", "postgres", "users-api"].contains(&name);
            known.then(|| (|_: &_| Ok(noop_program())).into())
        },
        check_command: &common::check_command,
        images: &|image| Err(squall_container::ImageUnavailable::not_found(image)),
        is_real_platform: false,
    };
    let plan = squall_compose::plan::plan(&project, &context).unwrap_or_else(|d| panic!("{d}"));
    let mut programs =
        Vec::from_iter(plan.containers.iter().map(|it| it.service.implementation.program()));
    programs.sort_unstable();
    assert_eq!(programs, ["haproxy", "nginx", "postgres", "postgres", "users-api", "users-api"]);
}

fn noop_program() -> squall_host::Program {
    squall_host::Program::new(squall_host::ProgramInfo::default(), |_, _| async {
        Ok::<(), std::io::Error>(())
    })
}
