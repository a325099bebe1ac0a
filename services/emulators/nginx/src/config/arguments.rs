//! Parses nginx's command line (nginx(8)) and loads the configuration it names.

use squall_host::{Diagnostic, Diagnostics, ProcessSpec, ProgramInfo};

use super::{Config, build};
use crate::syntax::{self, include};

const PREFIX_DEFAULT: &str = "/etc/nginx";

pub(crate) fn read(launch: &ProcessSpec) -> Result<(Config, ProgramInfo, Arguments), Diagnostics> {
    let mut arguments = parse(&launch.args)?;
    let path = match &arguments.file {
        None => format!("{}/nginx.conf", arguments.prefix),
        Some(file) if file.starts_with('/') => file.clone(),
        Some(file) => format!("{}/{file}", arguments.prefix),
    };
    let mut tree = include::read(&launch.files, &path)?;
    for (at, text) in arguments.globals.iter().enumerate() {
        let name = format!("argument {} of -g", at + 1);
        tree.extend(syntax::parse(&name.into(), text)?);
    }
    let has_daemon_off = tree.iter().any(|d| d.name == "daemon" && d.args == ["off"]);
    arguments.is_daemon = !launch.topology.base.is_empty() && !has_daemon_off;
    let (config, facts) = build::build(&tree, &path, &arguments.prefix, launch)?;
    Ok((config, facts, arguments))
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Arguments {
    file: Option<String>,
    prefix: String,
    globals: Vec<String>,
    /// `-t`: validate the configuration and exit.
    pub(crate) test: bool,
    /// True if nginx is configured to daemonize, which makes the container's main process exit
    /// immediately.
    pub(crate) is_daemon: bool,
}

fn parse(args: &[String]) -> Result<Arguments, Diagnostic> {
    let mut parsed = Arguments {
        file: None,
        prefix: PREFIX_DEFAULT.to_owned(),
        globals: Vec::new(),
        test: false,
        is_daemon: false,
    };
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        let (option, attached) = match arg.get(..2) {
            Some(option @ ("-c" | "-g" | "-p" | "-e")) => (option, &arg[2..]),
            _ => (arg.as_str(), ""),
        };
        let mut value = || match attached {
            "" => args.next().cloned().ok_or_else(|| {
                let message = format!("option \"{option}\" requires parameter");
                Diagnostic::new(message)
            }),
            attached => Ok(attached.to_owned()),
        };
        match option {
            "-c" => parsed.file = Some(value()?),
            "-g" => parsed.globals.push(value()?),
            "-p" => parsed.prefix = value()?.trim_end_matches('/').to_owned(),
            // The error log is always written with the program's diagnostics.
            "-e" => drop(value()?),
            "-t" | "-T" => parsed.test = true,
            "-q" => {}
            _ => {
                return Err(Diagnostic::new(format!("invalid option: \"{arg}\""))
                    .help("options are -c FILE, -g DIRECTIVES, -p PREFIX and -t"));
            }
        }
    }
    Ok(parsed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn option_values_may_be_attached_or_separate() {
        let args = ["-c/a.conf", "-g", "daemon off", "-p", "/x/", "-t"].map(str::to_owned);
        let expected = Arguments {
            file: Some("/a.conf".to_owned()),
            prefix: "/x".to_owned(),
            globals: vec!["daemon off".to_owned()],
            test: true,
            is_daemon: false,
        };
        assert_eq!(parse(&args), Ok(expected));
        assert!(parse(&["-x".to_owned()]).is_err());
        assert!(parse(&["-c".to_owned()]).is_err());
    }
}
