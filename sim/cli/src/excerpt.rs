//! Prints errors in a project's files with the offending line and a caret.
//!
//! The first line of an error stays `error: FILE:LINE: MESSAGE`. An excerpt is omitted if its file
//! is outside the project, or if [`Secrets::source_line`] hides it.

mod span;

use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;

use annotate_snippets::{AnnotationKind, Group, Level, Renderer, Snippet};
use squall_container::{BaseDirectory, FileSource};
use squall_host::diagnostic::DiagnosticKind;
use squall_host::{Diagnostic, Diagnostics};
use squall_scenario::{ProgramRegistry, Secrets};
use squall_yaml::{YamlNode, YamlValue};

use crate::exit::{CommandExit, print_error};
use crate::output;

/// Maximum number of errors that get an excerpt.
const EXCERPTS_MAX: usize = 20;

/// Returns a function that prints the errors in the project of `path`, a file or a directory.
pub(crate) fn reject_project(
    path: &Path,
    programs: &ProgramRegistry,
) -> impl Fn(Diagnostics) -> CommandExit + Copy {
    move |Diagnostics(errors)| {
        let directory = if path.is_dir() { path } else { path.parent().unwrap_or(Path::new("")) };
        let source = programs.permissions.source(directory);
        let lines = source_lines(&errors[..errors.len().min(EXCERPTS_MAX)], path, &source);
        let mut lines = lines.into_iter();
        for error in errors {
            print(error, lines.next().flatten());
        }
        CommandExit::BadInput
    }
}

/// Returns the masked line of each error.
fn source_lines(errors: &[Diagnostic], path: &Path, source: &FileSource) -> Vec<Option<String>> {
    let origins = errors.iter().map(|error| error.origin.as_ref().filter(|origin| origin.line > 0));
    let mut texts = BTreeMap::new();
    for origin in origins.clone().flatten() {
        texts.entry(&*origin.file).or_insert_with(|| source.read_text(&origin.file).ok());
    }
    // The line numbers of a Helm template refer to its output.
    texts.retain(|file, text| {
        text.as_ref().is_some_and(|text| !(file.contains("templates/") && text.contains("{{")))
    });
    if texts.is_empty() {
        return Vec::new();
    }
    // `source` retains the files that it has read, so the last call collects all secrets.
    for manifest in manifests(path, source) {
        Secrets::of_file(Path::new(&manifest), source);
    }
    let secrets = Secrets::of_file(path, source);
    let lines = origins.map(|origin| {
        let origin = origin?;
        secrets.source_line(&origin.file, texts.get(&*origin.file)?.as_ref()?, origin.line)
    });
    lines.collect()
}

/// Returns the paths of the manifests that `path` names, if it is a scenario.
fn manifests(path: &Path, source: &FileSource) -> Vec<String> {
    let path = path.display().to_string();
    let root = source.read_text(&path).ok().and_then(|text| squall_yaml::parse(&path, &text).ok());
    let system = root.as_ref().and_then(|root| root.get("system"));
    let values = ["compose", "kubernetes"].into_iter().filter_map(|key| system?.get(key));
    let files = values.flat_map(|node| match &node.value {
        YamlValue::List(items) => items.as_slice(),
        _ => std::slice::from_ref(node),
    });
    let directory = BaseDirectory::from_file(&path);
    files.filter_map(YamlNode::text).map(|file| directory.resolve(file)).collect()
}

fn print(mut error: Diagnostic, line: Option<String>) {
    let line = line.filter(|line| !line.trim().is_empty());
    let (Some(line), Some(number)) = (line, error.origin.as_ref().map(|origin| origin.line)) else {
        return print_error(&error);
    };
    let mut span = span::locate(&error.message, &line);
    if error.kind == DiagnosticKind::InvalidYaml
        && error.help.is_none()
        && let Some(variable) = span::unquoted_variable(&line)
    {
        error.help = Some("quote a value that contains `${…}` inside `{…}` or `[…]`".to_owned());
        span = variable;
    }
    print_error(&error);
    let snippet = Snippet::source(&line).line_start(number as usize);
    let snippet = snippet.annotation(AnnotationKind::Primary.span(span));
    let renderer = Renderer::styled().term_width(output::width(std::io::stderr()));
    let excerpt = renderer.render(&[Group::with_level(Level::ERROR).element(snippet)]);
    // A failure to write to stderr cannot be reported.
    drop(writeln!(anstream::stderr().lock(), "{excerpt}"));
}
