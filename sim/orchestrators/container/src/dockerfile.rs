//! Extracts the run-time properties of an image from its Dockerfile: copied files, environment and
//! command.
//!
//! Reads the final stage and the stages in the same file that it is based on. `RUN` is not
//! executed, so its output does not exist.
//!
//! Out of scope: `COPY --from`, and everything about the base image except its name.

mod limits;
mod lines;
mod references;

pub use references::{ImageReference, image_references};

use std::collections::BTreeMap;
use std::time::Duration;

use itertools::Itertools;
use squall_host::{Diagnostic, Origin};

use self::lines::{DockerfileInstruction, Heredoc};
use crate::limits::ExpansionBudget;
use crate::{
    BaseDirectory, HEALTHCHECK_DEFAULT, Healthcheck, ImageBuild, WithOrigin, interpolate, values,
};

#[derive(Clone, Debug, Default)]
pub struct DockerfileImage {
    /// The build context directory, or `None` if the image is pulled.
    pub context: Option<BaseDirectory>,
    /// The external base image named in `FROM`.
    pub base: String,
    /// The `COPY` and `ADD` sources, relative to the build context, with their targets. Later
    /// entries override earlier ones.
    pub copies: Vec<CopySource>,
    pub env: BTreeMap<String, String>,
    pub labels: BTreeMap<String, String>,
    pub entrypoint: Option<Vec<String>>,
    pub cmd: Option<Vec<String>>,
    /// The `HEALTHCHECK` instruction. `Some(None)` means `NONE`.
    pub healthcheck: Option<Option<WithOrigin<Healthcheck>>>,
    /// Ports from `EXPOSE`, which is only documentation.
    pub exposed: Vec<WithOrigin<u16>>,
    /// The location of the last `CMD` or `ENTRYPOINT`, for diagnostics.
    pub origin: Option<Origin>,
    pub workdir: String,
    pub directories: Vec<String>,
    pub user: Option<WithOrigin<String>>,
    pub stop_signal: Option<String>,
    /// Directories that persist after the container is removed.
    pub volumes: Vec<String>,
    /// Whether the image has files that planning cannot inspect, because they come from a `RUN` or
    /// another build stage.
    pub has_unseen_files: bool,
}

/// One source of a `COPY` or `ADD`.
#[derive(Clone, Debug)]
pub struct CopySource {
    pub source: String,
    /// The absolute target path. Ends with `/` for a directory.
    pub target: String,
    /// The content, if the source is a heredoc. `source` is then the heredoc's name.
    pub text: Option<String>,
    /// Whether archives are extracted, as with `ADD`.
    pub unpacks: bool,
    pub origin: Origin,
}

impl CopySource {
    /// Returns the path in the image of the file `source`.
    pub fn target_of(&self, source: &str) -> String {
        match self.target.strip_suffix('/') {
            Some(directory) => {
                format!("{directory}/{}", source.rsplit('/').next().unwrap_or(source))
            }
            None => self.target.clone(),
        }
    }
}

/// Parses a Dockerfile. `file` is the path used in diagnostics.
pub fn parse(file: &str, text: &str, build: &ImageBuild) -> Result<DockerfileImage, Diagnostic> {
    let mut reader = Reader {
        outer_args: BTreeMap::new(),
        args: BTreeMap::new(),
        build_args: &build.args,
        has_cmd: false,
        stages: Vec::new(),
        budget: ExpansionBudget::default(),
    };
    for instruction in lines::instructions(text) {
        let origin = Origin::new(file, instruction.line);
        let read = reader.read(&instruction, &origin);
        read.map_err(|message| Diagnostic::at(origin, message))?;
    }
    let mut stages = reader.stages.into_iter();
    let (stage, missing) = match &build.target {
        Some(target) => {
            let stage = stages.find(|(name, _)| name.as_ref() == Some(target));
            (stage, format!("no stage `{target}`"))
        }
        None => (stages.next_back(), "no FROM in this file".to_owned()),
    };
    stage.map(|(_, image)| image).ok_or_else(|| Diagnostic::at(Origin::new(file, 0), missing))
}

struct Reader<'a> {
    /// `ARG` values declared before the first `FROM`.
    outer_args: BTreeMap<String, String>,
    /// `ARG` values of the current stage.
    args: BTreeMap<String, String>,
    build_args: &'a BTreeMap<String, String>,
    /// Whether the current stage has a `CMD` of its own.
    has_cmd: bool,
    stages: Vec<(Option<String>, DockerfileImage)>,
    budget: ExpansionBudget,
}

impl Reader<'_> {
    fn read(&mut self, instruction: &DockerfileInstruction, origin: &Origin) -> Result<(), String> {
        let text = instruction.text.trim();
        let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        let rest = rest.trim();
        let word = word.to_ascii_uppercase();

        let heredocs = instruction.heredocs.iter().map(|heredoc| &*heredoc.text);
        let copies = match word.as_str() {
            // Each source stores the target, and may name a heredoc.
            "COPY" | "ADD" => rest.split([' ', '\t', ',']).filter(|it| !it.is_empty()).count(),
            _ => 1,
        };
        if word != "RUN" {
            self.charge(std::iter::once(rest).chain(heredocs), copies)?;
        }

        match word.as_str() {
            "FROM" => return self.from(rest),
            "ARG" => return self.arg(rest),
            _ => {}
        }

        let scope = if word == "RUN" { BTreeMap::new() } else { self.scope() };
        let Some((_, image)) = self.stages.last_mut() else {
            return Err(format!("the instruction {word} is not allowed before the first FROM"));
        };

        match word.as_str() {
            "COPY" | "ADD" => {
                copy(image, (word.as_str(), rest), &instruction.heredocs, &scope, origin)?
            }
            "ENV" => env(image, rest, &scope)?,
            "WORKDIR" => {
                let path = replace(rest, &scope);
                image.workdir = absolute(&image.workdir, &path);
                let directory = image.workdir.trim_end_matches('/');
                image.directories.push(directory.to_owned());
            }

            "CMD" => {
                image.cmd = Some(command(rest)?);
                image.origin = Some(origin.clone());
                self.has_cmd = true;
            }
            "ENTRYPOINT" => {
                image.entrypoint = Some(command(rest)?);
                // `ENTRYPOINT` resets a `CMD` inherited from the base.
                image.cmd = image.cmd.take().filter(|_| self.has_cmd);
                image.origin = Some(origin.clone());
            }
            "HEALTHCHECK" => {
                let check = healthcheck(rest)?;
                image.healthcheck = Some(check.map(|check| WithOrigin::new(check, origin)));
            }

            "EXPOSE" => {
                let ports = replace(rest, &scope);
                let ports = ports.split_whitespace().map(|port| port.split('/').next());
                let ports = ports.filter_map(|port| port?.parse().ok());
                let ports = ports.map(|port| WithOrigin::new(port, origin));
                image.exposed.extend(ports);
            }
            "USER" => image.user = Some(WithOrigin::new(replace(rest, &scope), origin)),
            "STOPSIGNAL" => image.stop_signal = Some(replace(rest, &scope)),
            "RUN" => image.has_unseen_files = true,

            "VOLUME" => {
                let text = replace(rest, &scope);
                let words = || text.split_whitespace().map(str::to_owned).collect();
                image.volumes.extend(json_list(&text).unwrap_or_else(words));
            }
            "LABEL" => {
                let words = values::split_args(rest).unwrap_or_default();
                let labels = words.iter().filter_map(|word| word.split_once('='));
                let labels = labels.map(|(key, value)| (key.to_owned(), replace(value, &scope)));
                image.labels.extend(labels);
            }

            "MAINTAINER" | "SHELL" | "ONBUILD" => {}
            _ => return Err(format!("unknown instruction {word}")),
        }
        Ok(())
    }

    fn from(&mut self, rest: &str) -> Result<(), String> {
        let words: Vec<&str> =
            rest.split_whitespace().filter(|word| !word.starts_with("--")).collect();
        let (base, name) = match words[..] {
            [base] => (base, None),
            [base, as_, name] if as_.eq_ignore_ascii_case("as") => (base, Some(name)),
            _ => {
                return Err(
                    "FROM requires an image name, optionally followed by `AS NAME`".to_owned()
                );
            }
        };
        let base = replace(base, &self.outer_args);
        let earlier = self.stages.iter().find(|(n, _)| n.as_ref() == Some(&base));
        let image = match earlier {
            Some((_, image)) => {
                self.budget.charge(limits::image_bytes(image))?;
                image.clone()
            }
            None => DockerfileImage { base, workdir: "/".to_owned(), ..DockerfileImage::default() },
        };
        self.stages.push((name.map(str::to_owned), image));
        self.args.clear();
        self.has_cmd = false;
        Ok(())
    }

    fn arg(&mut self, rest: &str) -> Result<(), String> {
        for word in values::split_args(rest)? {
            self.charge([word.as_str()], 1)?;
            let (name, default) = match word.split_once('=') {
                Some((name, default)) => (name.to_owned(), Some(replace(default, &self.scope()))),
                None => (word.clone(), self.outer_args.get(&word).cloned()),
            };
            let Some(value) = self.build_args.get(&name).cloned().or(default) else {
                continue;
            };
            if self.stages.is_empty() {
                self.outer_args.insert(name, value);
            } else {
                self.args.insert(name, value);
            }
        }
        Ok(())
    }

    /// Charges an upper bound of what expanding `texts` in the current scope produces, `copies`
    /// times.
    fn charge<'t>(
        &self,
        texts: impl IntoIterator<Item = &'t str>,
        copies: usize,
    ) -> Result<(), String> {
        let scope = self.scope();
        let workdir_bytes = self.stages.last().map_or(0, |(_, image)| image.workdir.len());
        let texts = texts.into_iter().map(|text| limits::expanded_bytes(text, &scope));
        self.budget.charge(limits::variables_bytes(&scope))?;
        self.budget.charge(texts.fold(workdir_bytes, usize::saturating_add).saturating_mul(copies))
    }

    /// Returns the variables visible to `${}`: build arguments, overridden by the environment.
    fn scope(&self) -> BTreeMap<String, String> {
        match self.stages.last() {
            None => self.outer_args.clone(),
            Some((_, image)) => {
                let mut scope = self.args.clone();
                scope.extend(image.env.clone());
                scope
            }
        }
    }
}

/// Expands variables. As in Docker, text with invalid variable syntax is left unchanged.
fn replace(text: &str, scope: &BTreeMap<String, String>) -> String {
    match interpolate(text, scope) {
        Ok(replaced) => replaced.text,
        Err(_) => text.to_owned(),
    }
}

/// Resolves a container path against `workdir`. Directory paths keep a trailing `/`.
pub fn absolute(workdir: &str, path: &str) -> String {
    let joined = if path.starts_with('/') {
        path.to_owned()
    } else {
        format!("{}/{path}", workdir.trim_end_matches('/'))
    };
    let is_directory = joined.ends_with('/') || joined.ends_with("/.") || joined.is_empty();
    let mut parts = joined.split('/').filter(|part| !["", "."].contains(part));
    let path = format!("/{}", parts.join("/"));
    if is_directory && path != "/" { path + "/" } else { path }
}

fn copy(
    image: &mut DockerfileImage,
    (word, rest): (&str, &str),
    heredocs: &[Heredoc],
    scope: &BTreeMap<String, String>,
    origin: &Origin,
) -> Result<(), String> {
    let invalid = || format!("{word} takes sources and a target");
    let (options, rest) = options(rest).ok_or_else(invalid)?;
    if options.iter().any(|option| option.starts_with("from=")) {
        // Files from another stage or image are not available.
        image.has_unseen_files = true;
        return Ok(());
    }

    let words = match json_list(rest) {
        Some(list) => list,
        None => values::split_args(rest)?,
    };
    let parts = words.split_last();
    let (target, sources) = parts.filter(|(_, s)| !s.is_empty()).ok_or_else(invalid)?;

    let mut target = absolute(&image.workdir, &replace(target, scope));
    let below = format!("{target}/");
    let mut directories = image.directories.iter();
    let is_directory =
        directories.any(|directory| *directory == target || directory.starts_with(&below));
    if (sources.len() > 1 || is_directory) && !target.ends_with('/') {
        target = below;
    }

    for source in sources {
        let heredoc = heredocs.iter().find(|heredoc| heredoc.word == *source);
        let (source, text) = match heredoc {
            Some(heredoc) => (heredoc.name.clone(), Some(heredoc.read(scope))),
            None => (replace(source, scope), None),
        };
        let source = match &text {
            Some(_) => source,
            // Like `RUN` output, downloads exist only after a real build.
            None if word == "ADD" && is_remote(&source) => continue,
            None => in_context(&source),
        };
        image.copies.push(CopySource {
            source,
            target: target.clone(),
            text,
            unpacks: word == "ADD",
            origin: origin.clone(),
        });
    }
    Ok(())
}

/// Returns true for a URL or a Git source such as `git@github.com:…`.
fn is_remote(source: &str) -> bool {
    source.contains("://") || source.starts_with("git@")
}

/// Normalizes a source path as Docker does: relative to the build context, which `..` cannot
/// escape.
fn in_context(source: &str) -> String {
    let mut parts = Vec::new();
    for part in source.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    if parts.is_empty() { ".".to_owned() } else { parts.join("/") }
}

impl Heredoc {
    /// Returns the heredoc's text, with variables expanded unless the delimiter is quoted.
    fn read(&self, scope: &BTreeMap<String, String>) -> String {
        if self.is_literal { self.text.clone() } else { replace(&self.text, scope) }
    }
}

/// Splits an instruction's leading `--options` (without dashes) from the rest. Returns `None` if
/// nothing follows them.
fn options(mut rest: &str) -> Option<(Vec<&str>, &str)> {
    let mut options = Vec::new();
    while let Some(option) = rest.strip_prefix("--") {
        let (option, after) = option.split_once(char::is_whitespace)?;
        options.push(option);
        rest = after.trim_start();
    }
    Some((options, rest))
}

fn env(
    image: &mut DockerfileImage,
    rest: &str,
    scope: &BTreeMap<String, String>,
) -> Result<(), String> {
    let first = rest.split_whitespace().next();
    if first.is_some_and(|word| !word.contains('=')) {
        // Legacy syntax: ENV KEY VALUE.
        let parts = rest.split_once(char::is_whitespace);
        let (key, value) = parts.ok_or_else(|| format!("ENV {rest} has no value"))?;
        let value = replace(value.trim(), scope);
        image.env.insert(key.to_owned(), value);
        return Ok(());
    }
    for word in values::split_args(rest)? {
        let (key, value) =
            word.split_once('=').ok_or_else(|| format!("ENV: `{word}` is not KEY=VALUE"))?;
        image.env.insert(key.to_owned(), replace(value, scope));
    }
    Ok(())
}

/// Parses a command in exec form (`["a", "b"]`) or shell form.
fn command(rest: &str) -> Result<Vec<String>, String> {
    match json_list(rest) {
        Some(list) => Ok(list),
        None if rest.is_empty() => Err("the instruction requires a command".to_owned()),
        None => Ok(["sh", "-c", rest].map(str::to_owned).into()),
    }
}

fn json_list(text: &str) -> Option<Vec<String>> {
    // Anything other than a JSON list of strings is shell form.
    serde_json::from_str(text).ok()
}

fn healthcheck(rest: &str) -> Result<Option<Healthcheck>, String> {
    if rest.eq_ignore_ascii_case("NONE") {
        return Ok(None);
    }
    let mut check = HEALTHCHECK_DEFAULT;
    let (options, rest) = options(rest).ok_or("HEALTHCHECK requires CMD after its options")?;
    for option in options {
        let parts = option.split_once('=');
        let (key, value) = parts.ok_or_else(|| format!("HEALTHCHECK: --{option} has no value"))?;
        let duration = || match values::duration(value)? {
            Duration::ZERO => Ok::<_, String>(Duration::ZERO),
            duration => Ok(duration.max(Duration::from_millis(1))),
        };
        match key {
            "interval" => check.interval = duration()?,
            "timeout" => check.timeout = duration()?,
            "start-period" => check.start_period = duration()?,
            "start-interval" => check.start_interval = duration()?,
            "retries" => {
                let invalid = |_| format!("HEALTHCHECK: `{value}` is not a number");
                check.retries = value.parse().map_err(invalid)?;
            }
            _ => return Err(format!("HEALTHCHECK: unknown option --{key}")),
        }
    }
    let line = match rest.split_once(char::is_whitespace) {
        Some((word, line)) if word.eq_ignore_ascii_case("CMD") => line.trim(),
        _ => return Err("HEALTHCHECK must be followed by NONE or CMD".to_owned()),
    };
    check.test = command(line)?;
    // Zero selects the default.
    Ok(Some(check.with_defaults_from(&HEALTHCHECK_DEFAULT)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn build() -> ImageBuild {
        ImageBuild {
            context: ".".into(),
            dockerfile: "Dockerfile".into(),
            args: BTreeMap::from([("VERSION".into(), "1.27".into())]),
            target: None,
        }
    }

    #[test]
    fn final_stage_defines_the_image() {
        let text = "# syntax\nARG VERSION=1.0\nFROM rust:1 AS build\nRUN cargo build \\\n  # why\n  --release\nFROM nginx:${VERSION}-alpine\nWORKDIR /etc\nENV A=1 B=\"two words\"\nENV OLD some value\nCOPY --chown=root nginx.conf nginx/nginx.conf\nCOPY a.conf b.conf /etc/nginx/conf.d/\nCOPY --from=build /x /y\nADD https://example.com/x /z\nHEALTHCHECK --interval=2s --retries=5 CMD curl -f http://localhost/ || exit 1\nEXPOSE 80\nCMD [\"nginx\", \"-g\", \"daemon off;\"]\n";
        let image = parse("Dockerfile", text, &build()).unwrap();
        assert_eq!(image.base, "nginx:1.27-alpine");
        assert_eq!(image.env["B"], "two words");
        assert_eq!(image.env["OLD"], "some value");
        let copies: Vec<(&str, &str, u32)> = image
            .copies
            .iter()
            .map(|c| (c.source.as_str(), c.target.as_str(), c.origin.line))
            .collect();
        assert_eq!(
            copies,
            [
                ("nginx.conf", "/etc/nginx/nginx.conf", 11),
                ("a.conf", "/etc/nginx/conf.d/", 12),
                ("b.conf", "/etc/nginx/conf.d/", 12),
            ]
        );
        assert_eq!(image.cmd.unwrap(), ["nginx", "-g", "daemon off;"]);
        let check = image.healthcheck.unwrap().unwrap().value;
        assert_eq!(check.interval, Duration::from_secs(2));
        assert_eq!(check.retries, 5);
        assert_eq!(check.test, ["sh", "-c", "curl -f http://localhost/ || exit 1"]);
    }

    #[test]
    fn zero_healthcheck_options_select_the_defaults() {
        let text = "FROM a\nHEALTHCHECK --interval=0s --start-period=0s --retries=0 CMD [\"x\"]\n";
        let check = parse("Dockerfile", text, &build()).unwrap().healthcheck.flatten().unwrap();
        assert_eq!(check.value, Healthcheck { test: vec!["x".to_owned()], ..HEALTHCHECK_DEFAULT });
    }

    #[test]
    fn heredocs_are_parsed_and_can_be_copied() {
        let text = "FROM nginx\nRUN <<EOF\napt-get update\nEOF\nARG VERSION\nCOPY <<a.conf <<-'EOF' /etc/\nv $VERSION\na.conf\n\t$x\n\tEOF\nCMD nginx\n";
        let image = parse("Dockerfile", text, &build()).unwrap();
        let copies = image.copies.iter();
        let copies = copies.map(|copy| (copy.source.as_str(), copy.text.as_deref()));
        let expected = [("a.conf", Some("v 1.27\n")), ("EOF", Some("$x\n"))];
        assert_eq!(copies.collect::<Vec<_>>(), expected);
        assert_eq!(image.cmd.unwrap(), ["sh", "-c", "nginx"]);
    }

    #[test]
    fn copy_to_existing_directory_goes_inside_it() {
        let text = "FROM a\nCOPY a /x\nWORKDIR /code/src\nCOPY a /code\nCOPY a /code/src\nCOPY a .\nCOPY a /code/other\n";
        let image = parse("Dockerfile", text, &build()).unwrap();
        let targets = image.copies.iter().map(|copy| copy.target.as_str());
        let expected = ["/x", "/code/", "/code/src/", "/code/src/", "/code/other"];
        assert_eq!(targets.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn copy_sources_cannot_escape_the_context() {
        let text = "FROM nginx\nARG URL=https://a\nADD $URL/b git@github.com:a/b.git /c\nCOPY /etc/a.conf ../b.conf ./c/../d.conf / /etc/\n";
        let image = parse("Dockerfile", text, &build()).unwrap();
        let sources = image.copies.iter().map(|copy| copy.source.as_str());
        assert!(sources.eq(["etc/a.conf", "b.conf", "d.conf", "."]));
    }

    #[test]
    fn stage_inherits_from_earlier_stage() {
        let text = "FROM haproxy:2 AS base\nCOPY h.cfg /h.cfg\nCMD haproxy -f /h.cfg\nFROM base\nENTRYPOINT [\"x\"]\n";
        let image = parse("Dockerfile", text, &build()).unwrap();
        assert_eq!(image.base, "haproxy:2");
        assert_eq!(image.copies.len(), 1);
        assert_eq!((image.cmd, image.entrypoint.unwrap()), (None, vec!["x".to_owned()]));
    }

    #[test]
    fn entrypoint_keeps_cmd_from_the_same_stage() {
        let text = "FROM a\nCMD [\"-f\", \"x\"]\nENTRYPOINT [\"haproxy\"]\n";
        let image = parse("Dockerfile", text, &build()).unwrap();
        assert_eq!(image.cmd.unwrap(), ["-f", "x"]);
    }

    #[test]
    fn line_continuation_skips_blank_lines() {
        let text = "FROM a\nENV A=1\\\n  B=2 \\\n\n  C=3\n";
        let image = parse("Dockerfile", text, &build()).unwrap();
        let env = image.env.iter().map(|(name, value)| format!("{name}={value}"));
        assert!(env.eq(["A=1", "B=2", "C=3"]));
    }

    #[test]
    fn dockerfile_errors_report_the_line() {
        for (text, line, part) in [
            ("RUN x\n", 1, "before the first FROM"),
            ("FROM a\nFOO x\n", 2, "unknown instruction FOO"),
            ("FROM a\n\nCOPY x\n", 3, "sources and a target"),
            ("FROM a b\n", 1, "FROM requires"),
            ("FROM a\nHEALTHCHECK --interval=x CMD y\n", 2, "not a duration"),
            ("", 0, "no FROM"),
        ] {
            let error = parse("Dockerfile", text, &build()).unwrap_err();
            assert_eq!(error.origin.as_ref().unwrap().line, line, "{text}");
            assert!(error.message.contains(part), "{error}");
        }
    }
}
