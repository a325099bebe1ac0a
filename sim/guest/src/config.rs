//! A guest's resolved configuration: its program, working directory and user on the local machine.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use squall_host::launch::SourceFile;
use squall_host::{Diagnostics, ProcessSpec};
use squall_yaml::{Either, FileProblems, InvalidValue, parse};

use crate::entry;
use crate::mounts::VisibleFiles;
use crate::settings::{Guest, GuestLimits, GuestSettings, GuestUser, UserAccounts};

/// Default `PATH`, as in Debian containers.
pub(crate) const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

#[derive(Clone, Debug)]
pub struct Config {
    pub program: String,
    /// The argument vector, starting with the program name as written.
    pub args: Vec<String>,
    pub env: BTreeMap<String, String>,
    pub directory: String,
    /// The container's working directory, if it overrides `directory`.
    pub container_workdir: Option<String>,
    pub user: GuestUser,
    /// The signal that stops the guest gracefully, if it overrides the image's default.
    pub stop_signal: Option<i32>,
    /// Notes about this guest for the report.
    pub notes: Vec<String>,
    /// Directories to create in the sandbox, initially empty.
    pub directories: Vec<String>,
    /// Simulated CPU time per request.
    pub cpu_per_request: Duration,
    pub mounts: VisibleFiles,
    pub limits: GuestLimits,
    /// The user's supplementary groups.
    pub(crate) groups: Vec<u32>,
    /// tmpfs directories, emptied at each start.
    pub(crate) tmpfs: Vec<String>,
    /// Files and directories mounted read-only.
    pub(crate) read_only_paths: Vec<String>,
    /// Whether the root file system is read-only. Volumes and tmpfs directories stay writable.
    pub(crate) is_read_only: bool,
    pub(crate) volumes: Vec<String>,
    /// The command id for the Antithesis SDK variables, or `None` for a guest without the SDK.
    pub(crate) sdk_command_id: Option<u32>,
}

impl Config {
    /// Parses a scenario's guest settings and resolves the program, paths and user that they name.
    pub fn read(text: &SourceFile, launch: &ProcessSpec) -> Result<Self, Diagnostics> {
        let mut problems = FileProblems::new(text.shown_as.clone());
        let tree = parse(&text.shown_as, &text.content)?;
        let settings = problems.read::<GuestSettings>(&tree);
        let guest = settings.map(|settings| match settings {
            Either::Left(command) => Guest { command, ..Guest::default() },
            Either::Right(guest) => guest,
        });
        let home = Path::new(&*text.shown_as).parent().unwrap_or(Path::new(""));
        let config = guest.and_then(|guest| Self::resolve(guest, home, launch, &mut problems));
        problems.finish(config)
    }

    /// Resolves a command on the local machine, without any settings.
    pub fn from_command(
        command: &[String],
        directory: &Path,
        launch: &ProcessSpec,
    ) -> Result<Self, Diagnostics> {
        let guest = command.iter().fold(Guest::default(), |guest, word| guest.arg(word));
        Self::resolve_in(guest, directory, launch)
    }

    /// Resolves a guest defined in Rust code. Relative paths start at `directory`.
    pub(crate) fn resolve_in(
        guest: Guest,
        directory: &Path,
        launch: &ProcessSpec,
    ) -> Result<Self, Diagnostics> {
        let mut problems = FileProblems::new("");
        let config = Self::resolve(guest, directory, launch, &mut problems);
        problems.finish(config).map_err(|Diagnostics(mut list)| {
            list.iter_mut().for_each(|problem| problem.origin = None); // the caller adds the location
            Diagnostics(list)
        })
    }

    /// Wraps the command in the entrypoint script of its official image, if there is one.
    pub(crate) fn with_entrypoint(self) -> Self {
        let Some(script) = entry::script(&self.args) else {
            return self;
        };
        let shell = ["sh", "-c", script, "docker-entrypoint.sh"].map(str::to_owned);
        Self { program: "/bin/sh".to_owned(), args: [&shell[..], &self.args].concat(), ..self }
    }

    /// Lets commands in a guest without an image run a program from Squall's own `PATH`.
    pub(crate) fn add_program(&mut self, name: &str) {
        let path = self.env.entry("PATH".to_owned()).or_default();
        let search = format!("{path}:{}", std::env::var("PATH").unwrap_or_default());
        let program = find_program(name, Path::new(&self.directory), &search);
        if let Some(program) = program.filter(|_| self.mounts.image.is_none()) {
            self.mounts.merge_program(&program, &UserAccounts::read().homes());
            let directory = program.parent().unwrap_or(&program).display().to_string();
            if !name.contains('/') && !path.split(':').any(|own| own == directory) {
                *path += &format!(":{directory}");
            }
        }
    }

    fn resolve(
        guest: Guest,
        home: &Path,
        launch: &ProcessSpec,
        problems: &mut FileProblems,
    ) -> Option<Self> {
        let mut limits = guest.limits();
        if let (None, Some(bytes)) = (guest.memory, launch.memory_limit_bytes) {
            limits.memory_bytes = bytes;
        }
        let sees = guest.mounts.iter().filter_map(|path| {
            let found = std::path::absolute(Path::new(".").join(home).join(&path.value)).ok();
            let found = found.filter(|path| path.exists()).ok_or_else(|| {
                let message = format!("path `{}` does not exist", home.join(&path.value).display());
                InvalidValue::new(message, "use a path relative to the directory of this file")
            });
            problems.check(path.line, found)
        });
        let sees: Vec<PathBuf> = sees.collect();
        // A container with a build context starts in that directory.
        let own = launch.build_context.as_ref().filter(|_| guest.directory.is_none());
        let home = own.map_or(home, Path::new);
        // A command from the scenario starts in the scenario file's directory.
        let is_reported = guest.directory.is_some() || launch.settings.is_some();
        let inside = launch.working_dir.clone().filter(|_| !is_reported);
        let directory = guest.directory.unwrap_or_default();
        let found = std::path::absolute(Path::new(".").join(home).join(&directory.value)).ok();
        let found = found.filter(|path| path.is_dir()).ok_or_else(|| {
            let message =
                format!("directory `{}` does not exist", home.join(&directory.value).display());
            InvalidValue::new(message, "use a path relative to the directory of this file")
        });
        let found = problems.check(directory.line, found);

        let usual = [("PATH", PATH), ("LANG", "C.UTF-8"), ("TZ", "UTC")];
        let usual = usual.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let mut env = BTreeMap::from(usual);
        env.extend(launch.env.clone());
        env.extend(guest.env);
        env.extend([no_rdrand()]);

        let Some(name) = guest.command.first() else {
            let help = "write `run: [PROGRAM, ARGUMENT]`";
            problems.add(0, InvalidValue::new("`run` requires a command", help));
            return None;
        };
        let directory = found?;
        let own_path = std::env::var("PATH").unwrap_or_default();
        let search = format!("{}:{own_path}", env["PATH"]);
        let program = find_program(&name.value, &directory, &search).ok_or_else(|| {
            let name = &name.value;
            let help =
                entry::install_command(name).map(|command| format!("install it with `{command}`"));
            let help = help.unwrap_or_else(|| "install it, or specify its path".to_owned());
            InvalidValue::new(format!("program `{name}` not found on this machine"), help)
        });
        let program = problems.check(name.line, program);
        // An image extends the PATH of its base image, which is unknown here, so add the defaults.
        // Also add the program's own directory: `npm` finds `node` there.
        let program_dir = program.as_deref().and_then(Path::parent);
        for directory in PATH.split(':').map(Path::new).chain(program_dir) {
            if let Some(path) = env.get_mut("PATH")
                && !path.split(':').any(|own| Path::new(own) == directory)
            {
                path.push_str(&format!(":{}", directory.display()));
            }
        }
        let accounts = UserAccounts::read();
        let mut report_notes = Vec::new();
        let user = guest.user.as_ref().map_or(Some(GuestUser::ROOT), |user| {
            let found = accounts.find(&user.value);
            let unknown_user = || {
                let message = format!("unknown user `{}`", user.value);
                InvalidValue::new(message, "use a name from /etc/passwd, or a uid")
            };
            problems.check(user.line, found.ok_or_else(unknown_user))
        });
        let reported = launch.stop_signal.as_ref();
        let stop_signal = reported.and_then(|name| entry::parse_signal(name));
        if let (Some(name), None) = (reported, stop_signal) {
            report_notes.push(format!("unknown stop signal `{name}`: using the image's default"));
        }
        let (user, program) = (user?, program?);
        let shown = VisibleFiles::for_program(&program, &directory, &sees, &accounts.homes());
        let mut directories: Vec<String> =
            launch.directories.iter().chain(&inside).cloned().collect();
        if !shown.is_visible(&directory) {
            directories.push(directory.to_string_lossy().into_owned());
            if is_reported && directory != Path::new("/") {
                report_notes.push(format!(
                    "`{}` is not mounted because it is a shared directory: move the project to its own \
                     directory, or list its files in `mounts`",
                    directory.display()
                ));
            }
        }
        let words = guest.command.iter().skip(1).map(|word| directory.join(&word.value));
        let unseen = words.filter(|path| is_reported && path.is_file() && !shown.is_visible(path));
        report_notes.extend(
            unseen.map(|path| format!("`{}` is not mounted: list it in `mounts`", path.display())),
        );
        env.entry("HOME".to_owned()).or_insert_with(|| accounts.home(user));
        let is_volume = |path: &&String| launch.files.read(path).is_err();
        Some(Self {
            program: shown.guest_path(&program).to_string_lossy().into_owned(),
            args: guest.command.into_iter().map(|word| word.value).collect(),
            env,
            directory: directory.to_string_lossy().into_owned(),
            user,
            stop_signal,
            notes: report_notes,
            directories,
            container_workdir: inside,
            cpu_per_request: guest.cpu_per_request.0,
            mounts: shown,
            limits,
            groups: Vec::new(),
            tmpfs: launch.tmpfs_mounts.clone(),
            read_only_paths: launch.read_only_mounts.clone(),
            is_read_only: false,
            volumes: launch.directories.iter().filter(is_volume).cloned().collect(),
            sdk_command_id: launch.has_sdk.then_some(0),
        })
    }
}

/// Returns the environment variable that stops OpenSSL from using RDRAND and RDSEED.
pub(crate) fn no_rdrand() -> (String, String) {
    ("OPENSSL_ia32cap".to_owned(), "~0x4000000000000000:~0x40000".to_owned())
}

/// Resolves a program name to a path, as a shell does.
fn find_program(name: &str, directory: &Path, search: &str) -> Option<PathBuf> {
    use std::os::unix::fs::PermissionsExt;
    let runs = |path: &PathBuf| {
        let about = std::fs::metadata(path);
        about.is_ok_and(|about| about.is_file() && about.permissions().mode() & 0o111 != 0)
    };
    if name.contains('/') {
        return Some(directory.join(name)).filter(runs);
    }
    let usual = search.split(':').map(PathBuf::from);
    let places: Vec<PathBuf> = usual.chain(entry::postgres_bin_dirs()).collect();
    let names = [name.to_owned(), entry::debian_name(name)];
    let mut paths = names.iter().flat_map(|name| places.iter().map(move |place| place.join(name)));
    paths.find(runs)
}
