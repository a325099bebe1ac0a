//! Implements `start: warm`: the system starts as if it had already run the day before.
//!
//! The first startup is simulated once. The files that the containers have written when they stop
//! are cached in the image store, keyed by all inputs. Each run starts with a copy.

use std::error::Error;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use squall_compose::daemon::{Compose, DaemonTiming};
use squall_compose::plan::{ComposePlan, ContainerPlan};
use squall_container::hosts::HostId;
use squall_engine::{Config, Control, LineStream, ProcessExit};
use squall_fault::Link;
use squall_host::Host;
use squall_host::disk::Disk;
use squall_host::launch::BoxError;
use squall_image::{ImageStore, UnpackedImage};
use squall_runner::journal::Journal;
use squall_runner::runner::serve_without_faults;
use squall_scenario::file::{CpuSettings, StartMode};
use squall_scenario::{PlannedSystem, Scenario, ScenarioPlan};
use tokio::time::sleep;
use xxhash_rust::xxh3::xxh3_128;

use crate::ContainerExec;
use crate::fingerprint::InputDigest;
use crate::platform::{PlatformOptions, SimulatedPlatform};
use crate::run::DAY;

/// The seed of the first startup.
pub(crate) const SEED: u64 = 0;

/// How long the system runs before its files are saved for a warm start. Services need this time to
/// initialize their databases.
const SETTLE: Duration = Duration::from_secs(10);

/// The cached files of a system's containers after its first startup.
pub(crate) struct WarmFiles(UnpackedImage);

/// The inputs of the first startup. The cache key covers all fields, and [`boot`] has no other
/// settings.
#[derive(Clone, Debug)]
struct BootInputs {
    plan: ComposePlan,
    link: Link,
    cpu: CpuSettings,
    epoch: Duration,
    startup_timeout: Duration,
    has_sdk: bool,
}

impl BootInputs {
    fn new(scenario: &Scenario, plan: &ComposePlan, has_sdk: bool) -> Self {
        let link = scenario.network;
        let cpu = scenario.cpu;
        let startup_timeout = scenario.system.startup_timeout;
        let epoch = scenario.system.start_time.unwrap_or_default().since_epoch() - DAY;
        Self { plan: plan.clone(), link, cpu, epoch, startup_timeout, has_sdk }
    }

    /// Returns the cache key: a hash of these settings, and of the files, images and programs of `plan`.
    fn key(&self, plan: &ScenarioPlan) -> Option<String> {
        let text = format!("{self:?} {}", InputDigest::new(plan)?.hash);
        Some(format!("{:032x}", xxh3_128(text.as_bytes())))
    }
}

/// Returns a system's cached files, simulating its first startup on a cache miss.
fn cached_files(
    plan: &ScenarioPlan,
    system: &ComposePlan,
    exec: ContainerExec,
) -> Result<UnpackedImage, Box<dyn Error>> {
    let inputs = BootInputs::new(&plan.scenario, system, plan.provides_sdk());
    let key =
        inputs.key(plan).ok_or("the mounted directories have too many files to detect a change")?;
    let store = ImageStore::open(ImageStore::default_directory(), ImageStore::SIZE_MAX_BYTES)?;
    let name = format!("files of {}", system.project);
    store.add(&key, &name, "", |root| boot(inputs.clone(), exec, root))
}

/// Simulates a system's first startup, one day before the run, and saves its files. Returns their
/// size in bytes.
fn boot(inputs: BootInputs, exec: ContainerExec, root: &Path) -> Result<u64, Box<dyn Error>> {
    let BootInputs { plan, link, cpu, epoch, startup_timeout, has_sdk } = inputs;
    let prefix = plan.prefix();
    let journal = Arc::new(Journal::new());
    let messages = journal.clone();
    let config = Config {
        epoch,
        link,
        prefix,
        may_lose_power: false,
        reader: Box::new(move |host, line| {
            if let LineStream::Message(id) = line.stream {
                let at = Duration::from_nanos(line.at_ns);
                messages.record_message(at, host, id, &line.text, None);
            }
        }),
        ..Config::default()
    };

    let options = PlatformOptions {
        seed: SEED,
        cpu,
        has_sdk,
        command_words: crate::command_words::from_compose(&plan),
        ..PlatformOptions::default()
    };

    let root = root.to_owned();
    let outcome = squall_engine::run(config, async move |control| {
        let platform =
            Arc::new(SimulatedPlatform::new(control.clone(), exec, journal.clone(), options));
        if has_sdk {
            tokio::spawn(serve_without_faults(journal, platform.clone()));
        }
        let compose =
            Compose::new(plan, platform.clone(), DaemonTiming::new(startup_timeout, SEED));
        crate::docker_api::start(&platform, &compose);

        compose.up().await?;
        sleep(SETTLE).await;
        let containers = compose.containers();
        for (container, ..) in containers.iter().rev() {
            compose.stop(&container.name).await?;
        }

        let mut size_bytes = 0;
        for (container, host, ..) in containers {
            let into = root.join(&container.name);
            size_bytes += run_on_host(&control, host, move |host| {
                Box::pin(save_container(host, container, into))
            })
            .await?;
        }
        Ok::<u64, String>(size_bytes)
    });

    let outcome = outcome.map_err(|error| format!("{}: {}", error.host, error.what))?;
    Ok(outcome.value?)
}

impl WarmFiles {
    /// Returns the files for a plan that requests a warm start, and notes how the run starts.
    pub(crate) fn load(
        plan: &ScenarioPlan,
        exec: ContainerExec,
        journal: &Journal,
    ) -> Option<Self> {
        let PlannedSystem::Compose(system) = &plan.cluster else { return None };
        if plan.scenario.system.start != StartMode::Warm {
            return None;
        }
        let files = cached_files(plan, system, exec);
        journal.add_note(match &files {
            Ok(_) => "warm start: the system's first startup is not tested".to_owned(),
            Err(error) => format!(
                "cold start, because the files of the first startup cannot be cached: {error}"
            ),
        });
        files.ok().map(Self)
    }

    /// Restores the files of each container, before any container starts.
    pub(crate) async fn restore(&self, control: &Control, compose: &Compose) -> Result<(), String> {
        for (container, host, ..) in compose.containers() {
            let from = self.0.root.join(&container.name);
            let mut files = Vec::new();
            read_all(&from.join("disk"), "", &mut files).map_err(|error| error.to_string())?;
            control.install_files(host, files);
            if container.service.implementation.is_real() {
                let restore = |host: Host| -> BoxFuture<'static, Result<(), BoxError>> {
                    Box::pin(async move { Ok(squall_guest::restore(&host, &from)?) })
                };
                run_on_host(control, host, restore).await?;
            }
        }
        Ok(())
    }
}

/// Runs a task on a host that has no running process.
async fn run_on_host<T: Send + 'static>(
    control: &Control,
    host: HostId,
    task: impl FnOnce(Host) -> BoxFuture<'static, Result<T, BoxError>> + Send + 'static,
) -> Result<T, String> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    control.start(host, move |handle, _| {
        Box::pin(async move {
            let _ = sender.send(task(handle).await?); // the receiver is read after the process exits
            Ok(())
        })
    });
    match control.exit(host).await {
        ProcessExit::Returned(result) => result?,
        ProcessExit::Killed => return Err("the host was powered off".to_owned()),
    }
    receiver.await.map_err(|error| error.to_string())
}

/// Saves a container's files to a local directory: those on the simulated disk, and those of a
/// guest.
async fn save_container(
    host: Host,
    container: ContainerPlan,
    into: PathBuf,
) -> Result<u64, BoxError> {
    let mut size_bytes = save_disk(&host.disk, &into.join("disk")).await?;
    if container.service.implementation.is_real() {
        size_bytes += squall_guest::save(&host, &into)?;
    }
    Ok(size_bytes)
}

async fn save_disk(disk: &Disk, into: &Path) -> io::Result<u64> {
    let mut size_bytes = 0;
    let mut directories = vec![String::new()];
    while let Some(directory) = directories.pop() {
        fs::create_dir_all(into.join(&directory))?;
        for name in disk.list(&format!("/{directory}")).await? {
            if name == ".." {
                return Err(io::Error::other("a file is named `..`"));
            }
            let path = if directory.is_empty() { name } else { format!("{directory}/{name}") };
            match disk.read(&format!("/{path}")).await {
                Ok(content) => {
                    fs::write(into.join(path), &content)?;
                    size_bytes += content.len() as u64;
                }
                Err(_) => directories.push(path), // without a disk fault, only directories are unreadable
            }
        }
    }
    Ok(size_bytes)
}

/// Reads all files under a directory, with their paths relative to it.
fn read_all(directory: &Path, inside: &str, files: &mut Vec<(String, Bytes)>) -> io::Result<()> {
    let entries: io::Result<Vec<_>> = fs::read_dir(directory)?.collect();
    let mut entries = entries?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let path = format!("{inside}/{}", entry.file_name().to_string_lossy());
        if entry.file_type()?.is_dir() {
            read_all(&entry.path(), &path, files)?;
        } else {
            files.push((path, fs::read(entry.path())?.into()));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use squall_host::{Diagnostics, ProcessSpec, Program, ProgramInfo};

    use super::*;

    fn idle(_: &ProcessSpec) -> Result<Program, Diagnostics> {
        Ok(Program::new(ProgramInfo::default(), |_, _| std::future::pending::<io::Result<()>>()))
    }

    #[test]
    fn cache_key_depends_on_the_settings_and_the_compose_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("scenario.yaml");
        let text = "scenario: test
system: {compose: compose.yaml, use: {test/web: web}}
phases: [{phase: one, for: 1s}]";
        fs::write(&path, text).unwrap();
        let key_with = |keys: &str, change: fn(&mut Scenario)| {
            let compose =
                format!("services: {{db: {{image: test/web}}, web: {{image: test/web, {keys}}}}}");
            fs::write(directory.path().join("compose.yaml"), compose).unwrap();
            let plan =
                ScenarioPlan::open(&path, &crate::programs([("web", idle)], |_| Ok(()))).unwrap();
            let PlannedSystem::Compose(system) = &plan.cluster else { unreachable!() };
            let mut scenario = Scenario::clone(&plan.scenario);
            change(&mut scenario);
            BootInputs::new(&scenario, system, false).key(&plan).unwrap()
        };
        let unchanged = key_with("", |_| {});
        assert_eq!(key_with("", |_| {}), unchanged);
        assert_ne!(key_with("", |it| it.network.latency += Duration::from_millis(1)), unchanged);
        assert_ne!(key_with("", |it| it.cpu.cores += 1), unchanged);
        for keys in [
            "depends_on: [db]",
            "healthcheck: {test: [CMD, 'true']}",
            "post_start: [{command: ['true']}]",
        ] {
            assert_ne!(key_with(keys, |_| {}), unchanged, "{keys}");
        }
    }
}
