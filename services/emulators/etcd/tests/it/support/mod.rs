//! Test members on loopback with in-memory disks.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use etcd_client::proto::{PbPutRequest, PbRangeRequest};
use squall_etcd::command::ReplicatedAction;
use squall_etcd::config::{ClusterState, Config};
use squall_etcd::consensus::{ConsensusError, GroupHandle, Member};
use squall_etcd::error::EtcdError;
use squall_host::disk::Disk;
use squall_host::output::StandardOutput;
use squall_host::{Host, ProcessSpec, Shutdown, Trigger};
use squall_testing::{OutputLines, TestDisk, free_port};
use tokio::task::JoinHandle;

/// A test member that can be restarted: its configuration, disk and log output.
pub(crate) struct TestMember {
    pub(crate) config: Config,
    pub(crate) disk: TestDisk,
    pub(crate) lines: OutputLines,
    pub(crate) running: Option<Running>,
}

pub(crate) struct Running {
    pub(crate) group: GroupHandle,
    pub(crate) task: JoinHandle<Result<(), ConsensusError>>,
    pub(crate) trigger: Trigger,
}

/// Creates the `count` members of a new cluster, without starting them.
pub(crate) fn new_cluster(count: usize) -> Vec<TestMember> {
    let ports: Vec<u16> = (0..count).map(|_| free_port()).collect();
    let url = |port: u16| format!("http://127.0.0.1:{port}");
    let initial: BTreeMap<String, Vec<String>> =
        ports.iter().enumerate().map(|(n, port)| (format!("m{n}"), vec![url(*port)])).collect();
    let place = |(n, port): (usize, &u16)| {
        new_member(&format!("m{n}"), *port, initial.clone(), ClusterState::New)
    };
    ports.iter().enumerate().map(place).collect()
}

/// Creates one member, without starting it.
pub(crate) fn new_member(
    name: &str,
    port: u16,
    initial_cluster: BTreeMap<String, Vec<String>>,
    initial_cluster_state: ClusterState,
) -> TestMember {
    let config = Config {
        name: name.to_owned(),
        data_dir: "/data".to_owned(),
        listen_peer: vec![SocketAddr::from((Ipv4Addr::LOCALHOST, port))],
        advertise_peer: vec![format!("http://127.0.0.1:{port}")],
        advertise_client: vec![format!("http://{name}:2379")],
        initial_cluster,
        initial_cluster_state,
        heartbeat: Duration::from_millis(20),
        election: Duration::from_millis(200),
        ..Config::read(&ProcessSpec::default()).unwrap()
    };
    TestMember { config, disk: TestDisk::default(), lines: OutputLines::default(), running: None }
}

impl TestMember {
    pub(crate) fn host(&self) -> Host {
        let real = Host::real();
        let disk = Disk::new(self.disk.clone());
        Host::new(&self.config.name, real.net, disk, StandardOutput::new(self.lines.clone()))
    }

    pub(crate) async fn try_start(&mut self) -> Result<(), ConsensusError> {
        let host = self.host();
        let (group, worker) = GroupHandle::start(&self.config, &host).await?;
        let (trigger, shutdown) = Shutdown::new();
        let task = tokio::spawn(worker.run(shutdown));
        self.running = Some(Running { group, task, trigger });
        Ok(())
    }

    pub(crate) async fn start(&mut self) {
        self.try_start().await.unwrap();
    }

    pub(crate) fn group(&self) -> &GroupHandle {
        &self.running.as_ref().unwrap().group
    }

    pub(crate) fn id(&self) -> u64 {
        self.group().status().member_id
    }

    /// Aborts the member's task, like SIGKILL.
    pub(crate) async fn kill(&mut self) {
        let running = self.running.take().unwrap();
        running.task.abort();
        let _ = running.task.await;
    }

    /// Waits for the member to exit, and returns its result.
    pub(crate) async fn ended(&mut self) -> Result<(), ConsensusError> {
        self.running.take().unwrap().task.await.unwrap()
    }
}

pub(crate) async fn start(places: &mut [TestMember]) {
    for place in places {
        place.start().await;
    }
}

pub(crate) fn put_action(key: &str, value: &str) -> ReplicatedAction {
    ReplicatedAction::Put(PbPutRequest {
        key: key.into(),
        value: value.into(),
        ..Default::default()
    })
}

pub(crate) async fn put(group: &GroupHandle, key: &str, value: &str) -> Result<i64, EtcdError> {
    let done = group.propose(put_action(key, value)).await?;
    Ok(done.revision)
}

/// Reads a key linearizably.
pub(crate) async fn get(group: &GroupHandle, key: &str) -> Result<Option<String>, EtcdError> {
    group.read_barrier().await?;
    Ok(peek(group, key))
}

/// Reads a key from the member's local store.
pub(crate) fn peek(group: &GroupHandle, key: &str) -> Option<String> {
    let request = PbRangeRequest { key: key.into(), ..Default::default() };
    let found = group.with_store(|store| store.range(&request)).unwrap();
    let kv = found.kvs.into_iter().next()?;
    Some(String::from_utf8(kv.value).unwrap())
}

/// Polls until the condition is true. Relies on the test runner's timeout.
pub(crate) async fn until(mut is_so: impl FnMut() -> bool) {
    while !is_so() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Waits until all running members agree on a leader, and returns its index.
pub(crate) async fn leader(places: &[TestMember]) -> usize {
    loop {
        let running = || places.iter().filter(|place| place.running.is_some());
        let leader = running().next().and_then(|place| place.group().status().leader);
        if let Some(leader) = leader
            && running().all(|place| place.group().status().leader == Some(leader))
            && let Some(at) =
                places.iter().position(|place| place.running.is_some() && place.id() == leader)
        {
            return at;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

pub(crate) fn names(members: &[Member]) -> Vec<&str> {
    let mut names: Vec<_> = members.iter().map(|member| &member.name[..]).collect();
    names.sort_unstable();
    names
}
