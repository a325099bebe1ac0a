//! Skips the init scripts that the PostgreSQL emulator does not support, if real PostgreSQL is
//! unavailable and only stubs use the database. The stub creates its own table, so nothing reads
//! the schema.

use std::collections::BTreeMap;

use squall_host::launch::{MountedFile, ProgramLoader};
use squall_host::{Diagnostic, Diagnostics, Files, Origin, ProcessSpec};

use super::ContainerImplementation::{Emulator, Image, Installed, Service, Shell, Skipped, Stub};
use super::{ContainerSpec, Resolution, peers};
use crate::{PlanningContext, images};

const INIT_DIRECTORY: &str = "/docker-entrypoint-initdb.d/";
/// The suffixes of the files that the official image runs.
const SCRIPT_SUFFIXES: [&str; 5] = [".sql", ".sh", ".sql.gz", ".sql.xz", ".sql.zst"];
/// Words in a script that may change how the server accepts connections.
const SERVER_WORDS: [&str; 5] = ["createdb", "createuser", "pg_ctl", "pg_hba", "postgresql.conf"];

/// Applies to the PostgreSQL emulators that did not fall back. `load_errors` has an entry for each
/// container.
pub(super) fn skip_unsupported(
    specs: &[ContainerSpec<'_>],
    resolutions: &mut [Resolution],
    load_errors: &[Option<Diagnostics>],
    context: &PlanningContext<'_>,
) {
    if context.stubs.is_forbidden || context.stubs.has_exec_steps {
        return;
    }
    for (index, errors) in load_errors.iter().enumerate() {
        let (spec, Some(errors), Ok(resolved)) = (&specs[index], errors, &resolutions[index])
        else {
            continue;
        };
        if resolved.implementation != Emulator("postgres") || resolved.is_pinned {
            continue;
        }
        let scripts = scripts_to_skip(spec, errors);
        let is_skippable = stub_settings(index, specs, resolutions).is_some_and(|settings| {
            !scripts.values().any(|script| affects_connections(&script.content, spec, &settings))
        });
        let Ok(resolved) = &mut resolutions[index] else { continue };
        if scripts.is_empty() || !is_skippable || queries_itself(spec) {
            continue;
        }
        for script in scripts.values() {
            let origin = Origin::new(script.shown_as.clone(), 0);
            resolved.ignored.push(("the init script".to_owned(), origin));
        }
        let message = format!(
            "{}: this init script and any later ones are skipped, because only the stub uses the database and the emulator cannot run it: {}",
            spec.name, errors.0[0].message
        );
        let help =
            format!("to run it, install PostgreSQL or pull the image {}", spec.wanted.reference);
        let warning = Diagnostic { origin: errors.0[0].origin.clone(), ..Diagnostic::new(message) };
        resolved.warnings.push(warning.help(help));
        resolved.load = without_files(resolved.load.clone(), scripts);
    }
}

/// Returns the first init script with an error and all later ones, which may depend on it, by path.
/// Returns none if an error is elsewhere, or if PostgreSQL would report it too.
fn scripts_to_skip(
    spec: &ContainerSpec<'_>,
    errors: &Diagnostics,
) -> BTreeMap<String, MountedFile> {
    let mut scripts = (spec.files)();
    scripts.retain(|path, _| {
        let name = path.strip_prefix(INIT_DIRECTORY).filter(|name| !name.contains('/'));
        name.is_some_and(|name| SCRIPT_SUFFIXES.iter().any(|suffix| name.ends_with(suffix)))
    });
    let script_path = |error: &Diagnostic| {
        let file = &error.origin.as_ref().filter(|_| error.is_unsupported)?.file;
        Some(scripts.iter().find(|(_, script)| script.shown_as == *file)?.0.clone())
    };
    let paths: Option<Vec<String>> = errors.0.iter().map(script_path).collect();
    let first = paths.and_then(|paths| paths.into_iter().min());
    first.map_or_else(BTreeMap::new, |first| scripts.split_off(&first))
}

/// Returns the environment values and settings of all stubs, in lower case. Returns `None` if the
/// system has no stub, or if another program may query the database.
fn stub_settings(
    database: usize,
    specs: &[ContainerSpec<'_>],
    resolutions: &[Resolution],
) -> Option<String> {
    let mut settings: Option<String> = None;
    let others = specs.iter().zip(resolutions).enumerate().filter(|(index, _)| *index != database);
    for (_, (spec, resolution)) in others {
        let resolved = resolution.as_ref().ok()?;
        let mentions_database = || {
            let files = Vec::from_iter((spec.files)().into_values());
            let texts = Vec::from_iter(files.iter().map(|file| &*file.content));
            peers::mentions(spec, &texts, &specs[database])
        };
        let may_query = match resolved.implementation {
            Stub => {
                let values = spec.env.values().map(String::as_str);
                let values = values.chain(resolved.settings.as_ref().map(|file| &*file.content));
                settings.get_or_insert_default().extend(values.flat_map(|value| [value, " "]));
                false
            }
            Skipped | Emulator(_) => false,
            Shell => mentions_database(),
            Image(_) | Installed => {
                images::known(&spec.wanted.reference).is_none() || mentions_database()
            }
            Service(_) => true,
        };
        if may_query {
            return None;
        }
    }
    settings.map(|settings| settings.to_lowercase())
}

/// Returns true if a hook, or a health check with a `FROM` clause, may read the schema.
fn queries_itself(spec: &ContainerSpec<'_>) -> bool {
    let mut probes = spec.probes.iter().map(|probe| spec.expand(&probe.command).join(" "));
    !spec.hooks.is_empty() || probes.any(|probe| words(&probe.to_lowercase()).contains(&"from"))
}

/// Returns true if a script may configure the server, or create or alter a role or a database that
/// a stub uses.
fn affects_connections(script: &str, database: &ContainerSpec<'_>, stub_settings: &str) -> bool {
    let script = script.to_lowercase();
    let used = words(stub_settings);
    // The image itself creates these.
    let exists = |name: &str| {
        let variables = ["POSTGRES_USER", "POSTGRES_DB"].into_iter();
        let mut values = variables.filter_map(|variable| database.env.get(variable));
        name == "postgres" || values.any(|value| value.eq_ignore_ascii_case(name))
    };
    // `$`, `%` and `:` start a variable in a shell script, in `format()` and in psql.
    let may_be_used = |name: &str| name.contains(['$', '%', ':', '|']) || used.contains(&name);
    let tokens = script.split(|c: char| c.is_whitespace() || "'\";".contains(c));
    let tokens = Vec::from_iter(tokens.filter(|token| !token.is_empty()));
    SERVER_WORDS.iter().any(|word| script.contains(word))
        || tokens.windows(3).any(|statement| match *statement {
            ["alter", "system", _] => true,
            ["alter", "user" | "role", name] => may_be_used(name),
            ["create", "user" | "role" | "database", name] => may_be_used(name) && !exists(name),
            _ => false,
        })
}

fn words(text: &str) -> Vec<&str> {
    text.split(|c: char| !c.is_alphanumeric() && !"-_".contains(c)).collect()
}

fn without_files(load: ProgramLoader, removed: BTreeMap<String, MountedFile>) -> ProgramLoader {
    ProgramLoader::from(move |process: &ProcessSpec| {
        let paths = process.files.all().map(|(path, _)| path);
        let paths = paths.filter(|path| !removed.contains_key(path));
        let files = paths.filter_map(|path| Some((path.clone(), process.files.read(&path).ok()?)));
        let files = Files::mounted(files.collect()).covering(process.files.covered().to_vec());
        load.load(&ProcessSpec { files, ..process.clone() })
    })
}
