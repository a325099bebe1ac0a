//! Simulator errors are reported with the host that caused them.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

use std::net::IpAddr;
use std::time::Duration;

use squall_engine::{Config, Control, HostSpec, SimulatorError, run};
use squall_host::launch::BoxError;

/// Runs `culprit` as the process of the host "culprit" and returns the resulting simulator error.
fn simulator_error<F, Fut>(config: Config, culprit: F) -> SimulatorError
where
    F: FnOnce() -> Fut + Send + 'static,
    Fut: Future<Output = Result<(), BoxError>> + Send + 'static,
{
    let result = run(config, async move |control: Control| {
        let spec = HostSpec {
            name: "culprit".to_owned(),
            addresses: vec![IpAddr::from([10, 0, 0, 2])],
            nameservers: vec![],
            ..HostSpec::default()
        };
        let host = control.add_host(spec);
        control.start(host, |_, _| Box::pin(async move { culprit().await }));
        tokio::time::sleep(Duration::from_secs(60)).await;
    });
    result.unwrap_err()
}

#[track_caller]
fn assert_reported(broken: &SimulatorError, what: &str) {
    assert_eq!(broken.host, "culprit", "{broken}");
    assert!(broken.what.contains(what), "{broken}");
}

#[test]
fn panic_in_main_task_is_reported() {
    let broken = simulator_error(Config::default(), async || panic!("test panic"));
    assert_reported(&broken, "test panic");
}

#[test]
fn panic_in_spawned_task_is_reported() {
    let broken = simulator_error(Config::default(), async || {
        tokio::spawn(async { panic!("deep inside") });
        std::future::pending().await
    });
    assert_reported(&broken, "deep inside");
}

#[test]
fn spawning_os_thread_is_a_simulator_error() {
    let broken = simulator_error(Config::default(), async || {
        let _ = std::thread::Builder::new().spawn(|| ());
        std::future::pending().await
    });
    assert_reported(&broken, "started a thread");
}

#[test]
fn spawn_blocking_is_a_simulator_error() {
    let broken = simulator_error(Config::default(), async || {
        tokio::task::spawn_blocking(|| ()).await?;
        Ok(())
    });
    assert_reported(&broken, "started a thread");
}

#[test]
fn opening_os_socket_is_a_simulator_error() {
    let broken = simulator_error(Config::default(), async || {
        tokio::net::TcpStream::connect("127.0.0.1:9").await?;
        Ok(())
    });
    assert_reported(&broken, "real socket");
    assert_reported(&broken, "simulator_errors::opening_os_socket_is_a_simulator_error\n");
    assert_reported(&broken, "Guest::new");
}

#[test]
fn second_global_logger_is_a_simulator_error_even_in_user_code() {
    use tracing::subscriber::{NoSubscriber, set_global_default};

    let broken = simulator_error(Config::default(), async || {
        squall_engine::contain_panics();
        let init = async || set_global_default(NoSubscriber::new()).expect("cannot set the logger");
        tokio::spawn(init());
        tokio::spawn(init());
        std::future::pending().await
    });
    assert_reported(&broken, "use `try_init`");
}

#[test]
fn thread_sleep_is_a_simulator_error() {
    let broken = simulator_error(Config::default(), async || {
        std::thread::sleep(Duration::from_secs(1));
        std::future::pending().await
    });
    assert_reported(&broken, "slept the thread");
}

#[test]
fn blocked_thread_is_reported() {
    let config = Config { stall_limit: Duration::from_millis(500), ..Config::default() };
    let broken = simulator_error(config, async || {
        let (_keep, receiver) = std::sync::mpsc::channel::<()>();
        receiver.recv()?;
        Ok(())
    });
    assert_reported(&broken, "blocked the simulation");
}

#[test]
fn endless_yield_loop_is_reported() {
    let config = Config { stall_limit: Duration::from_millis(500), ..Config::default() };
    let broken = simulator_error(config, async || {
        loop {
            tokio::task::yield_now().await;
        }
    });
    assert_reported(&broken, "blocked the simulation");
}

#[test]
fn deadlocked_root_task_is_reported() {
    let result = run(Config::default(), async |_: Control| std::future::pending::<()>().await);
    let broken = result.unwrap_err();
    assert!(broken.what.contains("deadlock"), "{broken}");
}

#[test]
fn exceeding_virtual_time_limit_is_reported() {
    let config = Config { virtual_limit: Duration::from_secs(100), ..Config::default() };
    let result = run(config, async |_: Control| {
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    });
    let broken: SimulatorError = result
        .map(|outcome| {
            let (): () = outcome.value;
        })
        .unwrap_err();
    assert!(broken.what.contains("still running after"), "{broken}");
}

#[test]
fn power_off_is_an_error_unless_host_is_configured_for_power_loss() {
    let config = Config { may_lose_power: false, ..Config::default() };
    let result = run(config, async |control: Control| {
        let host = control.add_host(HostSpec { name: "dark".to_owned(), ..HostSpec::default() });
        control.power_off(host);
        control.exit(host).await;
    });
    let broken = result.unwrap_err();
    assert_eq!(broken.host, "dark");
    assert!(broken.what.contains("`may_lose_power` is false"), "{broken}");
}
