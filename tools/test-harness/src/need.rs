//! The definition of a need, and the instructions for meeting it.

use std::collections::BTreeSet;

const PERMISSION_HELP: &str =
    "allow namespaces and ptrace: start a container with `--privileged`, \
    or set the sysctls
        kernel.unprivileged_userns_clone=1 kernel.apparmor_restrict_unprivileged_userns=0
        user.max_user_namespaces=10000 kernel.yama.ptrace_scope=1
        (on arm64, guests also need Linux 6.12 or later)";

/// A precondition of a test. It has a unique name, and a probe that returns true if it is met.
pub struct Need {
    pub(crate) kind: Kind,
    pub(crate) name: &'static str,
    pub(crate) probe: fn() -> bool,
}

impl Need {
    /// A Debian package.
    pub const fn debian(name: &'static str, probe: fn() -> bool) -> Self {
        Self { kind: Kind::Debian, name, probe }
    }

    /// A conda-forge package.
    pub const fn conda(name: &'static str, probe: fn() -> bool) -> Self {
        Self { kind: Kind::Conda, name, probe }
    }

    /// A permission to use namespaces or ptrace.
    pub const fn permission(name: &'static str, probe: fn() -> bool) -> Self {
        Self { kind: Kind::Permission, name, probe }
    }

    /// A property of the user or the CPU. `SQUALL_TEST_NO_SKIPS` does not apply to it.
    pub const fn machine(name: &'static str, probe: fn() -> bool) -> Self {
        Self { kind: Kind::Machine, name, probe }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Debian,
    Conda,
    Permission,
    Machine,
}

/// Returns one indented instruction for each kind of need.
pub(crate) fn instructions(needs: &[&Need]) -> String {
    let instruction = |kind| {
        let names = needs.iter().filter(|need| need.kind == kind).map(|need| need.name);
        let names = Vec::from_iter(BTreeSet::from_iter(names));
        let text = match kind {
            Kind::Debian => format!("apt-get install {}", names.join(" ")),
            Kind::Conda => format!("micromamba install -c conda-forge {}", names.join(" ")),
            Kind::Permission => PERMISSION_HELP.to_owned(),
            Kind::Machine => format!("run with {}", names.join(" and ")),
        };
        format!("    {text}\n")
    };
    BTreeSet::from_iter(needs.iter().map(|need| need.kind)).into_iter().map(instruction).collect()
}
