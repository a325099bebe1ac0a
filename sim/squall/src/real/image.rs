//! Runs the programs of a test in containers.
//!
//! A program may be a closure, so only the test executable has it. The image is therefore that executable
//! with its shared libraries. A container runs the same test, which starts one program in place of a run.
//! The image also has the binaries of the guests, and their working directories without credentials.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use squall_host::launch::SourceFile;
use squall_host::{Diagnostic, Diagnostics};
use squall_scenario::{ImageReplacement, PlannedSystem, ScenarioPlan, Secrets};
use squall_service::process;
use squall_testbed::{PlannedRun, Project, Request, Target, Testbed};

use crate::{Guest, Test, output, program};

/// The first arguments after `--`. libtest treats all of those as filters, which match no test.
const SERVE: &str = "squall-serve";
const EXEC: &str = "squall-exec";

/// Imports the executables that follow the name of the image, and the NUL-terminated paths on stdin.
const IMPORT: &str = r#"
image=$1; shift
docker image rm "$image" >/dev/null 2>&1 || true # an interrupted test leaves its image
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"
mkdir --mode 1777 "$root/tmp"
# Status 1 is for a file that has changed.
{ tar --create --ignore-failed-read --no-recursion --null --files-from - || [ $? = 1 ]; } |
    tar --extract --directory "$root"
for path; do
    if [ -f "$path" ]; then
        { echo "$path"; { ldd "$path" 2>/dev/null || true; } | sed -n 's|^[^/]*\(/.*\) (0x.*|\1|p'; } |
            tar --create --dereference --files-from - | tar --extract --directory "$root"
    fi
done
tar --create --directory "$root" . | docker import - "$image""#;

/// Starts a guest in its working directory and with its variables.
const ENV: &str = "/usr/bin/env";

/// A TLS client may not start without them.
const CERTIFICATES: &str = "/etc/ssl/certs/ca-certificates.crt";

/// A larger file is not searched for a private key.
const KEY_BYTES_MAX: u64 = 64 << 10;

/// An image that is removed on drop.
pub(crate) struct TestImage {
    /// Empty if the test has no programs, and therefore no image.
    replacements: Vec<ImageReplacement>,
}

impl TestImage {
    /// Builds the image for a testbed of a real platform.
    pub(crate) fn of(test: &Test, testbed: &Testbed) -> Result<Self, Diagnostics> {
        let request = Request { target: Target::Simulation, findings: None, ..testbed.request() };
        Self::build(test, Project::read(request)?.base())
    }

    /// Makes a run and its controls use the image. The controls are those of `first`, if there is an earlier run.
    pub(crate) fn apply(&self, run: &mut PlannedRun, first: Option<&PlannedRun>) {
        run.plan.image_replacements.clone_from(&self.replacements);
        *run = run.clone().with_controls_of(first.unwrap_or(run));
    }

    /// Builds the image for the containers that run a program of `test` in the simulated `plan`.
    fn build(test: &Test, plan: &ScenarioPlan) -> Result<Self, Diagnostics> {
        let error =
            |why: String| Diagnostic::new(format!("cannot build the image of the test: {why}"));
        let path = std::env::current_exe().map_err(|it| error(it.to_string()))?;
        let image = format!("squall-test:{}", path.file_name().unwrap_or_default().display());
        let path = path.display().to_string();
        let name = output::test_name()
            .ok_or_else(|| error("it must run on the thread of a #[test]".to_owned()))?;
        let start = [&path, "--exact", &name, "--include-ignored", "--nocapture", "--quiet", "--"];
        let command =
            |words: &[&str]| Vec::from_iter(start.iter().chain(words).map(ToString::to_string));

        let mut replacements = Vec::new();
        let mut paths = BTreeSet::from([path.clone()]);
        let mut files = BTreeSet::new();
        for Container { unit, name, program, args, settings } in containers(plan) {
            let command_line = if test.programs.contains_key(program) {
                [command(&[SERVE, program]), args.to_vec()].concat()
            } else if let Some((guest, executable)) = test.binary(settings) {
                let directory = canonical(&program::directory(guest));
                paths.extend([ENV, CERTIFICATES, &executable].map(str::to_owned));
                add_directory(Path::new(&directory), &plan.secrets, &mut files);

                let mut words = vec![ENV.to_owned(), format!("--chdir={directory}")];
                words.extend(guest.env.iter().map(|(name, value)| format!("{name}={value}")));
                words.push(executable);
                words.extend(guest.command[1..].iter().map(|it| it.value.clone()));
                words
            } else {
                continue;
            };
            replacements.push(ImageReplacement {
                unit: unit.to_owned(),
                container: name.to_owned(),
                image: image.clone(),
                command: command_line,
                exec: command(&[EXEC]),
            });
        }

        if !replacements.is_empty() {
            let mut words = vec!["bash", "-eo", "pipefail", "-c", IMPORT, "import", &image];
            words.extend(paths.iter().map(String::as_str));
            let files = String::from_iter(files.iter().map(|it| format!("{}\0", it.display())));
            squall_subprocess::run(&words, &files).map_err(|it| error(it.reason))?;
        }
        Ok(Self { replacements })
    }
}

impl Drop for TestImage {
    fn drop(&mut self) {
        if let Some(ImageReplacement { image, .. }) = self.replacements.first() {
            // The next run removes an image that remains.
            drop(squall_subprocess::run(&["docker", "image", "rm", image], ""));
        }
    }
}

impl Test {
    /// Returns the guest that has the `settings` of a container, and its executable. A program from `PATH`,
    /// such as an interpreter, runs from the container's own image.
    fn binary(&self, settings: Option<&SourceFile>) -> Option<(&Guest, String)> {
        let (_, guest) = self.guests.iter().find(|(name, _)| {
            let own = self.scenario.system.implementations[*name].settings.as_ref();
            own.zip(settings).is_some_and(|(own, it)| squall_yaml::excerpt(own) == *it.content)
        })?;
        Some((guest, canonical(&program::executable(guest)?)))
    }

    /// Fails if this test function has already run a test with programs, because containers would use those.
    pub(crate) fn check_first_programs(&self) -> Result<(), Diagnostics> {
        thread_local! {
            static HAS_RUN: Cell<bool> = const { Cell::new(false) }; // per thread: libtest gives each test its own
        }
        if !HAS_RUN.replace(true) || self.programs.is_empty() {
            return Ok(());
        }
        let error = Diagnostic::new(
            "on a real platform, a test function can run only one `Test` with programs",
        );
        Err(error.help("move each additional `Test` to its own function").into())
    }

    /// In a container of a [`TestImage`], runs a program or a health check, and exits.
    pub(crate) fn serve_if_in_container(&self) {
        let args = std::env::args_os().map(|it| it.to_string_lossy().into_owned());
        let args = Vec::from_iter(args.skip_while(|it| it != "--").skip(1));
        let Some((mode, args)) =
            args.split_first().filter(|(it, _)| [SERVE, EXEC].contains(&it.as_str()))
        else {
            return;
        };
        #[cfg(any(feature = "docker", feature = "kubernetes"))]
        process::log_to_stderr();
        let main = async {
            if mode == EXEC {
                return process::exec(args).await;
            }
            let (name, args) = args.split_first().expect("the name of a program");
            let (_, loader) = self.programs.get(name).expect("the program of the first test");
            process::serve(name, |spec| loader.load(spec), args).await
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        std::process::exit(runtime.expect("a runtime").block_on(main).into());
    }
}

/// Adds a canonical directory and its entries, except for build directories and credentials. Symlinks
/// are not followed, because they may lead to either.
fn add_directory(directory: &Path, secrets: &Secrets, files: &mut BTreeSet<PathBuf>) {
    files.insert(directory.to_owned());
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let path = entry.path();
        let Ok(metadata) = entry.metadata() else { continue };
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_private =
            name.starts_with('.') || name.ends_with(".env") || secrets.is_source(&path);
        let is_key =
            || metadata.is_file() && metadata.len() <= KEY_BYTES_MAX && has_private_key(&path);
        if is_private || is_key() {
            continue;
        }
        if !metadata.is_dir() {
            files.insert(path);
        } else if !path.join("CACHEDIR.TAG").exists() {
            add_directory(&path, secrets, files);
        }
    }
}

fn has_private_key(path: &Path) -> bool {
    fs::read_to_string(path).is_ok_and(|text| text.contains("PRIVATE KEY-----"))
}

/// Resolves `..`, which `tar` would remove together with what precedes it.
fn canonical(path: &Path) -> String {
    path.canonicalize().as_deref().unwrap_or(path).display().to_string()
}

struct Container<'a> {
    unit: &'a str,
    /// The name within a pod.
    name: &'a str,
    program: &'a str,
    args: &'a [String],
    settings: Option<&'a SourceFile>,
}

fn containers(plan: &ScenarioPlan) -> Vec<Container<'_>> {
    match &plan.cluster {
        PlannedSystem::Compose(system) => {
            let all = system.services.iter().map(|it| Container {
                unit: &it.name,
                name: "",
                program: it.implementation.program(),
                args: &it.launch.args,
                settings: it.launch.settings.as_ref(),
            });
            all.collect()
        }
        PlannedSystem::Kubernetes(system, _) => {
            let all = system.workloads.iter().flat_map(|workload| {
                workload.template.all_containers().map(|it| Container {
                    unit: &workload.name,
                    name: &it.name,
                    program: it.implementation.program(),
                    args: &it.args,
                    settings: it.settings.as_ref(),
                })
            });
            all.collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_has_no_credentials_of_the_working_directory() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().canonicalize().unwrap();
        let compose = "services: {a: {image: a, env_file: settings}}\nsecrets: {s: {file: conf/s}}";
        for (name, text) in [
            ("compose.yaml", compose),
            ("conf/app.toml", ""),
            (".env", ""),
            ("conf/.env.local", ""),
            ("conf/prod.env", ""),
            (".aws/credentials", ""),
            ("settings", "A=b"),
            ("conf/s", "b"),
            ("conf/tls", "-----BEGIN EC PRIVATE KEY-----"),
            ("target/CACHEDIR.TAG", ""),
        ] {
            fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
            fs::write(root.join(name), text).unwrap();
        }
        std::os::unix::fs::symlink(".aws", root.join("link")).unwrap();

        let secrets = Secrets::of_file(&root.join("compose.yaml"), &Default::default());
        let mut files = BTreeSet::new();
        add_directory(&root, &secrets, &mut files);
        let expected = ["", "compose.yaml", "conf", "conf/app.toml", "link"];
        assert_eq!(files, BTreeSet::from(expected.map(|name| root.join(name))));
    }
}
