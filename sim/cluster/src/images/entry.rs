//! Whether the entry script of an official image prepares what it starts: it makes a database, or fills templates.
//!
//! It does so only if its first argument is the image's own program. `sh -c 'exec postgres'` goes past it, and so does a
//! manifest that puts another command in its place.

use super::rights::is_root;
use super::{NGINX, file_name, is_script, is_wrapper, known, shell};

/// With these, PostgreSQL only says something.
const TELLS: [&str; 5] = ["-?", "-V", "--describe-config", "--help", "--version"];

/// What makes the database where the entry script does not.
const MAKES: [&str; 4] = ["initdb", "pg_basebackup", "pg_ctl", "PGDATA"];

/// Whether the script prepares `executable`, which this command line starts; `None` if it does not start it. `is_first`
/// says that the container begins with the script.
pub(super) fn prepares(executable: &str, mut is_first: bool, argv: &[String]) -> Option<bool> {
    let mut argv = argv;
    while let [word, inner @ ..] = argv
        && is_wrapper(word)
    {
        is_first |= word.contains("entrypoint");
        argv = inner;
    }
    if is_script(argv) {
        let line = argv[1..].iter().find(|word| !word.starts_with('-'))?;
        let mut commands = line.split(['\n', ';', '&', '|', '(', ')']);
        return commands.find_map(|command| {
            let words = command.split_whitespace();
            let words = words.map(|word| word.trim_matches(['"', '\'']).to_owned());
            let is_before = |word: &String| shell::BEFORE.contains(&&**word) || word.contains('=');
            let words: Vec<String> = words.skip_while(is_before).collect();
            prepares(executable, false, &words)
        });
    }
    match argv.first() {
        Some(word) if !word.starts_with('-') => {
            let tells = argv.get(1).is_some_and(|word| TELLS.contains(&&**word));
            (file_name(word) == executable && !tells).then_some(is_first)
        }
        // The script puts the program before options.
        _ => is_first.then_some(true),
    }
}

/// Whether templates of nginx's configuration are filled.
pub(crate) fn fills(program: &str, is_first: bool, argv: &[String]) -> bool {
    let prepared = prepares(NGINX, is_first, argv);
    prepared.unwrap_or(is_first && program == NGINX)
}

/// Why the official PostgreSQL does not start by this command line, and what to write instead.
pub(crate) fn refuses(
    image: &str,
    is_first: bool,
    argv: &[String],
    user: Option<&str>,
) -> Option<(&'static str, &'static str)> {
    let is_official = known(image).is_some_and(|known| known.program == "postgres");
    if !is_official || prepares("postgres", is_first, argv) != Some(false) {
        return None;
    }
    let is_made = || MAKES.iter().any(|one| argv.iter().any(|word| word.contains(one)));
    let why = if is_root(user) {
        "root starts PostgreSQL here, past the image's entry script, and PostgreSQL refuses that"
    } else if is_made() {
        return None;
    } else {
        "PostgreSQL starts past the image's entry script, so nobody has made a database"
    };
    Some((why, "put `docker-entrypoint.sh` before `postgres`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entry_script_prepares_its_first_argument_alone() {
        for (is_first, line, expected) in [
            (true, "", Some(true)),
            (true, "-c a=b", Some(true)),
            (true, "postgres -c a=b", Some(true)),
            (false, "postgres", Some(false)),
            (false, "docker-entrypoint.sh postgres", Some(true)),
            (false, "tini -- docker-entrypoint.sh -c a=b", Some(true)),
            (true, "sh -c 'exec postgres'", Some(false)),
            (true, "bash -ec 'sleep 1; A=1 exec postgres -c a=b'", Some(false)),
            (true, "sh -c 'if true; then postgres; fi'", Some(false)),
            (true, "sh -c 'sleep 1 && exec docker-entrypoint.sh postgres'", Some(true)),
            (true, "sh -c 'postgres --version; sleep 5'", None),
            (true, "sh -c 'gosu postgres postgres'", None),
            (true, "sh -c 'psql -U postgres'", None),
            (true, "sh /start.sh", None),
            (false, "", None),
            (true, "pg_isready", None),
        ] {
            let argv = crate::compose::values::words(line).unwrap();
            assert_eq!(prepares("postgres", is_first, &argv), expected, "{line}");
        }
    }

    #[test]
    fn postgresql_needs_a_user_and_a_database() {
        let why = |image: &str, line: &str, user| {
            let argv = ["sh", "-c", line].map(str::to_owned);
            refuses(image, true, &argv, user).map(|(why, _)| why.starts_with("root"))
        };
        assert_eq!(why("postgres:16", "exec postgres", None), Some(true));
        assert_eq!(why("postgres:16", "postgres", Some("0:0")), Some(true));
        assert_eq!(why("postgres:16", "postgres", Some("postgres")), Some(false));
        let copy = "pg_basebackup -D /data && postgres -D /data";
        assert_eq!(why("postgres:16", copy, Some("999")), None);
        assert_eq!(why("postgres:16", copy, None), Some(true));
        assert_eq!(why("mine/postgres", "exec postgres", None), None);
    }
}
