//! Runs the programs of a test in containers.
//!
//! A program may be a closure, so only the test executable has it. The image is therefore that executable
//! with its shared libraries. A container runs the same test, which starts one program in place of a run.

use std::cell::Cell;

use squall_host::{Diagnostic, Diagnostics};
use squall_scenario::{ImageReplacement, PlannedSystem, ScenarioPlan};
use squall_service::process;

use crate::{Test, output};

/// The first arguments after `--`. libtest treats all of those as filters, which match no test.
const SERVE: &str = "squall-serve";
const EXEC: &str = "squall-exec";

/// Imports the executable `$1` and its libraries as the image `$2`.
const IMPORT: &str = r#"
docker image rm "$2" >/dev/null 2>&1 # an interrupted test leaves its image
ldd "$1" | sed -n 's|^[^/]*\(/.*\) (0x.*|\1|p' | tar --create --dereference --files-from - "$1" | docker import - "$2""#;

/// An image that is removed on drop.
pub(super) struct TestImage {
    /// Empty if the test has no programs, and therefore no image.
    pub(super) replacements: Vec<ImageReplacement>,
}

impl TestImage {
    /// Builds the image for the containers that run a program of `test` in the simulated `plan`.
    pub(super) fn build(test: &Test, plan: &ScenarioPlan) -> Result<Self, Diagnostics> {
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
        for (unit, container, program, args) in containers(plan) {
            // A guest is an unmodified program, so it runs from its own image.
            if test.programs.contains_key(program) && !test.guests.contains(program) {
                replacements.push(ImageReplacement {
                    unit: unit.to_owned(),
                    container: container.to_owned(),
                    image: image.clone(),
                    command: [command(&[SERVE, program]), args.to_vec()].concat(),
                    exec: command(&[EXEC]),
                });
            }
        }
        if !replacements.is_empty() {
            squall_subprocess::run(
                &["bash", "-o", "pipefail", "-c", IMPORT, "import", &path, &image],
                "",
            )
            .map_err(|it| error(it.reason))?;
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

/// Returns the unit, the name within a pod, the program and the arguments of each container.
fn containers(plan: &ScenarioPlan) -> Vec<(&str, &str, &str, &[String])> {
    match &plan.cluster {
        PlannedSystem::Compose(system) => {
            let services = system.services.iter();
            services
                .map(|it| (&*it.name, "", it.implementation.program(), &*it.launch.args))
                .collect()
        }
        PlannedSystem::Kubernetes(system, _) => {
            let all = system.workloads.iter().flat_map(|workload| {
                let containers = workload.template.all_containers();
                containers
                    .map(|it| (&*workload.name, &*it.name, it.implementation.program(), &*it.args))
            });
            all.collect()
        }
    }
}
