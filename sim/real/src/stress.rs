//! Busy loops in a container, under its own limits.

use squall_fault::cpu::CpuLoad;

/// The loops of a container as they were started.
#[derive(Default)]
pub struct SettledStress {
    is: Vec<CpuLoad>,
    /// The process group of each, by its number in the container.
    groups: Vec<String>,
}

impl SettledStress {
    /// Has these loops run in the place of those that do. `shell` gives a script to the container's `sh`, and returns what it
    /// prints. An error is a sentence for the user.
    pub async fn bring<F>(
        &mut self,
        wanted: Vec<CpuLoad>,
        shell: impl Fn(String) -> F,
    ) -> Result<(), String>
    where
        F: Future<Output = Result<String, String>>,
    {
        if self.is == wanted {
            return Ok(());
        }
        for group in std::mem::take(&mut self.groups) {
            shell(format!("kill -9 -{group} 2>/dev/null; :")).await?;
        }
        let each = wanted.iter().flat_map(|one| (0..one.workers).map(|_| one.load));
        let scripts: Vec<String> = each.map(busy).collect();
        self.is = wanted;
        for script in scripts {
            let said = shell(script).await;
            let group = said.map_err(|why| format!("a busy loop needs a `sh` there: {why}"))?;
            self.groups.push(group.trim().to_owned());
        }
        Ok(())
    }
}

/// Starts a loop that takes this share of a core, a tenth of a second at a time, and tells its process group.
fn busy(load: f64) -> String {
    let (on, off) = (load / 10.0, (1.0 - load) / 10.0);
    let pauses = if load < 1.0 {
        format!("while sleep {on:.3}; do kill -STOP $!; sleep {off:.3}; kill -CONT $!; done")
    } else {
        "wait".to_owned()
    };
    // Runtimes give each command a group of its own, and wait until nobody has its output any more.
    format!("(while :; do :; done & {pauses}) </dev/null >/dev/null 2>&1 & echo $$")
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::process::CommandExt;
    use std::process::Command;
    use std::time::{Duration, Instant};

    use squall_host::Mutex;

    use super::*;

    /// The processes of a group that live.
    fn members(group: &str) -> usize {
        let processes = fs::read_dir("/proc").unwrap().flatten();
        let is_one = |stat: &String| {
            let fields = stat.rsplit_once(") ").map(|(_, fields)| fields).unwrap_or_default();
            let mut fields = fields.split(' ');
            fields.next() != Some("Z") && fields.nth(1) == Some(group)
        };
        let stats = processes.filter_map(|one| fs::read_to_string(one.path().join("stat")).ok());
        stats.filter(is_one).count()
    }

    #[tokio::test]
    async fn loops_run_until_others_are_wanted() {
        let groups = Mutex::new(Vec::new());
        let groups = &groups;
        let shell = |script: String| async move {
            let run = Command::new("sh").arg("-c").arg(script).process_group(0).output();
            let said = String::from_utf8(run.unwrap().stdout).unwrap();
            groups.lock().extend(said.lines().map(str::to_owned));
            Ok(said)
        };
        let mut stress = SettledStress::default();
        let wanted = vec![CpuLoad { workers: 1, load: 1.0 }, CpuLoad { workers: 1, load: 0.5 }];
        stress.bring(wanted.clone(), shell).await.unwrap();
        let started = groups.lock().clone();
        assert_eq!(started.len(), 2);
        assert!(started.iter().all(|group| members(group) >= 2));
        stress.bring(wanted, shell).await.unwrap();
        assert_eq!(groups.lock().len(), 2, "they run already");
        stress.bring(vec![], shell).await.unwrap();
        // The kernel may take a moment to end what was killed.
        let begun = Instant::now();
        while started.iter().any(|group| members(group) > 0) {
            assert!(begun.elapsed() < Duration::from_secs(10), "they still run");
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    #[tokio::test]
    async fn a_container_without_a_shell_is_told() {
        let wanted = vec![CpuLoad { workers: 1, load: 1.0 }];
        let shell = async |_: String| Err("no such file".to_owned());
        let told = SettledStress::default().bring(wanted, shell).await;
        assert_eq!(told, Err("a busy loop needs a `sh` there: no such file".to_owned()));
    }
}
