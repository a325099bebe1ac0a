//! Clock skew and drift: their effect on clock readings and timers.

mod sys;

use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use squall_engine::{Config, Control, HostId, HostSpec, run};
use squall_fault::clock::ClockSkew;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

const EPOCH: Duration = Duration::from_secs(1_735_689_600);
const HOUR: Duration = Duration::from_secs(3_600);
const S: i64 = 1_000_000_000;

/// A host's clock readings: the wall clock's offset from true time, and the monotonic clock.
#[derive(Clone, Copy, Debug)]
struct ClockReading {
    ahead_ns: i128,
    monotonic: Instant,
}

fn read_clocks(control: &Control) -> ClockReading {
    let wall = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    let shown_ns = wall.unwrap().as_nanos() as i128;
    ClockReading {
        ahead_ns: shown_ns - (EPOCH + control.now()).as_nanos() as i128,
        monotonic: Instant::now(),
    }
}

async fn read_host_clocks(control: &Control, host: HostId) -> ClockReading {
    let handle = control.clone();
    let seen = control.exec(host, move |_| Box::pin(async move { read_clocks(&handle) }));
    seen.await.unwrap()
}

fn skew(offset_s: i64, drift_ppm: f64) -> ClockSkew {
    ClockSkew { offset_ns: offset_s * S, drift_ppm }
}

/// Adds a host whose process records the monotonic clock every 100 ms.
fn ticker(control: &Control, last: u8) -> (HostId, Arc<Mutex<Vec<Instant>>>) {
    let host = control.add_host(HostSpec {
        name: format!("host{last}"),
        addresses: vec![IpAddr::from([10, 0, 0, last])],
        ..HostSpec::default()
    });
    let ticks = Arc::new(Mutex::new(Vec::new()));
    start(control, host, ticks.clone());
    (host, ticks)
}

fn start(control: &Control, host: HostId, ticks: Arc<Mutex<Vec<Instant>>>) {
    control.start(host, move |_, _| {
        Box::pin(async move {
            let mut every = interval(Duration::from_millis(100));
            every.set_missed_tick_behavior(MissedTickBehavior::Skip);
            loop {
                every.tick().await;
                ticks.lock().unwrap().push(Instant::now());
            }
        })
    });
}

#[test]
fn clock_jump_affects_only_wall_clock_of_its_host() {
    let seen = run(Config::default(), async |control: Control| {
        let (skewed, ticks) = ticker(&control, 1);
        let (other, _) = ticker(&control, 2);
        let mut seen = Vec::new();
        for offset_s in [0, 3_600, -86_400, 0] {
            sleep(Duration::from_secs(10)).await;
            control.set_clock(skewed, skew(offset_s, 0.0));
            seen.push((
                read_host_clocks(&control, skewed).await,
                read_host_clocks(&control, other).await,
            ));
        }
        let ticks = ticks.lock().unwrap().clone();
        (seen, ticks)
    });
    let (seen, ticks) = seen.unwrap().value;
    let ahead: Vec<i128> = seen.iter().map(|seen| seen.0.ahead_ns).collect();
    assert_eq!(ahead, [0, 3_600, -86_400, 0].map(|ahead_s| ahead_s * i128::from(S)));
    assert!(seen.iter().all(|seen| seen.1.ahead_ns == 0), "{seen:?}");
    assert!(
        seen.iter().all(|seen| seen.0.monotonic == seen.1.monotonic),
        "a jump must not affect the monotonic clock: {seen:?}"
    );
    assert_eq!(ticks.len(), 401, "a jump must not affect timers");
    let even = ticks.windows(2).all(|pair| pair[1] - pair[0] == Duration::from_millis(100));
    assert!(even, "{ticks:?}");
}

#[test]
fn drift_changes_rate_of_clocks_and_timers() {
    let seen = run(Config::default(), async |control: Control| {
        let mut hosts = Vec::new();
        for (last, drift_ppm) in [(1, 500.0), (2, 0.0), (3, -500.0)] {
            let (host, ticks) = ticker(&control, last);
            control.set_clock(host, skew(0, drift_ppm));
            hosts.push((host, ticks));
        }
        let mut seen = Vec::new();
        for (host, ticks) in &hosts {
            seen.push((read_host_clocks(&control, *host).await, ticks.lock().unwrap().len()));
        }
        sleep(HOUR).await;
        let mut after = Vec::new();
        for ((host, ticks), (before, count)) in hosts.iter().zip(seen) {
            let now = read_host_clocks(&control, *host).await;
            let all = ticks.lock().unwrap().len();
            after.push((now.ahead_ns, now.monotonic - before.monotonic, all - count));
        }
        after
    });
    let seen = seen.unwrap().value;
    // 500 ppm over one hour is 1.8 s, or 18 ticks of 100 ms.
    let gained_ms: Vec<i128> = seen.iter().map(|seen| seen.0 / 1_000_000).collect();
    assert_eq!(gained_ms, [1_800, 0, -1_800], "{seen:?}");
    let passed_ms: Vec<u128> = seen.iter().map(|seen| seen.1.as_millis()).collect();
    assert_eq!(passed_ms, [3_601_800, 3_600_000, 3_598_200], "{seen:?}");
    let ticks: Vec<usize> = seen.iter().map(|seen| seen.2).collect();
    assert_eq!(ticks, [36_018, 36_000, 35_982], "{seen:?}");
}

#[test]
fn monotonic_clock_is_continuous_across_skew_changes() {
    let ticks = run(Config::default(), async |control: Control| {
        let (host, ticks) = ticker(&control, 1);
        for drift_ppm in [100_000.0, -100_000.0, 0.0, 300.0, -300.0, 0.0] {
            sleep(Duration::from_millis(1_230)).await;
            control.set_clock(host, skew(-5, drift_ppm));
        }
        sleep(Duration::from_secs(1)).await;
        ticks.lock().unwrap().clone()
    });
    let ticks = ticks.unwrap().value;
    for pair in ticks.windows(2) {
        let gap = pair[1] - pair[0];
        let late = gap.abs_diff(Duration::from_millis(100));
        assert!(late <= Duration::from_millis(2), "a tick after {gap:?}");
    }
}

#[test]
fn skew_persists_across_restart_and_power_loss() {
    let ahead = run(Config::default(), async |control: Control| {
        let (host, ticks) = ticker(&control, 1);
        control.set_clock(host, skew(60, 0.0));
        let mut ahead = vec![read_host_clocks(&control, host).await.ahead_ns];
        control.kill(host);
        start(&control, host, ticks.clone());
        ahead.push(read_host_clocks(&control, host).await.ahead_ns);
        control.power_off(host);
        sleep(Duration::from_secs(5)).await;
        control.power_on(host);
        start(&control, host, ticks.clone());
        ahead.push(read_host_clocks(&control, host).await.ahead_ns);
        ahead
    });
    assert_eq!(ahead.unwrap().value, [60 * i128::from(S); 3]);
}

/// Records the wall clock offset when dropped.
struct ReadClockOnDrop(Control, Arc<Mutex<Vec<i128>>>);

impl Drop for ReadClockOnDrop {
    fn drop(&mut self) {
        self.1.lock().unwrap().push(read_clocks(&self.0).ahead_ns);
    }
}

#[test]
fn destructors_read_the_clock_of_their_own_host() {
    let ahead = run(Config::default(), async |control: Control| {
        let (host, _) = ticker(&control, 1);
        control.set_clock(host, skew(60, 0.0));
        let seen = Arc::new(Mutex::new(Vec::new()));
        let last = ReadClockOnDrop(control.clone(), seen.clone());
        let beside = control.exec(host, |_| {
            Box::pin(async move {
                let _last = last;
                std::future::pending::<()>().await;
            })
        });
        sleep(Duration::from_secs(1)).await;
        control.kill(host);
        beside.await;
        seen.lock().unwrap().clone()
    });
    assert_eq!(ahead.unwrap().value, [60 * i128::from(S)]);
}

#[test]
fn libc_clock_functions_return_skewed_wall_clock() {
    let seen = run(Config::default(), async |control: Control| {
        let (host, _) = ticker(&control, 1);
        control.set_clock(host, skew(-3_600, 0.0));
        let seen = control.exec(host, |_| Box::pin(async { sys::c_clocks_s() }));
        seen.await.unwrap()
    });
    let wall_s = EPOCH.as_secs() as i64 - 3_600;
    assert_eq!(seen.unwrap().value, ([wall_s; 5], wall_s + 3_600));
}
