//! Determines whether an official image's entrypoint script runs its initialization, such as
//! creating a database or rendering templates.
//!
//! The script initializes only if its first argument is the image's own program. `sh -c 'exec
//! postgres'` bypasses it, as does a manifest that overrides the entrypoint.

use super::{NGINX, file_name, is_script, is_wrapper, shell};

/// Options with which PostgreSQL only prints information and exits.
const INFO_OPTIONS: [&str; 5] = ["-?", "-V", "--describe-config", "--help", "--version"];

/// Returns whether the image's entrypoint script runs its setup steps before `executable` starts,
/// or `None` if `argv` does not start `executable`. `uses_entrypoint` is true if `argv` is passed
/// to that script.
pub(crate) fn initializes(
    executable: &str,
    mut uses_entrypoint: bool,
    argv: &[String],
) -> Option<bool> {
    let mut argv = argv;
    while let [word, inner @ ..] = argv
        && is_wrapper(word)
    {
        uses_entrypoint |= word.contains("entrypoint");
        argv = inner;
    }
    if is_script(argv) {
        let line = argv[1..].iter().find(|word| !word.starts_with('-'))?;
        let mut commands = line.split(['\n', ';', '&', '|', '(', ')']);
        return commands.find_map(|command| {
            let words = command.split_whitespace();
            let words = words.map(|word| word.trim_matches(['"', '\'']).to_owned());
            let is_prefix =
                |word: &String| shell::COMMAND_PREFIXES.contains(&&**word) || word.contains('=');
            let words: Vec<String> = words.skip_while(is_prefix).collect();
            initializes(executable, false, &words)
        });
    }
    match argv.first() {
        Some(word) if !word.starts_with('-') => {
            let prints_info = argv.get(1).is_some_and(|word| INFO_OPTIONS.contains(&&**word));
            (file_name(word) == executable && !prints_info).then_some(uses_entrypoint)
        }
        // The script prepends the program to bare options.
        _ => uses_entrypoint.then_some(true),
    }
}

/// Returns true if nginx configuration templates are rendered.
pub(crate) fn renders_templates(program: &str, uses_entrypoint: bool, argv: &[String]) -> bool {
    initializes(NGINX, uses_entrypoint, argv).unwrap_or(uses_entrypoint && program == NGINX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn postgres_entrypoint_runs_initdb_only_if_first_argument_is_postgres() {
        for (uses_entrypoint, line, expected) in [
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
            let argv = crate::values::split_args(line).unwrap();
            assert_eq!(initializes("postgres", uses_entrypoint, &argv), expected, "{line}");
        }
    }
}
