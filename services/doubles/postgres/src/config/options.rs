//! The command line of postgres: settings, and where the data is.

use std::collections::BTreeMap;

use squall_host::{Diagnostic, Facts, Launch, Origin};
use squall_postgres_sql::settings::{self, SettingEffect};

use crate::conf;

/// What reading has found so far: what is known without running the server, and what is wrong.
#[derive(Default)]
pub(super) struct ConfigFindings {
    pub(super) facts: Facts,
    pub(super) wrong: Vec<Diagnostic>,
}

impl ConfigFindings {
    /// Notes a mistake that is in no file.
    pub(super) fn complain(&mut self, message: impl Into<String>) {
        self.wrong.push(Diagnostic::new(message));
    }
}

#[derive(Default)]
pub(super) struct PostmasterOptions {
    pub(super) data: Option<String>,
    pub(super) settings: BTreeMap<String, String>,
}

/// Where the data is; no setting has such a name.
const DATA: &str = "-D=";

/// Options of postgres as settings (manual, "postgres"). After `=`, or after nothing, comes the option's value.
const OPTIONS: &[(char, &str)] = &[
    ('B', "shared_buffers="),
    ('D', DATA),
    ('F', "fsync=off"),
    ('N', "max_connections="),
    ('S', "work_mem="),
    ('c', ""),
    ('h', "listen_addresses="),
    ('i', "listen_addresses=*"),
    ('k', "unix_socket_directories="),
    ('l', "ssl=on"),
    ('p', "port="),
];

impl PostmasterOptions {
    /// `postgres -D DATA -c name=value --name=value -B 8192`.
    pub(super) fn read(launch: &Launch, found: &mut ConfigFindings) -> Self {
        let mut read = Self::default();
        if let Some(port) = launch.env.get("PGPORT").filter(|p| !p.is_empty()) {
            let at = Origin::new("postgres PGPORT", 0);
            set("port", port, &at, &mut read.settings, found);
        }
        let mut args = launch.args.iter().map(String::as_str).peekable();
        args.next_if_eq(&"postgres");
        while let Some(arg) = args.next() {
            let short = arg.strip_prefix('-').and_then(|rest| rest.chars().next());
            let option = OPTIONS.iter().find(|(name, _)| Some(*name) == short);
            let pair = match (arg.strip_prefix("--"), option) {
                (Some(pair), _) if pair.contains('=') => pair.to_owned(),
                (_, Some((_, start))) if start.is_empty() || start.ends_with('=') => {
                    let glued = Some(&arg[2..]).filter(|glued| !glued.is_empty());
                    let Some(value) = glued.or_else(|| args.next()) else {
                        found.complain(format!("{arg}: its value is missing after it"));
                        continue;
                    };
                    format!("{start}{value}")
                }
                (_, Some((_, whole))) => (*whole).to_owned(),
                (_, None) => {
                    let said = "Squall's PostgreSQL does not know this argument of postgres";
                    let wrong = Diagnostic::new(format!("{arg}: {said}"));
                    let wrong = wrong.help("settings are given as `-c name=value`");
                    found.wrong.push(wrong);
                    continue;
                }
            };
            match (pair.strip_prefix(DATA), pair.split_once('=')) {
                (Some(folder), _) => read.data = Some(folder.to_owned()),
                (None, Some((name, value))) => {
                    let name = name.replace('-', "_"); // with the spaces that it has
                    let at = Origin::new(format!("postgres {arg}"), 0);
                    set(&name, value, &at, &mut read.settings, found);
                }
                (None, None) => found.complain(format!("-c {pair}: requires a value")),
            }
        }
        read
    }
}

/// Takes one setting among the others, if it is one.
pub(super) fn set(
    name: &str,
    value: &str,
    at: &Origin,
    settings: &mut BTreeMap<String, String>,
    found: &mut ConfigFindings,
) {
    let key = match conf::check(name, value) {
        Ok(key) => key,
        Err(wrong) => return found.wrong.push(wrong),
    };
    if let Some(setting) = settings::find(name)
        && setting.effect == SettingEffect::Tuning
        && !settings::same(setting, value, setting.default)
    {
        let tuned = (setting.name.to_owned(), at.clone());
        found.facts.without_effect.push(tuned);
    }
    settings.insert(key, value.to_owned());
}
