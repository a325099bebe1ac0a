//! What images are: those that are well known, their commands and files, and what a scenario says of them.
//!
//! Deliberately absent: who plays a container, which [`crate::cast`] decides.

pub(crate) mod alpine;
pub(crate) mod bitnami;
pub(crate) mod entry;
mod interpreters;
mod known;
mod lacking;
mod local;
pub(crate) mod postgres;
pub(crate) mod rights;
pub(crate) mod shell;
pub(crate) mod users;

use std::collections::BTreeMap;

use squall_host::environment::substituted;
use squall_host::launch::MountedFile;
use squall_host::{Facts, Files, Origin};

use crate::compose::values::plain_words;
use crate::plan::ChosenProgram;
use crate::scripts;
pub(crate) use interpreters::{interprets, prompts, siblings};
pub(crate) use known::{KnownImage, alike, known, known_executable, known_program, meant};
pub(crate) use lacking::{lacking, lookup_in_vain, missing_tool};
pub use local::{ComposeBuild, ImageSource, LocalImage, WantedImage};
pub(crate) use squall_host::launch::plain_image as plain;

/// The program that plays nginx, and the executable that it plays.
const NGINX: &str = "nginx";
/// Where templates for its configuration are, and where the parts are that its main file includes.
const PARTS: [&str; 2] = ["/etc/nginx/templates/", "/etc/nginx/conf.d/"];

/// The program whose arguments are a whole command line: images without a service of their own.
pub(crate) const COMMANDS: &str = "shell";

/// The program that finds out by itself what it stands for, from what the files say around it.
pub const APP: &str = "app";

/// The program that is whatever the image has: of the image itself, or as it is installed on this machine.
pub const REAL: &str = "run";

/// In a scenario's `programs:`, the double that an image has.
pub const DOUBLE: &str = "double";

/// The program that takes the place of a tool which no request goes through. Its ports refuse.
pub const NOBODY: &str = "nobody";

const WRAPPERS: &[&str] = &[
    "docker-entrypoint.sh",
    "docker-entrypoint",
    "entrypoint.sh",
    "tini",
    "dumb-init",
    "exec",
    "--",
];

/// What to do where a program's name means none.
pub(crate) const NO_PROGRAM: &str =
    "`squall-node list` names the programs; correct `programs:` in the scenario file";

/// The binary that holds all of our programs; its first argument names one.
const NODE: &str = "squall-node";

/// The whole command of a container whose files give `argv` and whose image is this one; `None` if nobody says it.
/// `text` reads the container's files, which decide over what is only the image's way.
pub(crate) fn real_command(
    image: Option<&KnownImage>,
    argv: &[String],
    text: &dyn Fn(&str) -> Option<String>,
) -> Option<Vec<String>> {
    // `squall-node patroni FILE` stands for the real one with this file.
    if let Some(played) = node_program(argv).and_then(known_program)
        && let Some(executable) = played.executables.first()
    {
        return Some([&[(*executable).to_owned()][..], &argv[2..]].concat());
    }
    let own = image.and_then(own_command).unwrap_or_default();
    let mut command = match argv.first() {
        Some(word) if !word.starts_with('-') => argv.to_vec(),
        // Options are for the program that the entry point starts; without any, the image has its own.
        Some(_) => [own.get(..1)?, argv].concat(),
        None => own.clone(),
    };
    let program = file_name(command.first()?);
    let image = image.filter(|known| known.executables.contains(&program));
    let further = image.map_or(&[][..], |known| known.further_args);
    if let [option, ..] = further {
        let setting = option.trim_start_matches('-');
        let says = |text: String| text.lines().any(|line| line.trim_start().starts_with(setting));
        if !command.iter().any(|word| word == option || text(word).is_some_and(says)) {
            command.extend(strings(further));
        }
    }
    Some(command)
}

/// The program of a well-known image, with its arguments.
fn own_command(known: &KnownImage) -> Option<Vec<String>> {
    let program = known.executables.get(..1)?;
    Some(strings(&[program, known.default_args].concat()))
}

fn strings(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// Whether this word of a command line only starts the next.
pub(crate) fn is_wrapper(word: &str) -> bool {
    WRAPPERS.contains(&file_name(word))
}

/// Whether a command line is a script for a shell.
pub(crate) fn is_script(argv: &[String]) -> bool {
    let shell = argv.first().map(|word| file_name(word));
    matches!(shell, Some("sh" | "bash" | "ash"))
}

/// Between the path of a file that an image brings and the image's name.
const OF_IMAGE: &str = " of the image ";

impl KnownImage {
    /// The files that the image brings, by their paths.
    pub(crate) fn files(&self) -> impl Iterator<Item = (String, MountedFile)> {
        let name = self.name();
        self.files.iter().map(move |(path, content)| {
            let shown_as = format!("{path}{OF_IMAGE}{name}").into();
            let content = (*content).into();
            ((*path).to_owned(), MountedFile { shown_as, content })
        })
    }
}

/// Whether a file is what the image brings, and nobody's choice.
pub(crate) fn is_brought(file: &MountedFile) -> bool {
    file.shown_as.contains(OF_IMAGE)
}

/// What a program accepts of its input and does not play, and the commands that it is to run and nothing here can. What
/// stands in no file was given by the manifest, at `given`; what the image itself brings is nobody's choice.
pub(crate) fn not_played<'a>(
    facts: &'a Facts,
    files: &'a Files,
    given: &'a Origin,
    knows: &'a dyn Fn(&[String]) -> Result<(), String>,
) -> impl Iterator<Item = (String, Origin)> + 'a {
    let unknown = facts.runs.iter().filter_map(|(command, origin)| {
        let why = knows(command).err()?;
        let line = scripts::shown(command);
        Some((format!("`{line}` is not run: {why}"), origin.clone()))
    });
    let all = facts.without_effect.iter().cloned().chain(unknown);
    let chosen = all.filter(|(_, origin)| !origin.file.contains(OF_IMAGE));
    chosen.map(
        |(what, origin)| {
            if files.is_shown(&origin.file) { (what, origin) } else { (what, given.clone()) }
        },
    )
}

/// The well-known image whose files a container finds. Parts of a configuration are mounted where the main file of the
/// official image looks for them, so an image of another name has that file, too.
pub(crate) fn origin<'a>(
    image: Option<&'static KnownImage>,
    program: &str,
    mut mounted: impl Iterator<Item = &'a str>,
) -> Option<&'static KnownImage> {
    // One without a service of its own had the program installed.
    if let Some(known) = image.filter(|it| it.program != COMMANDS || program == COMMANDS) {
        return Some(known);
    }
    let is_part = |path: &str| {
        let path = format!("{path}/");
        PARTS.iter().any(|folder| path.starts_with(folder))
    };
    known_program(program).filter(|it| it.program == NGINX && mounted.any(is_part))
}

/// Whether templates are filled into this folder.
pub(crate) fn is_filled(folder: &str) -> bool {
    folder.trim_end_matches('/') == PARTS[1].trim_end_matches('/')
}

pub(crate) fn has_templates(files: &BTreeMap<String, MountedFile>) -> bool {
    files.keys().any(|path| path.starts_with(PARTS[0]))
}

/// What the entry script of nginx's image makes of files before it starts the program.
pub(crate) fn enter(files: &mut BTreeMap<String, MountedFile>, env: &BTreeMap<String, String>) {
    let [from, to] = PARTS;
    let filled = files.iter().filter_map(|(path, template)| {
        let name = path.strip_prefix(from)?.strip_suffix(".template")?;
        let filled = MountedFile {
            shown_as: template.shown_as.clone(),
            // Variables that there are not stay as they are written.
            content: substituted(&template.content, |name| env.get(name).map(String::as_str))
                .into(),
        };
        Some((format!("{to}{name}"), filled))
    });
    let filled: Vec<_> = filled.collect();
    files.extend(filled);
}

/// In a scenario's `programs:`, all images that nobody else plays.
pub(crate) const ALL_OTHERS: &str = "*";

/// What a scenario's `programs:` says about an image: an exact name, with or without tag, before a
/// pattern that ends in `*`, the longest pattern first.
pub(crate) fn named<'p>(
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

/// The command inside wrappers and a simple `sh -c`.
pub(crate) fn unwrapped(argv: &[String]) -> Vec<String> {
    let inner = match argv {
        [word, inner @ ..] if is_wrapper(word) => Some(inner.to_vec()),
        [_, flag, line] if is_script(argv) && flag == "-c" => plain_words(line),
        _ => None,
    };
    inner.map_or_else(|| argv.to_vec(), |inner| unwrapped(&inner))
}

/// The arguments for `program`, when this command line is one that it stands for; without one, those of the image.
pub(crate) fn arguments(program: &str, argv: &[String]) -> Option<Vec<String>> {
    let known = known_program(program);
    let Some((first, rest)) = argv.split_first() else {
        return Some(known.map_or_else(Vec::new, |known| strings(known.default_args)));
    };
    let name = file_name(first);
    if name == NODE {
        let own = rest.split_first().filter(|(word, _)| *word == program);
        return own.map(|(_, rest)| rest.to_vec());
    }
    if program == COMMANDS {
        return Some(argv.to_vec());
    }
    if first.starts_with('-') && known.is_some_and(|known| known.takes_options) {
        return Some(argv.to_vec());
    }
    let is_own = name == program || known.is_some_and(|known| known.executables.contains(&name));
    is_own.then(|| rest.to_vec())
}

/// The program that `squall-node PROGRAM` on this command line starts.
pub(crate) fn node_program(argv: &[String]) -> Option<&str> {
    match argv {
        [first, program, ..] if file_name(first) == NODE => Some(program),
        _ => None,
    }
}

pub(crate) fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> Vec<String> {
        crate::compose::values::words(text).unwrap()
    }

    fn nothing(_: &str) -> Option<String> {
        None
    }

    #[test]
    fn a_double_on_a_command_line_stands_for_the_real_program() {
        let real = real_command(known("patroni"), &words("squall-node patroni /p.yml"), &nothing);
        assert_eq!(real, Some(words("patroni /p.yml")));
        let own = real_command(None, &words("squall-node users-api"), &nothing);
        assert_eq!(own, Some(words("squall-node users-api")));
    }

    #[test]
    fn a_real_program_gets_what_its_image_gives_it() {
        let text =
            |path: &str| (path == "/said").then(|| "bind *\nprotected-mode yes\n".to_owned());
        for (image, argv, expected) in [
            ("redis:7", "", "redis-server --protected-mode no"),
            ("redis:7", "--port 1", "redis-server --port 1 --protected-mode no"),
            ("redis:7", "redis-server /x", "redis-server /x --protected-mode no"),
            ("redis:7", "redis-server /said", "redis-server /said"),
            ("redis:7", "sleep 1", "sleep 1"),
            ("memcached", "-m 128", "memcached -m 128 -u nobody"),
            ("memcached", "memcached -u me", "memcached -u me"),
            ("nginx", "", "nginx -g 'daemon off;'"),
            ("mysql", "--user=x", "mariadbd --user=x"),
        ] {
            let command = real_command(known(image), &words(argv), &text);
            assert_eq!(command, Some(words(expected)), "{argv}");
        }
        assert_eq!(real_command(None, &words("--port 1"), &nothing), None);
        assert_eq!(real_command(known("busybox"), &[], &nothing), None);
    }

    #[test]
    fn a_scenario_names_further_images() {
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
            let named = named(&programs, image);
            assert_eq!(named.map(|named| named.name.as_str()), program, "{image}");
        }
    }

    #[test]
    fn arguments_are_what_follows_the_program() {
        for (program, argv, expected) in [
            ("nginx", "nginx -g 'daemon off;'", Some("-g 'daemon off;'")),
            ("nginx", "/docker-entrypoint.sh /usr/sbin/nginx -c /x", Some("-c /x")),
            ("postgres", "docker-entrypoint.sh -c max_connections=5", Some("-c max_connections=5")),
            ("postgres", "postgres -c a=b", Some("-c a=b")),
            ("etcd", "etcd --name a", Some("--name a")),
            ("etcd", "/usr/local/bin/etcd --name a", Some("--name a")),
            // The image has no entry point that would put `etcd` before it.
            ("etcd", "--name a", None),
            ("users-api", "squall-node users-api --port 1", Some("--port 1")),
            ("users-api", "/app/users-api", Some("")),
            ("users-api", "squall-node nginx", None),
            ("shell", "sleep 3600", Some("sleep 3600")),
            (
                "shell",
                "sh -c 'until nslookup db; do sleep 1; done'",
                Some("sh -c 'until nslookup db; do sleep 1; done'"),
            ),
            ("shell", "squall-node shell sleep 1", Some("sleep 1")),
            ("users-api", "python app.py", None),
            ("nginx", "sh -c 'exec nginx -c /x'", Some("-c /x")),
            ("nginx", "sh -c 'envsubst < a > b && nginx'", None),
        ] {
            let argv = unwrapped(&words(argv));
            assert_eq!(arguments(program, &argv), expected.map(words), "{argv:?}");
        }
    }
}
