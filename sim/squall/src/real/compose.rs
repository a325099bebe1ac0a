//! Writes the Compose file of the services of [`Test::service`](crate::Test::service) and
//! [`Test::image`](crate::Test::image), with the settings of [`Service`](crate::Service).

use std::{fs, io};

use serde_json::{Map, Value, json};
use squall_compose::{ComposeRestartPolicy, ComposeService, MountSource};
use squall_host::Diagnostic;
use tempfile::TempDir;

use crate::output;

pub(crate) const FILE: &str = "compose.yaml";

/// Returns the new directory of [`FILE`].
pub(crate) fn write(services: &[ComposeService]) -> Result<TempDir, Diagnostic> {
    let parent = output::directory().unwrap_or_else(std::env::temp_dir);
    let write = || -> io::Result<TempDir> {
        fs::create_dir_all(&parent)?;
        let temporary = TempDir::with_prefix_in("compose-", &parent)?;
        let directory = temporary.path();
        let mut all = Map::new();
        for service in services {
            let name = &service.name;
            let mut volumes = Vec::new();
            for (index, mount) in service.mounts.iter().enumerate() {
                let MountSource::Content(content) = &mount.value.source else { continue };
                fs::write(directory.join(format!("{name}-{index}")), content)?;
                volumes.push(format!("./{name}-{index}:{}:ro", mount.value.target));
            }
            all.insert(name.clone(), to_json(service, volumes));
        }
        let text = format!("{:#}", json!({"services": all}));
        fs::write(directory.join(FILE), text.replace('$', "$$"))?;
        Ok(temporary)
    };
    write()
        .map_err(|error| Diagnostic::new(format!("cannot write to {}: {error}", parent.display())))
}

fn to_json(service: &ComposeService, volumes: Vec<String>) -> Value {
    let mut value = json!({
        "image": service.image.as_ref().map_or("squall-test", |it| &it.value),
        "environment": service.environment,
        "volumes": volumes,
        "depends_on": Vec::from_iter(service.depends_on.iter().map(|it| &it.value.service)),
        "restart": if service.restart == ComposeRestartPolicy::Always { "always" } else { "no" },
        "deploy": {"replicas": service.replicas.value},
    });
    if let Some(cpus) = service.cpu_limit {
        value["cpus"] = cpus.into();
    }
    value
}
