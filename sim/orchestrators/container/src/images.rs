//! Well-known images, their commands and files, and the scenario settings that apply to images.
//!
//! Out of scope: choosing a container's implementation; see [`crate::resolve`].

pub mod bitnami;
pub(crate) mod entry;
pub mod haproxy;
mod known;
mod local;
pub(crate) mod shell;

use std::collections::BTreeMap;

use squall_host::environment::expand_variables;
use squall_host::launch::MountedFile;
use squall_host::{Files, Origin, ProgramInfo};

use crate::values::split_plain_args;
use crate::{ChosenProgram, ContainerImplementation, scripts};
pub use known::{ImageKind, KnownImage, known};
pub(crate) use known::{known_executable, known_program, match_mirror};
pub use local::{
    BuildSecret, BuildStep, ComposeBuild, ImageSource, ImageUnavailable, LocalImage, PullPolicy,
    WantedImage,
};
pub use squall_host::launch::plain_image as plain;

/// The name of both the nginx emulator and the nginx executable.
const NGINX: &str = "nginx";
/// The nginx template directory, and the directory that the main configuration file includes.
const NGINX_CONFIG_DIRS: [&str; 2] = ["/etc/nginx/templates/", "/etc/nginx/conf.d/"];

/// The shell emulator, whose arguments are a full command line. Used for images that run no
/// service.
pub(crate) const SHELL_PROGRAM: &str = "shell";

/// The stub program, which infers its behaviour from the surrounding configuration.
pub(crate) const STUB: &str = "stub";

/// The program that runs a guest. As a value in `use`, it selects an installed program.
pub const RUN: &str = "run";

/// The value in `use` that selects the container's image, which is the default.
pub const IMAGE: &str = "image";

/// The value in `use` that selects a program of the local machine.
pub const INSTALLED: &str = "installed";

/// The value in `use` that selects the image's emulator.
pub const EMULATOR: &str = "emulator";

/// The program name for a container that is not run. Its ports refuse connections.
pub const SKIPPED: &str = "skipped";

const WRAPPERS: &[&str] = &[
    "docker-entrypoint.sh",
    "docker-entrypoint",
    "entrypoint.sh",
    "tini",
    "dumb-init",
    "exec",
    "--",
];

/// The help line for an unknown program name.
pub(crate) const NO_PROGRAM: &str =
    "set `use` to `image`, `installed`, `emulator`, or a program from `squall-service list`";

/// The binary that contains all built-in programs. Its first argument selects one.
const SERVICE_BINARY: &str = "squall-service";

/// Returns a container's full command, given the manifest's `argv` and its image, or `None` if it
/// cannot be determined. `text` reads the container's files, whose settings override the image's
/// defaults.
pub(crate) fn real_command(
    image: Option<&KnownImage>,
    argv: &[String],
    text: &dyn Fn(&str) -> Option<String>,
) -> Option<Vec<String>> {
    // `squall-service patroni FILE` maps to the real `patroni FILE`.
    if let Some(emulated) = builtin_program(argv).and_then(known_program)
        && let Some(executable) = emulated.executables.first()
    {
        return Some([&[(*executable).to_owned()][..], &argv[2..]].concat());
    }
    let default = image.and_then(default_command).unwrap_or_default();
    // Options, the default subcommand and configuration files go to the program that the
    // entrypoint starts.
    let is_argument = |word: &String| {
        let is_data = || text(word).is_some_and(|text| !text.starts_with("#!"));
        word.starts_with('-')
            || (!default.is_empty() && (default.get(1) == Some(word) || is_data()))
    };
    let mut command = match argv.first() {
        Some(word) if is_argument(word) => [default.get(..1)?, argv].concat(),
        Some(_) => argv.to_vec(),
        None => default.clone(),
    };
    let program = file_name(command.first()?);
    let image = image.filter(|known| known.executables.contains(&program));
    let extra_args = image.map_or(&[][..], |known| known.extra_args);
    if let [option, ..] = extra_args {
        let setting = option.trim_start_matches('-');
        let has_setting =
            |text: String| text.lines().any(|line| line.trim_start().starts_with(setting));
        if !command.iter().any(|word| word == option || text(word).is_some_and(has_setting)) {
            command.extend(strings(extra_args));
        }
    }
    Some(command)
}

/// Returns all executable names of the interpreter `program`. Debian may provide only one of them.
pub(crate) fn interpreter_names(program: &str) -> &'static [&'static str] {
    const ALL: [&[&str]; 4] = [&["node", "nodejs"], &["perl"], &["python3", "python"], &["ruby"]];
    ALL.into_iter().find(|names| names.contains(&file_name(program))).unwrap_or_default()
}

/// Returns the well-known image whose program a command line runs.
pub fn known_command(argv: &[String]) -> Option<&'static KnownImage> {
    known_executable(&strip_wrappers(argv))
}

/// Returns the default command of a well-known image.
fn default_command(known: &KnownImage) -> Option<Vec<String>> {
    let program = known.executables.get(..1)?;
    Some(strings(&[program, known.default_args].concat()))
}

fn strings(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// Returns true if `word` is a wrapper that only executes the following arguments.
pub(crate) fn is_wrapper(word: &str) -> bool {
    WRAPPERS.contains(&file_name(word))
}

/// Returns true if the command line invokes a shell.
pub(crate) fn is_script(argv: &[String]) -> bool {
    argv.first().is_some_and(scripts::is_shell)
}

/// The separator between path and image name in the display name of a file that an image provides.
const OF_IMAGE: &str = " of the image ";

impl KnownImage {
    /// Returns the files that substitute for the image's in a container, by path.
    pub fn files(&self, implementation: &ContainerImplementation) -> Vec<(String, MountedFile)> {
        let placeholders = if implementation.is_real() { &[] } else { self.placeholders };
        let files = self.files.iter().copied().chain(placeholders.iter().map(|path| (*path, "")));
        Vec::from_iter(files.map(|(path, content)| {
            let shown_as = format!("{path}{OF_IMAGE}{}", self.name()).into();
            (path.to_owned(), MountedFile { shown_as, content: content.into() })
        }))
    }
}

/// Returns true if the file comes from the image rather than from the user.
pub(crate) fn is_from_image(file: &MountedFile) -> bool {
    file.shown_as.contains(OF_IMAGE)
}

/// Returns the settings that a program ignores and the configured commands that cannot be emulated.
/// Entries without a source file get the manifest location `default_origin`. Settings from the
/// image's own files are omitted.
pub fn ignored_settings<'a>(
    info: &'a ProgramInfo,
    files: &'a Files,
    default_origin: &'a Origin,
    check_command: &'a dyn Fn(&[String]) -> Result<(), String>,
) -> impl Iterator<Item = (String, Origin)> + 'a {
    let unsupported = info.runs.iter().filter_map(|(command, origin)| {
        let reason = check_command(command).err()?;
        let line = scripts::display_command(command);
        Some((format!("`{line}` is not run: {reason}"), origin.clone()))
    });
    let all = info.without_effect.iter().cloned().chain(unsupported);
    let from_user = all.filter(|(_, origin)| !origin.file.contains(OF_IMAGE));
    from_user.map(|(what, origin)| {
        if files.is_shown(&origin.file) { (what, origin) } else { (what, default_origin.clone()) }
    })
}

/// Returns the well-known image whose default files a container gets. A custom image gets the
/// official nginx image's files if it runs nginx and mounts configuration in a directory that the
/// official `nginx.conf` includes.
pub fn file_provider<'a>(
    image: Option<&'static KnownImage>,
    implementation: &ContainerImplementation,
    mut mounted: impl Iterator<Item = &'a str>,
) -> Option<&'static KnownImage> {
    // If the image runs no service of its own, the program was installed on top of it.
    let is_shell = *implementation == ContainerImplementation::Shell;
    if let Some(known) = image.filter(|it| it.kind != ImageKind::Base || is_shell) {
        return Some(known);
    }
    let is_included = |path: &str| {
        let path = format!("{path}/");
        NGINX_CONFIG_DIRS.iter().any(|directory| path.starts_with(directory))
    };
    let is_nginx = *implementation == ContainerImplementation::Emulator(NGINX);
    known_program(NGINX).filter(|_| is_nginx && mounted.any(is_included))
}

/// Returns true if nginx templates are rendered into this directory.
pub fn is_template_target(directory: &str) -> bool {
    directory.trim_end_matches('/') == NGINX_CONFIG_DIRS[1].trim_end_matches('/')
}

pub fn has_templates(files: &BTreeMap<String, MountedFile>) -> bool {
    files.keys().any(|path| path.starts_with(NGINX_CONFIG_DIRS[0]))
}

/// Renders templates as the nginx image's entrypoint script does before it starts nginx.
pub fn render_templates(files: &mut BTreeMap<String, MountedFile>, env: &BTreeMap<String, String>) {
    let [from, to] = NGINX_CONFIG_DIRS;
    let rendered = files.iter().filter_map(|(path, template)| {
        let name = path.strip_prefix(from)?.strip_suffix(".template")?;
        let rendered = MountedFile {
            shown_as: template.shown_as.clone(),
            // Undefined variables are left unchanged.
            content: expand_variables(&template.content, |name| env.get(name).map(String::as_str))
                .into(),
        };
        Some((format!("{to}{name}"), rendered))
    });
    let rendered: Vec<_> = rendered.collect();
    files.extend(rendered);
}

/// The key in `use` that matches the containers without another entry.
pub(crate) const ALL_OTHERS: &str = "*";

/// Looks up an image in `use`. An exact name, with or without tag, takes
/// precedence over patterns ending in `*`. The longest pattern wins.
pub(crate) fn selected_program<'p>(
    programs: &'p BTreeMap<String, ChosenProgram>,
    image: &str,
) -> Option<&'p ChosenProgram> {
    let plain = plain(image);
    if let Some(program) = programs.get(image).or_else(|| programs.get(plain)) {
        return Some(program);
    }
    let others = programs.iter().filter(|(name, _)| *name != ALL_OTHERS);
    others
        .filter_map(|(pattern, program)| Some((pattern.strip_suffix('*')?, program)))
        .filter(|(prefix, _)| image.starts_with(prefix) || plain.starts_with(prefix))
        .max_by_key(|(prefix, _)| prefix.len())
        .map(|(_, program)| program)
}

/// Strips wrappers and a simple `sh -c` from a command line.
pub(crate) fn strip_wrappers(argv: &[String]) -> Vec<String> {
    let inner = match argv {
        [word, inner @ ..] if is_wrapper(word) => Some(inner.to_vec()),
        [_, flag, line] if is_script(argv) && (flag == "-c" || flag == "-ec") => {
            split_plain_args(line)
        }
        _ => None,
    };
    inner.map_or_else(|| argv.to_vec(), |inner| strip_wrappers(&inner))
}

/// Returns the arguments for an implementation if `argv` invokes the executable that it emulates.
/// An empty `argv` yields the image's default arguments.
pub fn arguments(implementation: &ContainerImplementation, argv: &[String]) -> Option<Vec<String>> {
    let program = implementation.program();
    let known = known_program(program);
    let Some((first, rest)) = argv.split_first() else {
        return Some(known.map_or_else(Vec::new, |known| strings(known.default_args)));
    };
    let name = file_name(first);
    if name == SERVICE_BINARY {
        let args = rest.split_first().filter(|(word, _)| *word == program);
        return args.map(|(_, rest)| rest.to_vec());
    }
    if *implementation == ContainerImplementation::Shell {
        return Some(argv.to_vec());
    }
    if first.starts_with('-') && known.is_some_and(|known| known.takes_options) {
        return Some(argv.to_vec());
    }
    let is_same_program =
        name == program || known.is_some_and(|known| known.executables.contains(&name));
    is_same_program.then(|| rest.to_vec())
}

/// Returns `PROGRAM` if the command line is `squall-service PROGRAM …`.
pub(crate) fn builtin_program(argv: &[String]) -> Option<&str> {
    match argv {
        [first, program, ..] if file_name(first) == SERVICE_BINARY => Some(program),
        _ => None,
    }
}

pub fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> Vec<String> {
        crate::values::split_args(text).unwrap()
    }

    fn no_files(_: &str) -> Option<String> {
        None
    }

    #[test]
    fn emulator_command_line_is_converted_to_that_of_the_real_program() {
        let real =
            real_command(known("patroni"), &words("squall-service patroni /p.yml"), &no_files);
        assert_eq!(real, Some(words("patroni /p.yml")));
        let service = real_command(None, &words("squall-service users-api"), &no_files);
        assert_eq!(service, Some(words("squall-service users-api")));
    }

    #[test]
    fn real_program_is_started_with_the_default_arguments_of_its_image() {
        let text = |path: &str| (path == "/set").then(|| "bind *\nprotected-mode yes\n".to_owned());
        for (image, argv, expected) in [
            ("redis:7", "", "redis-server --protected-mode no"),
            ("redis:7", "--port 1", "redis-server --port 1 --protected-mode no"),
            ("redis:7", "redis-server /x", "redis-server /x --protected-mode no"),
            ("redis:7", "redis-server /set", "redis-server /set"),
            ("redis:7", "sleep 1", "sleep 1"),
            ("memcached", "-m 128", "memcached -m 128 -u nobody"),
            ("memcached", "memcached -u me", "memcached -u me"),
            ("nginx", "", "nginx -g 'daemon off;'"),
            ("minio/minio", "server /disk", "minio server /disk"),
            ("redis:7", "/set", "redis-server /set"),
            ("mysql", "--user=x", "mariadbd --user=x"),
        ] {
            let command = real_command(known(image), &words(argv), &text);
            assert_eq!(command, Some(words(expected)), "{argv}");
        }
        assert_eq!(real_command(None, &words("--port 1"), &no_files), None);
        assert_eq!(real_command(known("busybox"), &[], &no_files), None);
    }

    #[test]
    fn scenario_selects_programs_by_image_pattern() {
        let programs =
            [("bitnami/*", "a"), ("bitnami/postgres*", "b"), ("mine:1", "c"), ("mine", "d")]
                .map(|(k, v)| (k.to_owned(), ChosenProgram::from(v)))
                .into();
        for (image, program) in [
            ("bitnami/nginx:1", Some("a")),
            ("bitnami/postgresql", Some("b")),
            ("mine:1", Some("c")),
            ("mine:2", Some("d")),
            ("other", None),
        ] {
            let named = selected_program(&programs, image);
            assert_eq!(named.map(|named| named.name.as_str()), program, "{image}");
        }
    }

    #[test]
    fn program_arguments_are_found_behind_entrypoint_scripts_and_shell_wrappers() {
        for (program, argv, expected) in [
            ("nginx", "nginx -g 'daemon off;'", Some("-g 'daemon off;'")),
            ("nginx", "/docker-entrypoint.sh /usr/sbin/nginx -c /x", Some("-c /x")),
            ("postgres", "docker-entrypoint.sh -c max_connections=5", Some("-c max_connections=5")),
            ("postgres", "postgres -c a=b", Some("-c a=b")),
            ("etcd", "etcd --name a", Some("--name a")),
            ("etcd", "/usr/local/bin/etcd --name a", Some("--name a")),
            // The image has no entrypoint that would prepend `etcd`.
            ("etcd", "--name a", None),
            ("users-api", "squall-service users-api --port 1", Some("--port 1")),
            ("users-api", "/app/users-api", Some("")),
            ("users-api", "squall-service nginx", None),
            ("shell", "sleep 3600", Some("sleep 3600")),
            (
                "shell",
                "sh -c 'until nslookup db; do sleep 1; done'",
                Some("sh -c 'until nslookup db; do sleep 1; done'"),
            ),
            ("shell", "squall-service shell sleep 1", Some("sleep 1")),
            ("users-api", "python app.py", None),
            ("nginx", "sh -c 'exec nginx -c /x'", Some("-c /x")),
            ("nginx", "/bin/dash -c 'exec nginx -c /x'", Some("-c /x")),
            ("nginx", "sh -c 'envsubst < a > b && nginx'", None),
        ] {
            let argv = strip_wrappers(&words(argv));
            let program = ContainerImplementation::from_name(program);
            assert_eq!(arguments(&program, &argv), expected.map(words), "{argv:?}");
        }
    }
}
