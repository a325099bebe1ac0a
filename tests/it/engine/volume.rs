//! Volumes that several hosts mount.

use std::time::Duration;

use bytes::Bytes;
use squall_engine::{Config, Control, HostId, HostMount, HostSpec, run};
use squall_fault::disk::DiskSpeed;
use squall_host::disk::Disk;
use tokio::time::Instant;

use super::common::on_disk;

const FAR: DiskSpeed = DiskSpeed {
    operation: Duration::from_millis(3),
    sync: Duration::from_millis(5),
    bytes_per_second: None,
    capacity_bytes: 1 << 20,
};

fn host(control: &Control, name: &str, directory: &str, inside: &str) -> HostId {
    let id = control.add_host(HostSpec { name: name.to_owned(), ..HostSpec::default() });
    control.mount(
        id,
        HostMount {
            directory: directory.to_owned(),
            volume: "volume".to_owned(),
            inside: inside.to_owned(),
            speed: Some(FAR),
        },
    );
    id
}

fn simulate<T, F, Fut>(root_task: F) -> T
where
    T: Send + 'static,
    F: FnOnce(Control) -> Fut + Send + 'static,
    Fut: Future<Output = T> + Send + 'static,
{
    seeded(1, root_task)
}

fn seeded<T, F, Fut>(seed: u64, root_task: F) -> T
where
    T: Send + 'static,
    F: FnOnce(Control) -> Fut + Send + 'static,
    Fut: Future<Output = T> + Send + 'static,
{
    let config = Config { seed, ..Config::default() };
    run(config, root_task).unwrap().value
}

async fn write(disk: Disk, path: &'static str, text: &'static str) -> std::io::Result<()> {
    disk.append(path, Bytes::from_static(text.as_bytes())).await
}

#[test]
fn hosts_share_volume_at_different_mount_points() {
    simulate(async move |control: Control| {
        let one = host(&control, "one", "/nfs", "/");
        let other = host(&control, "other", "/home/shared", "/");
        on_disk(&control, one, |disk| write(disk, "/nfs/sub/file", "text")).await.unwrap();
        let (read, names, own) = on_disk(&control, other, async move |disk| {
            let read = disk.read("/home/shared/sub/file").await.unwrap();
            let names = disk.list("/home/shared").await.unwrap();
            (read, names, disk.read("/nfs/sub/file").await)
        })
        .await;
        assert_eq!((&read[..], names), (&b"text"[..], vec!["sub".to_owned()]));
        assert!(own.is_err(), "the file must not exist on the local disk");
    });
}

#[test]
fn mount_can_expose_volume_subdirectory() {
    simulate(async move |control: Control| {
        let one = host(&control, "one", "/a", "/");
        let other = host(&control, "other", "/b", "/sub");
        on_disk(&control, one, |disk| write(disk, "/a/sub/file", "text")).await.unwrap();
        let read = on_disk(&control, other, async move |disk| disk.read("/b/file").await).await;
        assert_eq!(&read.unwrap()[..], b"text");
    });
}

#[test]
fn volume_data_survives_loss_of_writing_host() {
    // The data that survives a power loss depends on the seed.
    for seed in 0..20 {
        seeded(seed, assert_volume_survives);
    }
}

async fn assert_volume_survives(control: Control) {
    let one = host(&control, "one", "/nfs", "/");
    // Neither the file nor its directory entry is synced.
    on_disk(&control, one, |disk| write(disk, "/nfs/file", "text")).await.unwrap();
    on_disk(&control, one, |disk| write(disk, "/own", "text")).await.unwrap();
    control.power_off(one);
    control.power_on(one);
    control.retain_on_disk(one, Vec::new());
    let [far, own] = on_disk(&control, one, async move |disk| {
        [disk.read("/nfs/file").await, disk.read("/own").await]
    })
    .await;
    assert_eq!(&far.unwrap()[..], b"text");
    assert!(own.is_err());
    control.power_off(one);
    let late = host(&control, "late", "/nfs", "/");
    let read = on_disk(&control, late, async move |disk| disk.read("/nfs/file").await).await;
    assert_eq!(&read.unwrap()[..], b"text");
}

#[test]
fn volume_latency_does_not_affect_local_disk() {
    simulate(async move |control: Control| {
        let one = host(&control, "one", "/nfs", "/");
        let times = on_disk(&control, one, async move |disk| {
            let from = Instant::now();
            let far = async {
                write(disk.clone(), "/nfs/file", "text").await.unwrap();
                disk.sync("/nfs/file").await.unwrap();
                from.elapsed()
            };
            let near = async {
                write(disk.clone(), "/own", "text").await.unwrap();
                from.elapsed()
            };
            tokio::join!(far, near)
        })
        .await;
        assert_eq!(times, (Duration::from_millis(8), Duration::ZERO));
    });
}

#[test]
fn rename_across_disks_fails_with_exdev() {
    simulate(async move |control: Control| {
        let one = host(&control, "one", "/nfs", "/");
        let [across, within] = on_disk(&control, one, async move |disk| {
            write(disk.clone(), "/nfs/a", "text").await.unwrap();
            [disk.rename("/nfs/a", "/a").await, disk.rename("/nfs/a", "/nfs/b").await]
        })
        .await;
        let error = across.unwrap_err();
        assert_eq!(error.kind(), std::io::ErrorKind::CrossesDevices);
        within.unwrap();
    });
}
