//! Starts the configured proxies and stops them gracefully: listeners close, and existing sessions
//! run until they end or the deadline expires.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use squall_host::{Host, Shutdown};
use tokio::task::JoinSet;

use crate::backend::Backend;
use crate::check::probe::NetProbe;
use crate::check::schedule;
use crate::config::logs::SyslogLevel;
use crate::config::value::ServerAddress;
use crate::config::{Config, ProxyConfig, ProxyMode};
use crate::error::Error;
use crate::frontend::{Frontend, HaproxyProcess, StatsProxy};
use crate::listener;
use crate::log::ProxyLogger;
use crate::resolve::{self, NameWatch};

/// Graceful stop timeout if `hard-stop-after` is not set. HAProxy itself has no limit, but a
/// container is killed after ten seconds and a pod after thirty.
const HARD_STOP_AFTER: Duration = Duration::from_secs(30);
/// The default `fullconn` of a backend is the total `maxconn` of its frontends divided by this
/// value.
const FULLCONN_DIVISOR: u32 = 10;

/// Runs the proxy until shutdown; see [`crate::run`].
pub(crate) async fn run(config: Config, host: Host, shutdown: Shutdown) -> Result<(), Error> {
    let global = &config.global;
    let process = HaproxyProcess::new(&host, global);
    let proxies = build(&config, &host);
    for backend in proxies.iter().filter_map(|proxy| proxy.backend.as_ref()) {
        resolve::resolve_initial(backend, &host.net).await?;
    }
    let mut listeners = JoinSet::new();
    for frontend in proxies.iter().filter_map(|proxy| proxy.frontend.as_ref()) {
        listen(&mut listeners, &process, frontend, &shutdown)?;
    }
    // Dropping this set aborts the background tasks.
    let mut tasks = JoinSet::new();
    spawn_checks(&mut tasks, &proxies, &config, &host);
    spawn_resolvers(&mut tasks, &proxies, &config, &host);
    let backends = proxies.iter().filter_map(|proxy| proxy.backend.as_ref());
    for backend in backends.filter(|backend| backend.config.mode == ProxyMode::Http) {
        tasks.spawn(backend.idle.clone().watch());
    }
    let proxies = process.proxies.get_or_init(|| proxies);
    tracing::info!(proxies = proxies.len(), "HAProxy emulator started");

    shutdown.requested().await;
    announce_stop(proxies);
    let limit = global.hard_stop_after.unwrap_or(HARD_STOP_AFTER);
    let ended =
        tokio::time::timeout(limit, async { while listeners.join_next().await.is_some() {} });
    if ended.await.is_err() {
        tracing::info!(?limit, "soft stop took too long, ending sessions");
    }
    Ok(())
}

fn build(config: &Config, host: &Host) -> Vec<StatsProxy> {
    let global = &config.global;
    let live = config.proxies.iter().filter(|proxy| !proxy.disabled);
    let live: Vec<Arc<ProxyConfig>> = live.cloned().map(Arc::new).collect();
    let logger = |proxy: &ProxyConfig| {
        let mut targets = proxy.logs.targets.clone();
        if proxy.logs.global {
            targets.extend(global.logs.targets.iter().cloned());
        }
        ProxyLogger::new(host.out.clone(), targets, &global.log_tag)
    };
    let leads_to = |from: &ProxyConfig, to: &ProxyConfig| match &from.backend {
        Some((name, _)) => **name == *to.name && to.section.has_servers(),
        None => from.id == to.id,
    };
    let backend = |proxy: &Arc<ProxyConfig>| {
        let frontends = live.iter().filter(|from| from.section.accepts());
        let sessions: u32 = frontends
            .filter(|from| leads_to(from, proxy))
            .map(|from| from.maxconn.unwrap_or(global.maxconn))
            .fold(0, u32::saturating_add);
        let derived = sessions.div_ceil(FULLCONN_DIVISOR).max(1);
        let fullconn = proxy.fullconn.unwrap_or(derived);
        let has_servers = proxy.section.has_servers();
        has_servers
            .then(|| Backend::new(proxy.clone(), logger(proxy), fullconn, &host.injected_bugs))
    };
    let backends: Vec<Option<Arc<Backend>>> = live.iter().map(backend).collect();
    let frontend = |proxy: &Arc<ProxyConfig>| {
        let mut backends = backends.iter().flatten();
        let backend = backends.find(|backend| leads_to(proxy, &backend.config));
        Frontend::new(proxy.clone(), logger(proxy), backend.cloned(), global.maxconn)
    };
    let proxies = live.iter().zip(&backends).map(|(proxy, own)| StatsProxy {
        frontend: proxy.section.accepts().then(|| frontend(proxy)),
        backend: own.clone(),
    });
    proxies.collect()
}

fn listen(
    listeners: &mut JoinSet<()>,
    process: &Arc<HaproxyProcess>,
    frontend: &Arc<Frontend>,
    shutdown: &Shutdown,
) -> Result<(), Error> {
    let config = &frontend.config;
    for bind in &config.binds {
        let backlog = bind.backlog.or(config.backlog).unwrap_or(frontend.limiter.max);
        let backlog = backlog.min(squall_host::net::BACKLOG);
        let listener = process.net.listen_with_backlog(bind.address, backlog).map_err(|error| {
            Error::Bind {
                address: error.address,
                origin: bind.origin.clone(),
                source: error.source,
            }
        })?;
        let local = listener.local_addr().unwrap_or(bind.address);
        tracing::info!(frontend = %config.name, %local, "listening");
        listeners.spawn(listener::listen(
            process.clone(),
            frontend.clone(),
            listener,
            bind.clone(),
            shutdown.clone(),
        ));
    }
    Ok(())
}

/// Spawns the health check and `slowstart` tasks.
fn spawn_checks(tasks: &mut JoinSet<()>, proxies: &[StatsProxy], config: &Config, host: &Host) {
    let backends = || proxies.iter().filter_map(|proxy| proxy.backend.as_ref());
    let mut checked = Vec::new();
    let mut intervals = Vec::new();
    for backend in backends() {
        for (index, server) in backend.config.servers.iter().enumerate() {
            let options = &server.options;
            if options.check {
                checked.push((backend, index, options));
                intervals.push(options.fastinter.unwrap_or(options.inter));
            }
        }
    }
    let starts = schedule::first_checks(&intervals, config.global.max_spread_checks);
    for ((backend, index, options), start) in checked.into_iter().zip(starts) {
        let probe = NetProbe {
            net: host.net.clone(),
            proxy: backend.config.clone(),
            options: options.clone(),
            injected_bugs: host.injected_bugs.clone(),
        };
        tasks.spawn(schedule::run(backend.clone(), index, start, probe));
    }
    for backend in backends() {
        let servers = backend.config.servers.iter();
        let slow = servers.filter_map(|server| server.options.slowstart);
        if let Some(shortest) = slow.min() {
            tasks.spawn(warm_up(backend.clone(), shortest));
        }
    }
}

/// Ramps up servers in `slowstart`, in steps of a twentieth of the period but at least one second
/// (`server_warmup`).
async fn warm_up(backend: Arc<Backend>, shortest: Duration) {
    let step = (shortest / 20).max(Duration::from_secs(1));
    loop {
        backend.warming.notified().await;
        while backend.warm_up() {
            tokio::time::sleep(step).await;
        }
    }
}

fn spawn_resolvers(tasks: &mut JoinSet<()>, proxies: &[StatsProxy], config: &Config, host: &Host) {
    for section in &config.resolvers {
        let mut names: BTreeMap<&str, Vec<(Arc<Backend>, usize)>> = BTreeMap::new();
        for backend in proxies.iter().filter_map(|proxy| proxy.backend.as_ref()) {
            for (index, server) in backend.config.servers.iter().enumerate() {
                if let ServerAddress::Name(name) = &server.host
                    && server.options.resolvers.as_ref() == Some(&section.name)
                {
                    let wanted = names.entry(name).or_default();
                    wanted.push((backend.clone(), index));
                }
            }
        }
        let resolvers = Arc::new(section.clone());
        for (name, wanted) in names {
            let watch = NameWatch {
                net: host.net.clone(),
                resolvers: resolvers.clone(),
                name: name.to_owned(),
                servers: wanted,
            };
            tasks.spawn(watch.run());
        }
    }
}

/// Logs HAProxy's `Proxy … stopped` line for each proxy, frontends first.
fn announce_stop(proxies: &[StatsProxy]) {
    for frontends in [true, false] {
        for StatsProxy { frontend, backend } in proxies {
            if frontend.is_some() != frontends {
                continue;
            }
            let fe = frontend.as_ref().map(|f| f.counters().sessions_total);
            let be = backend.as_ref().map(|b| b.lock().counters.sessions_total);
            let (name, log) = match (frontend, backend) {
                (Some(frontend), _) => (&frontend.config.name, &frontend.log),
                (None, Some(backend)) => (&backend.config.name, &backend.log),
                (None, None) => continue,
            };
            let text = format!(
                "Proxy {name} stopped (cumulated conns: FE: {}, BE: {}).",
                fe.unwrap_or(0),
                be.unwrap_or(0)
            );
            log.event(SyslogLevel::Warning, &text);
        }
    }
}
