//! What the story asks for, carried out between events.

use std::net::IpAddr;

use super::{Engine, STORY};
use crate::broken::TestbedFailure;
use crate::control::{HostId, HostMount, HostSpec, JoinSpec, ProcessExit};
use crate::disk;
use crate::host::{SimulatedHost, SimulatedProcess};
use crate::observe::NetworkEventKind;
use crate::trace::TraceKind;
use squall_fault::SeededRandom;

const HOSTS_MAX: usize = 65_536;

impl Engine {
    /// Carries out what was asked for during the last event.
    pub(super) fn obey(&mut self) -> Result<(), TestbedFailure> {
        while let Some(command) = self.control.pop() {
            let id = command.host;
            let host = self.hosts.get(id.0 as usize);
            let name = host.map_or("", |host| &host.name);
            self.trace.text(TraceKind::Command, (id, name), &command.text);
            (command.carry_out)(self)?;
            self.note_lines();
            self.collect_all_wakeups();
        }
        Ok(())
    }

    pub(crate) fn add_host(&mut self, id: HostId, spec: HostSpec) -> Result<(), TestbedFailure> {
        debug_assert_eq!(id.0 as usize, self.hosts.len(), "hosts are added in order");
        if self.hosts.len() == HOSTS_MAX {
            return Err(self.broken(STORY, &format!("more than {HOSTS_MAX} hosts")));
        }
        for address in &spec.addresses {
            self.claim(*address, id)?;
        }
        self.progress.names.lock().push(spec.name.clone());
        let random = self.random_for(&spec.name);
        let disk_of = spec.disk_of.clone();
        let mut host = SimulatedHost::new(id, spec, random, self.lines.clone());
        host.uses = self.control.uses.of(id);
        if let Some((other, folders)) = disk_of {
            host.disk.take_over(&self.hosts[other].disk);
            host.disk.keep(&folders);
        }
        if self.trace.is_observed() {
            host.kernel.lock().io.calls = Some(Vec::new());
            for address in &host.addresses {
                self.trace.observe(id, NetworkEventKind::Address(&host.name, *address));
            }
        }
        self.push(host);
        Ok(())
    }

    fn push(&mut self, host: SimulatedHost) {
        if !self.may_lose_power {
            host.disk.rely_on_power();
        }
        self.hosts.push(host);
    }

    pub(crate) fn join(&mut self, id: HostId, host: HostId, spec: JoinSpec) {
        let host = self.network_of(host);
        self.progress.names.lock().push(spec.name.clone());
        let random = self.random_for(&spec.name);
        let of = &mut self.hosts[host];
        let machine = SimulatedHost::join(id, spec, host, of, random, self.lines.clone());
        self.push(machine);
    }

    /// What a new host draws from. It depends on nothing but its name, so that one host more changes nobody's luck.
    fn random_for(&mut self, name: &str) -> SeededRandom {
        let name = name.strip_prefix(&self.trace.prefix).unwrap_or(name);
        let before = self.namesakes.entry(name.to_owned()).or_default();
        *before += 1;
        SeededRandom::new(self.seed, &format!("{name} {before}"))
    }

    pub(crate) fn readdress(&mut self, id: HostId, address: IpAddr) -> Result<(), TestbedFailure> {
        self.by_address.retain(|_, owner| *owner != id);
        self.claim(address, id)?;
        let host = &mut self.hosts[id];
        host.addresses = vec![address];
        host.kernel.lock().addresses = vec![address];
        self.trace.observe(id, NetworkEventKind::Address(&host.name, address));
        Ok(())
    }

    /// Packets to this address go to this host from now on. One that is off the wire loses it.
    fn claim(&mut self, address: IpAddr, id: HostId) -> Result<(), TestbedFailure> {
        let owner = self.by_address.insert(address, id);
        let owner = owner.and_then(|owner| self.hosts.get(owner.0 as usize));
        match owner.filter(|owner| owner.is_on_the_wire()) {
            Some(owner) => {
                let message = format!("{address} belongs to {} and to host {}", owner.name, id.0);
                Err(self.broken(STORY, &message))
            }
            None => Ok(()),
        }
    }

    pub(crate) fn start(
        &mut self,
        id: HostId,
        spawn: impl FnOnce(&SimulatedProcess),
    ) -> Result<(), TestbedFailure> {
        self.enter(id);
        let is_powered = self.hosts[self.network_of(id)].is_powered;
        let host = &mut self.hosts[id];
        if host.process.is_some() || !is_powered {
            return Err(self.broken(id, "started on a host that has a process or no power"));
        }
        host.incarnation += 1;
        let process = match SimulatedProcess::new(host.random.next(), host.cpu.is_some()) {
            Ok(process) => process,
            Err(error) => return Err(self.broken(id, &format!("no runtime: {error}"))),
        };
        spawn(&process);
        host.process = Some(process);
        self.wake(id, self.now_ns);
        Ok(())
    }

    /// The process is gone: every task is dropped, and the kernel closes its sockets.
    pub(crate) fn end(&mut self, id: HostId, exit: &ProcessExit) -> Result<(), TestbedFailure> {
        self.enter(id);
        let host = &mut self.hosts[id];
        let Some(process) = host.process.take() else {
            return Ok(());
        };
        if let Some(cpu) = &mut host.cpu {
            cpu.abandon(self.now_ns);
        }
        if host.kernel.lock().has_listened(id.0) {
            host.uses.server_ended();
        }
        host.kernel.lock().close_all(id.0);
        host.disk.abandon();
        drop(process);
        // A dead process says nothing, whatever its destructors think.
        self.lines.lock().clear();
        host.wakers.clear();
        host.set_exit(exit);
        self.check(id)?;
        let text = match exit {
            ProcessExit::Returned(Ok(())) => "status 0",
            ProcessExit::Returned(Err(error)) => error,
            ProcessExit::Killed => "killed",
        };
        self.trace.text(TraceKind::Exit, (id, &self.hosts[id].name), text);
        self.note_reminders(id);
        self.settle(id);
        Ok(())
    }

    /// The network of a host is gone, and all who share it with it.
    fn end_joined(&mut self, id: HostId) -> Result<(), TestbedFailure> {
        for other in (0..self.hosts.len() as u32).map(HostId) {
            if self.hosts[other].joined == Some(id) {
                self.end(other, &ProcessExit::Killed)?;
            }
        }
        Ok(())
    }

    pub(crate) fn set_paused(&mut self, id: HostId, is_paused: bool) {
        if let Some(process) = &mut self.hosts[id].process {
            process.is_paused = is_paused;
            if !is_paused {
                self.wake(id, self.now_ns);
            }
        }
    }

    pub(crate) fn power_off(&mut self, id: HostId) -> Result<(), TestbedFailure> {
        if !self.may_lose_power {
            return Err(
                self.broken(id, "it is switched off in a run that was to leave the power on")
            );
        }
        // What they had under way on folders of this disk ends before the disk does.
        self.joined(id).for_each(|host| host.disk.abandon());
        let host = &mut self.hosts[id];
        host.is_powered = false;
        host.disk.lose_power();
        self.end(id, &ProcessExit::Killed)?;
        self.end_joined(id)?;
        self.joined(id).for_each(|host| host.disk.lose_power());
        let host = &mut self.hosts[id];
        host.kernel.lock().wipe();
        host.wakers.clear();
        Ok(())
    }

    /// The hosts that share the network of this one.
    fn joined(&self, id: HostId) -> impl Iterator<Item = &SimulatedHost> {
        self.hosts.iter().filter(move |host| host.joined == Some(id))
    }

    pub(crate) fn unplug(&mut self, id: HostId) -> Result<(), TestbedFailure> {
        self.hosts[id].is_plugged = false;
        if self.hosts[id].process.is_none() {
            self.end_joined(id)?;
            self.hosts[id].kernel.lock().wipe();
        }
        Ok(())
    }

    pub(crate) fn mount(&mut self, id: HostId, mount: HostMount) {
        let new = || disk::files(mount.speed, true);
        let share = self.volumes.entry(mount.volume).or_insert_with(new);
        let host = &mut self.hosts[id];
        let random = host.random.branch();
        host.disk.mount(&mount.folder, share, &mount.inside, mount.speed, random);
    }

    pub(crate) fn bind(&mut self, id: HostId, folder: &str, of: HostId, inside: &str) {
        let (share, speed) = self.hosts[of].disk.own();
        let host = &mut self.hosts[id];
        let random = host.random.branch();
        host.disk.mount(folder, &share, inside, speed, random);
    }

    pub(crate) fn reset(&mut self, on: HostId, peer: HostId) -> Result<(), TestbedFailure> {
        let peers = &self.hosts[peer].addresses;
        self.hosts[on].kernel.lock().reset_connections(peers);
        self.run_if_woken(on)
    }
}
