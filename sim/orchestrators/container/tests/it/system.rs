//! Plans systems with a given set of local images and installed programs.

use std::collections::BTreeMap;
use std::fs;

use squall_compose::plan::ComposePlan;
use squall_compose::{self as compose, ComposeOptions};
use squall_container::values::normalize_shell;
use squall_container::{
    ContainerImplementation, ImageUnavailable, LocalImage, PlanningContext, WantedImage,
};
use squall_host::launch::ProgramLoader;
use squall_host::{Diagnostic, Diagnostics, Files, ProcessSpec, Program, ProgramInfo};
use squall_kubernetes::{self as kubernetes, KubePlan};

/// The local machine and the scenario settings with which a system is planned.
#[derive(Clone, Copy, Default)]
pub(crate) struct Setup {
    pub(crate) images: Option<Result<(), &'static str>>,
    pub(crate) installed: &'static [&'static str],
    pub(crate) programs: &'static [(&'static str, &'static str)],
    /// The project's files, as (name, text).
    pub(crate) files: &'static [(&'static str, &'static str)],
}

impl Setup {
    pub(crate) fn emulated() -> Self {
        Self { programs: &[("*", "emulator")], ..Self::default() }
    }

    pub(crate) fn with_images(self) -> Self {
        Self { images: Some(Ok(())), ..self }
    }

    /// Plans a Compose file with these `services`, given as the entries of a flow mapping.
    pub(crate) fn compose(self, services: &str) -> Result<ComposePlan, Diagnostics> {
        let directory = tempfile::tempdir().unwrap();
        for (name, text) in self.files {
            fs::write(directory.path().join(name), text).unwrap();
        }
        let file = directory.path().join("compose.yaml").display().to_string();
        let text = format!("services: {{{services}}}");
        let project =
            compose::read_text(&file, &text, &BTreeMap::new(), &ComposeOptions::default());
        self.with_context(|context| compose::plan::plan(&project?, context))
    }

    pub(crate) fn kubernetes(self, manifests: &str) -> Result<KubePlan, Diagnostics> {
        let manifests = kubernetes::read_text("a.yml", manifests).unwrap();
        self.with_context(|context| kubernetes::plan::plan(&manifests, context))
    }

    /// Returns the implementation of each Compose service, separated by spaces.
    pub(crate) fn programs(self, services: &str) -> String {
        let plan = self.compose(services).unwrap_or_else(|errors| panic!("{errors}"));
        let names = plan.services.iter().map(|service| match &service.implementation {
            ContainerImplementation::Image(_) => "image",
            ContainerImplementation::Installed => "installed",
            other => other.program(),
        });
        Vec::from_iter(names).join(" ")
    }

    fn with_context<T>(self, plan: impl FnOnce(&PlanningContext<'_>) -> T) -> T {
        let find = |_: &WantedImage| match self.images {
            Some(Ok(())) => Ok(LocalImage::new("/nonexistent", "{}")),
            Some(Err(reason)) => Err(ImageUnavailable::Broken(reason.to_owned())),
            None => Err(ImageUnavailable::Absent("pull it".to_owned())),
        };
        let load = |name: &str| match name {
            "etcd" | "patroni" => crate::common::find("nginx"),
            "run" if self.images.is_some() => {
                let load = crate::common::find(name)?;
                Some(
                    (move |_: &ProcessSpec| {
                        load.load(&ProcessSpec { files: Files::none(), ..ProcessSpec::default() })
                    })
                    .into(),
                )
            }
            _ => find_program(name, self.installed),
        };
        let programs = self.programs.iter().map(|(key, name)| ((*key).to_owned(), (*name).into()));
        plan(&PlanningContext {
            programs: &programs.collect(),
            load: &load,
            check_command: &|command| {
                let is_supported = !command.join(" ").contains("unsupported");
                is_supported.then_some(()).ok_or_else(String::new)
            },
            images: &find,
            is_real_platform: false,
        })
    }
}

/// Finds a program loader, assuming that only the `installed` real programs exist.
fn find_program(name: &str, installed: &'static [&'static str]) -> Option<ProgramLoader> {
    if name != "run" {
        return crate::common::find(name);
    }
    let load = move |spec: &ProcessSpec| -> Result<Program, Diagnostics> {
        let program = spec.args.first().cloned().unwrap_or_default();
        if installed.contains(&&*program) {
            Ok(Program::new(ProgramInfo::default(), |_, _| {
                std::future::pending::<Result<(), std::io::Error>>()
            }))
        } else {
            let message = format!("this machine has no program `{program}`");
            Err(Diagnostic::new(message).help("INSTALL").into())
        }
    };
    Some(load.into())
}

#[test]
fn unparsable_dockerfile_is_an_error_only_without_the_image() {
    let setup = Setup { files: &[("Dockerfile", "# no instructions\n")], ..Setup::default() };
    let stubbed = Setup { programs: &[("a", "stub")], ..setup };
    assert!(stubbed.compose("a: {build: .}").unwrap_err().to_string().contains("no FROM"));
    assert_eq!(setup.with_images().programs("a: {build: .}"), "image");
}

#[test]
fn options_and_config_files_go_to_the_entrypoint_of_the_image() {
    let setup = Setup {
        installed: &["nats-server", "redis-server", "sh"],
        programs: &[("a", "installed")],
        files: &[("a.conf", "port: 4222\n")],
        ..Setup::default()
    };
    for (image, command, expected) in [
        ("nats", "[-c, a.conf]", "nats-server -c a.conf"),
        ("nats", "[--config, /a.conf, -js]", "nats-server --config /a.conf -js"),
        ("redis", "[/a.conf]", "redis-server /a.conf --protected-mode no"),
    ] {
        let service =
            format!("a: {{image: {image}, command: {command}, volumes: ['./a.conf:/a.conf']}}");
        assert_eq!(setup.compose(&service).unwrap().services[0].launch.args.join(" "), expected);
    }
}

#[test]
fn shell_options_are_accepted_in_any_order() {
    for (command, expected) in [
        ("sh -exc 'a; b' name", "sh|-ec|a; b|name"),
        ("/bin/sh -c -e 'a; b'", "/bin/sh|-ec|a; b"),
        ("bash -x -c -- 'a; b'", "bash|-c|a; b"),
        ("bash -euo pipefail -c a", "bash|-ec|set -u; set -o pipefail; a"),
        ("bash -lc a", "bash|-lc|a"),
        ("sh -x /a.sh", "sh|-x|/a.sh"),
        ("nats -c -e", "nats|-c|-e"),
    ] {
        let words = squall_container::values::split_args(command).unwrap();
        assert_eq!(normalize_shell(&words).join("|"), expected);
    }
    let plan = Setup::emulated().compose("a: {image: busybox, command: [/bin/sh, -c, -e, 'a; b']}");
    assert_eq!(plan.unwrap().services[0].launch.args, ["/bin/sh", "-ec", "a; b"]);
}
