//! Finds the secrets in the arguments of commands.

use squall_container::values::split_args;

use super::collect::{SecretCollector, UNNAMED};
use super::http::{CredentialMasker, may_have_credentials};
use super::names::is_secret_name;

/// The arguments that precede a password but do not name it, by the start of the program's name.
/// Other programs use the same options for other purposes.
const PASSWORD_OPTIONS: [(&str, &str, PasswordForm); 7] = [
    ("redis- valkey- keydb-", "-a requirepass masterauth", PasswordForm::Next),
    ("redis- valkey- keydb-", "auth AUTH", PasswordForm::AfterOptionalUser),
    ("rabbitmqctl", "add_user change_password", PasswordForm::AfterOptionalUser),
    ("mysql mariadb sshpass", "-p", PasswordForm::Attached),
    ("mongo sshpass", "-p", PasswordForm::Next),
    ("sqlcmd mosquitto_", "-P", PasswordForm::Next),
    ("curl etcdctl", "-u --user", PasswordForm::AfterUser),
];

#[derive(Clone, Copy)]
enum PasswordForm {
    /// `-a PASSWORD`
    Next,
    /// `-pPASSWORD`
    Attached,
    /// `-u USER:PASSWORD`
    AfterUser,
    /// `AUTH [USER] PASSWORD`
    AfterOptionalUser,
}

impl SecretCollector {
    /// Scans a command of the scenario, which may also contain a request or inline code.
    pub(super) fn scan_own_command(&mut self, words: &[String]) {
        self.scan_command(&Vec::from_iter(words.iter().map(String::as_str)));
        let mut masker = None;
        let mut pending = words.to_vec();
        while let Some(word) = pending.pop() {
            self.scan_text(&word);
            if !may_have_credentials(&word) {
                continue;
            }
            for (range, _) in masker.get_or_insert_with(CredentialMasker::new).in_text(&word) {
                let is_quoted = word[..range.start].ends_with(['"', '\'']);
                let is_address = word[..range.start].ends_with(':')
                    && !word[range.end..].starts_with('@')
                    && continues_address(&word[range.clone()]);
                let value = &word[range];
                let is_variable = value.starts_with('$') || value.contains("${");
                // A script is scanned again as separate words.
                let is_code = value.contains(|c: char| c.is_whitespace() || "'()[{".contains(c));
                if !is_variable && !is_address && (is_quoted || !is_code) {
                    self.add(value, UNNAMED);
                }
            }
            pending
                .extend(split_args(&word).ok().filter(|all| all.len() > 1).into_iter().flatten());
        }
    }

    /// Scans each line of a shell script as a command.
    pub(super) fn scan_script(&mut self, script: &str) {
        for line in script.replace("\\\n", " ").lines() {
            let words = split_args(line)
                .unwrap_or_else(|_| line.split_whitespace().map(str::to_owned).collect());
            for command in words.split_inclusive(|word| word.ends_with([';', '&', '|'])) {
                let words = command.iter().map(|word| word.trim_end_matches(';'));
                self.scan_command(&Vec::from_iter(words));
            }
        }
    }

    /// Scans the arguments of a command. One that has several words may be a script, as in `sh -c`.
    pub(super) fn scan_command(&mut self, words: &[&str]) {
        self.scan_arguments(words.iter().copied());
        for word in words {
            if word.contains(char::is_whitespace) {
                self.scan_script(word);
            } else {
                self.scan_tokens(word);
            }
        }
        // After a user name, `-p` is a password unless it is a port or a path.
        let names_user = |[option, user]: &[&str; 2]| {
            ["-u", "--user", "--username"].contains(option) && !user.starts_with('-')
        };
        if words.array_windows().any(names_user)
            && !words.iter().any(|word| is_program(word, "mysql mariadb"))
            && let Some([_, password]) = words.array_windows().find(|[option, _]| *option == "-p")
            && !password.starts_with(['$', '`', '-', '/', '.'])
            && password.contains(char::is_alphabetic)
        {
            self.add(password, UNNAMED);
        }
        for (programs, options, form) in PASSWORD_OPTIONS {
            let Some(start) = words.iter().position(|word| is_program(word, programs)) else {
                continue;
            };
            for (index, word) in words.iter().enumerate().skip(start + 1) {
                let rest = &words[index + 1..];
                let found = options.split(' ').find_map(|option| form.find(option, word, rest));
                if let Some(password) = found.filter(|found| !found.starts_with(['$', '`', '-'])) {
                    self.add(password, UNNAMED);
                }
            }
        }
    }

    /// Records the values in `--password=VALUE`, `--password VALUE` and `PASSWORD=VALUE`.
    pub(super) fn scan_arguments<'a>(&mut self, words: impl Iterator<Item = &'a str>) {
        let mut previous = "";
        for word in words.filter(|word| !word.is_empty()) {
            let option = std::mem::replace(&mut previous, word);
            let is_script = ["-c", "-ec", "CMD-SHELL"].contains(&option) && word.contains(' ');
            let is_value = !option.starts_with("--no-")
                && !option.contains('=')
                // In `mysql -ppassword shop`, the option has its value.
                && (option.starts_with("--") || ["-password", "-pass", "-token"].contains(&option))
                && !word.starts_with('-')
                && is_secret_name(option);
            let pair = if is_value { Some((option, word)) } else { word.split_once('=') };
            // Skip expressions in inline scripts.
            if let Some((name, value)) = pair
                && !is_script
                && !name.contains(' ')
                && is_secret_name(name)
                && (name.starts_with('-') || !value.contains(['(', '[']))
                && !value.starts_with(['$', '[', '`'])
            {
                self.add(value.trim_matches(['"', '\'']), UNNAMED);
            }
        }
    }
}

impl PasswordForm {
    /// Returns the password, if `word` is `option` or starts with it.
    fn find<'a>(self, option: &str, word: &'a str, rest: &[&'a str]) -> Option<&'a str> {
        let attached = word.strip_prefix(option)?;
        let next = rest.first().copied();
        match self {
            Self::Next => next.filter(|_| attached.is_empty()),
            Self::Attached => Some(attached),
            Self::AfterUser => {
                let credentials = if attached.is_empty() { next? } else { attached };
                credentials.split_once(':').map(|(_, password)| password)
            }
            Self::AfterOptionalUser => {
                let second = rest.get(1).copied().filter(|word| !is_shell_syntax(word));
                second.or(next).filter(|_| attached.is_empty())
            }
        }
    }
}

/// Returns true for what follows the colon in `auth:8080/seed` or `test_token.py::test_refresh`.
fn continues_address(text: &str) -> bool {
    text.starts_with(':') || text.split('/').next().is_some_and(|port| port.parse::<u16>().is_ok())
}

fn is_program(word: &str, prefixes: &str) -> bool {
    let name = word.rsplit(['/', '(', '`']).next().unwrap_or(word);
    prefixes.split(' ').any(|prefix| name.starts_with(prefix))
}

/// Returns true for a redirection, a control operator or a comment.
fn is_shell_syntax(word: &str) -> bool {
    word.trim_start_matches(['1', '2']).starts_with(['<', '>', '&', '|', '#'])
}
