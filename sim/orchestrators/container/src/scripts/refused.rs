//! Detects scripts that cannot start: not executable, CRLF line endings, or an interpreter missing
//! from the image.

use super::is_shell;
use crate::images;
use crate::values::split_plain_args;

/// A script file in a container.
pub struct ScriptFile {
    pub text: String,
    pub is_executable: bool,
}

/// Returns an error and a help message if the image cannot start `command`. `installed` is the text
/// of the Dockerfile's `RUN` instructions.
pub fn refused(
    image: &str,
    installed: &str,
    command: &[String],
    file: &dyn Fn(&str) -> Option<ScriptFile>,
) -> Option<(String, String)> {
    let [first, rest @ ..] = command else {
        return None;
    };
    if images::is_wrapper(first) && file(first).is_none() {
        return refused(image, installed, rest, file);
    }
    let lacks = |shell: &str| {
        let name = images::find_missing_tool(image, installed, &[shell.to_owned()])?;
        let help = "write it for `sh`, or install it in a Dockerfile";
        Some((format!("{image} has no `{name}`"), help.to_owned()))
    };
    // A shell runs a script without a shebang, but `execve` rejects it.
    let starts = |path: &str, is_by_shell: bool| {
        let script = file(path)?;
        if !script.is_executable {
            let why = format!("{path} is not executable: permission denied");
            return Some((why, format!("`chmod +x` the file, or write `sh {path}`")));
        }
        let shebang = script.text.lines().next().and_then(|line| line.strip_prefix("#!"));
        if shebang.is_none() && !is_by_shell {
            let why = format!("{path} has no shebang line: exec format error");
            return Some((why, "begin it with `#!/bin/sh`".to_owned()));
        }
        let mut shells = shebang?.split(['/', ' ']).filter(|word| is_shell(word));
        check_crlf(path, &script.text).or_else(|| lacks(shells.next()?))
    };
    if !is_shell(first) {
        return starts(first, false);
    }
    lacks(first).or_else(|| match rest {
        [flags, line, ..] if flags.starts_with('-') && flags.contains('c') => {
            starts(split_plain_args(line)?.first()?, true)
        }
        _ => {
            let path = rest.iter().find(|word| !word.starts_with('-'))?;
            check_crlf(path, &file(path)?.text)
        }
    })
}

fn check_crlf(path: &str, text: &str) -> Option<(String, String)> {
    text.contains("\r\n").then(|| {
        let why = format!("{path} has Windows (CRLF) line endings, which shells reject");
        (
            why,
            "`sed -i 's/\\r$//'` removes them; `* text eol=lf` in .gitattributes prevents them"
                .to_owned(),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_that_the_container_could_not_execute_is_reported() {
        let file = |path: &str| {
            let text = match path {
                "/good.sh" | "/closed.sh" => "#!/bin/sh\ntrue\n",
                "/bash.sh" => "#!/usr/bin/env bash\ntrue\n",
                "/windows.sh" => "#!/bin/sh\r\ntrue\r\n",
                "/bare.sh" => "true\n",
                _ => return None,
            };
            Some(ScriptFile { text: text.to_owned(), is_executable: path != "/closed.sh" })
        };
        for (image, line, expected) in [
            ("nginx:alpine", "/good.sh a", None),
            ("nginx:alpine", "/closed.sh", Some("permission denied")),
            ("nginx:alpine", "sh /closed.sh", None),
            ("nginx:alpine", "sh -c /closed.sh", Some("permission denied")),
            ("nginx:alpine", "/docker-entrypoint.sh /closed.sh", Some("permission denied")),
            ("nginx:alpine", "/windows.sh", Some("Windows")),
            ("nginx:alpine", "sh -e /windows.sh", Some("Windows")),
            ("nginx:alpine", "/bare.sh", Some("exec format error")),
            ("nginx:alpine", "sh /bare.sh", None),
            ("nginx:alpine", "sh -c /bare.sh", None),
            ("nginx:alpine", "/bash.sh", Some("no `bash`")),
            ("nginx:alpine", "bash -c 'nginx; true'", Some("no `bash`")),
            ("nginx", "/bash.sh", None),
            ("mine:alpine", "/bash.sh", None),
            ("nginx:alpine", "nginx", None),
            ("nginx:alpine", "", None),
        ] {
            let command = crate::values::split_args(line).unwrap();
            let why = refused(image, "", &command, &file).map(|(why, _)| why);
            let is_as_expected = match (&why, expected) {
                (Some(why), Some(expected)) => why.contains(expected),
                (why, expected) => why.is_none() && expected.is_none(),
            };
            assert!(is_as_expected, "{image}: {line}: {why:?}");
        }
    }
}
