//! Detects init scripts that call an extension's function before CREATE EXTENSION. PostgreSQL fails
//! on such a line, whereas the emulator would not, because its functions are always available.

use std::collections::BTreeSet;

use squall_host::launch::SourceFile;
use squall_host::{Diagnostic, Origin};

const FUNCTIONS: &[(&str, &str)] = &[
    ("crypt", "pgcrypto"),
    ("digest", "pgcrypto"),
    ("gen_salt", "pgcrypto"),
    ("hmac", "pgcrypto"),
    ("uuid_generate_v1", "uuid-ossp"),
    ("uuid_generate_v1mc", "uuid-ossp"),
    ("uuid_generate_v4", "uuid-ossp"),
];

/// Returns an error for the script's first call to a function whose extension has not been created.
/// `made` collects the extensions created by this and earlier scripts.
pub(super) fn missing(
    script: &SourceFile,
    made: &mut BTreeSet<&'static str>,
) -> Option<Diagnostic> {
    for (line, number) in script.content.lines().zip(1..) {
        let line = line.split("--").next().unwrap_or_default().to_ascii_lowercase();
        if line.contains("create extension") {
            let names = FUNCTIONS.iter().map(|(_, extension)| *extension);
            made.extend(names.filter(|extension| line.contains(extension)));
        }
        let calls = |function: &str| {
            let is_part = |c: char| c.is_alphanumeric() || c == '_';
            let mut places = line.match_indices(function);
            places.any(|(at, _)| {
                !line[..at].ends_with(is_part) && line[at + function.len()..].starts_with('(')
            })
        };
        let mut unmade = FUNCTIONS.iter().filter(|(_, extension)| !made.contains(extension));
        if let Some((function, extension)) = unmade.find(|(function, _)| calls(function)) {
            let origin = Origin::new(script.shown_as.clone(), number);
            let message = format!("function {function}() does not exist");
            let help = format!("add `CREATE EXTENSION \"{extension}\";` before this line");
            return Some(Diagnostic::at(origin, message).help(help));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extension_function_requires_create_extension() {
        let mut made = BTreeSet::new();
        let mut read = |content: &str| {
            let script = SourceFile { shown_as: "a.sql".into(), content: content.into() };
            missing(&script, &mut made).map(|it| it.to_string())
        };
        assert_eq!(read("-- uuid_generate_v4()\nselect gen_random_uuid(), encrypt('a');\n"), None);
        let output = read("\ncreate table t (id uuid default uuid_generate_v4());").unwrap();
        assert!(output.starts_with("a.sql:2") && output.contains("uuid-ossp"), "{output}");
        assert_eq!(read("CREATE EXTENSION IF NOT EXISTS \"uuid-ossp\";"), None);
        assert_eq!(read("select uuid_generate_v4();"), None);
        assert!(read("select crypt('a', gen_salt('bf'));").unwrap().contains("pgcrypto"));
    }
}
