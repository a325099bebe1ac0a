//! Scenario commands on a running system, with the semantics of the Docker CLI.
//!
//! A target is a service (all of its containers), a container name, or `service-number`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, join_all, try_join_all};
use squall_container::hosts::{ContainerExit, HostId, HostSignal, InheritedDirectories};
use squall_fault::ProcessSignal;
use squall_record::Event;

use super::container::SupervisedContainer;
use super::{Compose, ComposeState, ComposeSupervisor, ContainerPhase, add_host};
use crate::plan::ContainerPlan;
use crate::project::{ComposeRestartPolicy, MountSource};

/// Time limit for a container to exit after SIGKILL.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);

impl Compose {
    /// `docker kill`: sends SIGKILL and suppresses the restart policy. Returns once the container's
    /// network and DNS names are removed. Fails if the target has no running container.
    pub async fn kill(&self, target: &str) -> Result<(), String> {
        let hosts = self.running(target)?.into_iter();
        let killed = join_all(hosts.map(|host| self.inner.kill(host))).await;
        killed.into_iter().collect()
    }

    /// `docker kill --signal`: signals the main process and returns immediately. The restart policy
    /// no longer applies, unless the container has a different stop signal and the policy is not
    /// `unless-stopped` (moby, `daemon/kill.go`).
    pub async fn signal(&self, target: &str, signal: ProcessSignal) -> Result<(), String> {
        if signal == ProcessSignal::KILL {
            return self.kill(target).await;
        }
        for host in self.running(target)? {
            let host_signal = {
                let mut state = self.inner.lock();
                let Some(member) = state.member_mut(host) else { continue };
                let service = &member.container.service;
                let stop_signal = service.configured_stop_signal();
                member.manually_stopped |= service.restart == ComposeRestartPolicy::UnlessStopped
                    || stop_signal.is_none_or(|name| ProcessSignal::parse(name) == Some(signal));
                HostSignal::for_main_process(signal, &service.implementation, service.emulator)
            };
            self.inner.publish_action(host, "kill");
            self.inner.manager.signal(host, host_signal);
        }
        Ok(())
    }

    /// `docker stop`: sends SIGTERM, then SIGKILL after the grace period. Skips containers that are
    /// not running.
    pub async fn stop(&self, target: &str) -> Result<(), String> {
        self.each(target, |host| self.inner.stop(host)).await
    }

    /// `docker stop --time`: as [`Compose::stop`], with this grace period.
    pub async fn stop_within(&self, target: &str, grace: Duration) -> Result<(), String> {
        self.each(target, |host| self.inner.stop_within(host, grace)).await
    }

    /// `docker start`. Skips running containers. A container that is still stopping starts after it
    /// exits, as if the caller had waited for `docker stop`.
    pub async fn start(&self, target: &str) -> Result<(), String> {
        self.each(target, |host| self.inner.start_manually(host)).await
    }

    /// `docker compose restart`: stops and starts the target, then restarts dependents that set
    /// `restart: true` under `depends_on`.
    pub async fn restart(&self, target: &str) -> Result<(), String> {
        let restart = |host| async move {
            self.inner.stop(host).await?;
            self.inner.start_manually(host).await?;
            self.inner.publish_action(host, "restart");
            Ok(())
        };
        self.mark_dependents(target);
        self.each(target, restart).await?;
        self.restart_dependents(target).await
    }

    /// `docker compose up --force-recreate`: replaces each container, keeping only its volumes,
    /// then restarts dependents that set `restart: true` under `depends_on`.
    pub async fn recreate(&self, target: &str) -> Result<(), String> {
        self.mark_dependents(target);
        self.stop(target).await?;
        for host in self.hosts(target)? {
            self.inner.replace_container(host);
            self.inner.start_manually(host).await?;
        }
        self.restart_dependents(target).await
    }

    /// Marks the containers that [`Compose::restart_dependents`] will restart.
    fn mark_dependents(&self, target: &str) {
        let mut state = self.inner.lock();
        let mut services = vec![target.to_owned()];
        while let Some(service) = services.pop() {
            for (dependent, _) in state.plan.restart_dependents(&service) {
                for member in &mut state.members {
                    if member.container.service.name == dependent && !member.is_restart_pending {
                        member.is_restart_pending = true;
                        services.push(dependent.clone());
                    }
                }
            }
        }
    }

    fn restart_dependents(&self, target: &str) -> BoxFuture<'_, Result<(), String>> {
        let dependents = self.inner.lock().plan.restart_dependents(target);
        Box::pin(async move {
            for (service, dependency) in dependents {
                if let Err(reason) = self.inner.wait_for(&dependency).await {
                    return Err(format!("{service} cannot start: {reason}"));
                }
                for host in self.hosts(&service)? {
                    self.inner.manager.note(host, squall_fault::ProcessAction::Restart.into());
                }
                self.restart(&service).await?;
            }
            Ok(())
        })
    }

    /// `docker pause`: freezes the process and suspends healthchecks. The kernel still responds to
    /// packets.
    pub fn pause(&self, target: &str) -> Result<(), String> {
        for host in self.running(target)? {
            self.inner.freeze(host, true)?;
        }
        Ok(())
    }

    /// `docker unpause`. Fails if none of the containers is paused.
    pub fn unpause(&self, target: &str) -> Result<(), String> {
        let results = self.running(target)?.into_iter().map(|host| self.inner.freeze(host, false));
        results.reduce(Result::or).unwrap_or(Ok(()))
    }

    /// Kills the target's processes but keeps their addresses, DNS names and published ports, with
    /// no listener. This models Chaos Mesh's pod-failure (which swaps in a pause image) and the gap
    /// between a crash and the kubelet's restart. The processes stay down until [`Compose::start`].
    /// Skips containers without a process.
    pub async fn kill_process_only(&self, target: &str) -> Result<(), String> {
        let hosts = self.hosts(target)?;
        hosts.into_iter().for_each(|host| self.inner.kill_process_only(host));
        Ok(())
    }

    /// `docker compose up --scale`: starts stopped containers, and adds containers with the next
    /// numbers and free addresses or stops and removes the highest-numbered ones.
    pub async fn scale(&self, service: &str, replicas: u32) -> Result<(), String> {
        let (to_start, removed) = {
            let mut state = self.inner.lock();
            let mut services = state.plan.services.iter();
            let Some(plan) = services.find(|s| s.name == service).cloned() else {
                return Err(state.unknown(service));
            };
            let members = state.service_members(service);
            let numbers = members.map(|member| (member.container.number, member.host));
            let numbers: BTreeMap<u32, HostId> = numbers.collect();
            let excess = numbers.range(replicas.saturating_add(1)..);
            let removed: Vec<HostId> = excess.map(|(_, host)| *host).collect();
            let kept = state.service_members(service).filter(|it| !removed.contains(&it.host));
            let stopped = kept.filter(|member| match member.phase {
                ContainerPhase::Exited(_) => true,
                ContainerPhase::Ending => member.manually_stopped,
                _ => false,
            });
            let mut to_start: Vec<HostId> = stopped.map(|member| member.host).collect();
            for number in 1..=replicas.min(squall_container::limits::REPLICAS_MAX) {
                if numbers.contains_key(&number) {
                    continue;
                }
                let others = state
                    .members
                    .iter()
                    .filter(|it| it.holds_address() || to_start.contains(&it.host));
                let others: Vec<_> = others.map(|m| m.container.clone()).collect();
                let container = state.plan.additional_container(&plan, number, &others);
                let container = container.map_err(|problems| problems.to_string())?;
                to_start.push(self.inner.create(&mut state, container));
            }
            (to_start, removed)
        };
        try_join_all(to_start.into_iter().map(|host| self.inner.start_manually(host))).await?;
        self.inner.remove(&removed).await
    }

    /// Runs `act` concurrently on all containers of a target.
    async fn each<F>(&self, target: &str, act: impl Fn(HostId) -> F) -> Result<(), String>
    where
        F: Future<Output = Result<(), String>>,
    {
        let hosts = self.hosts(target)?.into_iter();
        try_join_all(hosts.map(act)).await.map(drop)
    }

    /// Returns the target's containers that have a process. Fails if there are none.
    fn running(&self, target: &str) -> Result<Vec<HostId>, String> {
        let state = self.inner.lock();
        let mut hosts = state.targets(target)?;
        hosts.retain(|&host| {
            state.member(host).is_some_and(|it| it.has_process() || it.is_detached)
        });
        if hosts.is_empty() { Err(format!("container {target} is not running")) } else { Ok(hosts) }
    }
}

impl ComposeSupervisor {
    /// Adds a container, with the named volumes and bind mounts of a removed one of the same name.
    pub(super) fn create(&self, state: &mut ComposeState, container: ContainerPlan) -> HostId {
        let service = &container.service;
        let mounts = service.mounts.iter().map(|mount| &mount.value);
        let named = mounts.filter(|it| it.source != MountSource::Volume(String::new()));
        let targets = Vec::from_iter(named.map(|it| it.target.trim_end_matches('/')));
        let mut directories = service.kept_directories.clone();
        directories.retain(|directory| targets.contains(&directory.trim_end_matches('/')));
        let volumes = state
            .removed
            .remove(&container.name)
            .map(|from| InheritedDirectories { from, directories });

        let host =
            add_host(&*self.manager, &container, &state.members, &mut state.docker_host, volumes);
        state.members.push(SupervisedContainer::new(container, host, &self.daemon, &mut state.ids));
        host
    }

    /// Stops and removes containers. Their volumes remain.
    pub(super) async fn remove(self: &Arc<Self>, hosts: &[HostId]) -> Result<(), String> {
        self.stop_for_removal(hosts).await?;

        {
            let state = &mut *self.lock();
            let gone = state.members.extract_if(.., |member| hosts.contains(&member.host));
            state.removed.extend(gone.map(|member| (member.container.name, member.host)));
        }
        self.notify_changed();
        Ok(())
    }

    pub(super) async fn stop_for_removal(self: &Arc<Self>, hosts: &[HostId]) -> Result<(), String> {
        try_join_all(hosts.iter().map(|&host| self.stop(host))).await?;

        // Another step may have started a container during its grace period.
        let is_up = |host: &&HostId| self.lock().member(**host).is_some_and(|it| it.is_up());
        try_join_all(hosts.iter().filter(is_up).map(|&host| self.stop(host))).await.map(drop)
    }

    /// Replaces a stopped container with a new one that has the same volumes.
    fn replace_container(&self, host: HostId) {
        let mut state = self.lock();
        let state = &mut *state;
        if let Some(member) = state.members.iter_mut().find(|member| member.host == host) {
            member.assign_id(&mut state.ids);
            self.manager.reset_disk(host, &member.container.service.kept_directories);
        }
    }

    /// Marks a container as manually stopped and cancels a pending restart. Returns true if the
    /// container is still up.
    fn mark_manually_stopped(&self, host: HostId) -> bool {
        let mut state = self.lock();
        let Some(member) = state.member_mut(host) else {
            return false;
        };
        member.manually_stopped = true;
        member.start_again = false;
        member.is_restart_pending = false;
        if matches!(member.phase, ContainerPhase::Starting | ContainerPhase::NoProcess) {
            member.generation += 1;
            drop(state);
            self.take_down(host, ContainerExit::KILLED, false);
            return false;
        }
        if let ContainerPhase::Restarting(status) = member.phase {
            member.generation += 1;
            member.phase = ContainerPhase::Exited(status);
            drop(state);
            self.notify_changed();
            return false;
        }
        if !member.is_up() {
            // Cancel any start in progress.
            member.generation += 1;
        }
        member.is_up()
    }

    async fn kill(&self, host: HostId) -> Result<(), String> {
        if !self.mark_manually_stopped(host) {
            return Ok(());
        }
        self.publish_action(host, "kill");
        self.manager.signal(host, HostSignal::Kill);
        self.until_down(host, KILL_TIMEOUT).await
    }

    async fn stop(self: &Arc<Self>, host: HostId) -> Result<(), String> {
        self.run_stop_hooks(host).await?;
        let grace = self.lock().member(host).map(|member| {
            let service = &member.container.service;
            // A SIGKILL stop signal skips the grace period.
            (service.stop_grace, service.stop_signal.as_deref() == Some("SIGKILL"))
        });
        match grace {
            None => Ok(()),
            Some((_, true)) => self.kill(host).await,
            Some((grace, false)) => self.stop_within(host, grace).await,
        }
    }

    async fn stop_within(self: &Arc<Self>, host: HostId, grace: Duration) -> Result<(), String> {
        if !self.mark_manually_stopped(host) {
            return Ok(());
        }
        let member =
            self.lock().member(host).map(|it| (it.phase, it.container.launch.stop_signal.clone()));
        let (phase, signal) = member.unzip();
        let signal = signal.flatten().unwrap_or_else(|| "SIGTERM".to_owned());
        self.record_note(host, &format!("docker stop: {signal}"));
        self.publish_action(host, "kill");
        self.manager.signal(host, HostSignal::Terminate);
        if phase == Some(ContainerPhase::Paused) {
            // A frozen process cannot handle the signal, so Docker unpauses the container.
            self.freeze(host, false)?;
        }
        if self.until_down(host, grace).await.is_err() {
            self.manager.note(host, Event::GraceExpired);
            self.publish_action(host, "kill");
            // Calling `kill` would discard a start requested in the meantime.
            self.manager.signal(host, HostSignal::Kill);
            self.until_down(host, KILL_TIMEOUT).await?;
        }
        self.publish_action(host, "stop");
        Ok(())
    }

    pub(super) async fn start_manually(self: &Arc<Self>, host: HostId) -> Result<(), String> {
        let ending = {
            let mut state = self.lock();
            match state.member_mut(host) {
                Some(member) if member.is_detached => return Ok(()),
                Some(member) if member.has_process() => {
                    member.start_again = member.manually_stopped;
                    return Ok(());
                }
                Some(member) => {
                    member.reset_restart_state();
                    member.phase == ContainerPhase::Ending
                }
                None => return Ok(()),
            }
        };
        if ending {
            self.until_down(host, KILL_TIMEOUT).await?;
        }
        self.start_with_hooks(host).await
    }

    fn kill_process_only(&self, host: HostId) {
        {
            let mut state = self.lock();
            let Some(member) = state.member_mut(host).filter(|member| member.has_process()) else {
                return;
            };
            member.manually_stopped = true;
            member.discard_process();
        }
        self.manager.signal(host, HostSignal::Kill);
        self.notify_changed();
    }

    fn freeze(self: &Arc<Self>, host: HostId, pause: bool) -> Result<(), String> {
        let (phase, signal, command, not) = if pause {
            (ContainerPhase::Paused, HostSignal::Stop, "docker pause", "")
        } else {
            (ContainerPhase::Running, HostSignal::Continue, "docker unpause", "not ")
        };
        {
            let mut state = self.lock();
            let Some(member) = state.member_mut(host).filter(|member| !member.is_detached) else {
                return Ok(());
            };
            if member.phase == phase {
                let name = &member.container.name;
                return Err(format!("container {name} is {not}paused"));
            }
            member.phase = phase;
            member.was_paused = true;
            member.stop_monitor();
        }
        self.record_note(host, command);
        self.manager.signal(host, signal);
        if !pause {
            self.start_monitor(host);
        }
        self.notify_changed();
        Ok(())
    }

    fn record_note(&self, host: HostId, message: &str) {
        let name = self.lock().member(host).map(|m| m.container.name.clone());
        self.note(host, &name.unwrap_or_default(), Event::Note(message.to_owned()));
    }

    async fn until_down(&self, host: HostId, timeout: Duration) -> Result<(), String> {
        let generation = self.lock().member(host).map(|member| member.generation);
        let down = self.until(timeout, |state| match state.member(host) {
            // Another task may already have restarted the container.
            Some(member) if member.is_up() && Some(member.generation) == generation => None,
            _ => Some(()),
        });
        down.await.ok_or_else(|| {
            let state = self.lock();
            let name = state.member(host).map_or("", |m| m.container.name.as_str());
            format!("container {name} is still running after {timeout:?}")
        })
    }
}
