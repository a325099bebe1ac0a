//! Reads the examples of `--request` and `requests`, and masks the credentials in options.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_container::FileSource;
use squall_discovery::{ExampleDocument, Examples};
use squall_host::{Diagnostic, Diagnostics};
use squall_learn::ApiDocument;
use squall_learn::source::{SourceRequest, parse_curl, parse_har, parse_postman};
use squall_record::{MaskedOption, Selection};
use squall_scenario::file::Located;
use squall_scenario::{Scenario, ScenarioPlan, Secrets};

use crate::options::{check_unmasked, service_command};
use crate::planner::Planner;

const USAGE: &str =
    "write --request 'curl -d name=x localhost:8000/orders' or --request 'tests: pytest'";

/// A HAR file contains the page's scripts and images.
const FILE_BYTES_MAX: u64 = 256 << 20;

/// The examples of a project, and the files that they were read from.
#[derive(Default)]
pub(crate) struct ProjectExamples {
    pub(crate) examples: Examples,
    files: Vec<PathBuf>,
}

/// Returns a value of `--setup`, `--test` or `--request`. The shell's quoting can hide a credential
/// from a search, so the masked form has the unquoted words of a command, and only the method and
/// the path of a request.
pub fn masked_option(value: &str) -> MaskedOption {
    let is_request = is_curl(value) || document_url(value).is_some();
    let masked = if is_request { masked_request(value) } else { masked_command(value) };
    let masked =
        masked.map_or_else(|| value.to_owned(), |it| format!("{}{it}", MaskedOption::PREFIX));
    MaskedOption { value: value.to_owned(), masked }
}

fn masked_request(value: &str) -> Option<String> {
    let requests = inline_requests(value);
    let secrets = credentials(&requests)?;
    let first = &requests.first()?.request;
    let path = first.path.split('?').next().unwrap_or_default();
    Some(format!("{} {}", first.method, secrets.masked(path)))
}

/// Returns the requests of a curl command or a URL, without the contents of their files.
pub(crate) fn inline_requests(value: &str) -> Vec<SourceRequest> {
    let requests = parse_curl(value, &mut |_| Ok(String::new())).unwrap_or_default();
    Vec::from_iter(requests.into_iter().chain(document_url(value)))
}

/// Returns true if a value of `--request` has a curl command with `@FILE`, whose path is relative to the current
/// directory.
pub fn example_reads_files(value: &str) -> bool {
    let text = read_file(Path::new(value), &FileSource::default());
    let mut reads_files = false;
    drop(parse_curl(text.as_deref().unwrap_or(value), &mut |_| {
        reads_files = true;
        Ok(String::new())
    }));
    reads_files
}

fn masked_command(value: &str) -> Option<String> {
    let (text, words) = match service_command(value) {
        Ok(exec) => {
            let line = exec.script().map_or_else(|| exec.command_line(), str::to_owned);
            (format!("{}: {line}", exec.target.value), exec.command)
        }
        Err(_) => (value.to_owned(), vec![value.to_owned()]),
    };
    let masked = Secrets::of_command(&words).masked(&text);
    (masked != Secrets::default().masked(&text)).then_some(masked)
}

fn is_curl(value: &str) -> bool {
    value.trim().trim_start_matches(['$', ' ']).starts_with("curl ")
}

pub(crate) fn credentials(requests: &[SourceRequest]) -> Option<Secrets> {
    Secrets::of_requests(requests.iter().map(texts))
}

/// Returns the parts of a request that may have credentials.
pub(crate) fn texts(one: &SourceRequest) -> (&[(String, String)], [&str; 2]) {
    (&one.request.headers, [&one.request.path, &one.request.body])
}

impl ProjectExamples {
    /// Reads the examples. If they are tests, excludes the test services from `scenario`.
    pub(crate) fn read(scenario: &mut Scenario, planner: &Planner) -> Result<Self, Diagnostics> {
        let selection = &planner.request.selection;
        if !selection.requests.is_empty() {
            check_is_default_scenario(scenario, selection)?;
        }
        let mut read = Self::default();
        let system = scenario.without_load();
        let directory = planner.request.directory();
        let source = &planner.source();

        let mut all = Vec::new();
        for example in scenario.default_experiments.iter().flat_map(|it| &it.requests) {
            let error = scenario.diagnostic(example.line, "invalid entry of `requests`");
            all.push((example.value.clone(), directory, error));
        }
        for (number, option) in (1..).zip(&selection.requests) {
            check_unmasked("--request", option)?;
            let error = Diagnostic::new(format!("invalid `--request` {number}"));
            all.push((option.value.clone(), Path::new(""), error));
        }

        for (value, base, error) in all {
            let invalid = |why: String| Diagnostic {
                message: format!("{}: {why}", error.message),
                ..error.clone()
            };
            if read.add(value.trim(), base, source).map_err(invalid)? {
                continue;
            }
            let expected = "expected a curl command, an existing file, a URL or 'SERVICE: COMMAND'";
            let workload =
                service_command(&value).map_err(|_| invalid(expected.to_owned()).help(USAGE))?;
            let own = scenario.default_workload().map(|it| it.target.value.clone());
            let suites = scenario.test_services(&workload.command, directory, source).into_iter();
            let unused =
                suites.filter(|(name, is_active)| *is_active && Some(name) != own.as_ref());
            scenario.system.exclude.extend(unused.map(|(name, _)| Located::<String>::from(name)));
            let mut test = system.clone();
            test.use_test(workload, directory, source)?;
            read.examples.tests.push(planner.plan(test)?);
        }
        Ok(read)
    }

    /// Adds what the examples read to the inputs of a plan, for fingerprints and for workers.
    pub(crate) fn add_inputs(&self, plan: &mut ScenarioPlan) {
        let inputs = Arc::make_mut(&mut plan.inputs);
        inputs.files.extend(self.files.iter().cloned());
        for test in &self.examples.tests {
            inputs.images.extend(test.inputs.images.clone());
            inputs.guests.extend(test.inputs.guests.iter().cloned());
        }
    }

    /// Adds a value whose paths are relative to `base`. Returns false if it is neither a curl command nor a URL
    /// nor a file.
    fn add(&mut self, value: &str, base: &Path, source: &FileSource) -> Result<bool, String> {
        let is_file = base.join(value).is_file();
        let mut read = |path: &str| {
            self.files.push(base.join(path));
            read_file(&base.join(path), source).map_err(|error| format!("{path}: {error}"))
        };
        let document = if let Some(url) = document_url(value).filter(|_| !is_file) {
            ExampleDocument::Url(Box::new(url))
        } else if is_file || is_curl(value) {
            let text = if is_file { read(value)? } else { value.to_owned() };
            if let Err(not_openapi) = ApiDocument::parse("", value, &text) {
                let exported = parse_postman(&text).transpose()?.or_else(|| parse_har(&text));
                let requests = match exported {
                    Some((requests, omitted)) if requests.is_empty() && !omitted.is_empty() => {
                        return Err(format!("none of its requests can be sent: {}", omitted[0]));
                    }
                    Some((requests, omitted)) => {
                        self.examples.omitted.extend(omitted);
                        requests
                    }
                    None if text.contains("curl") => parse_curl(&text, &mut read)?,
                    None => {
                        return Err(format!(
                            "{not_openapi}; nor is it a Postman collection or a HAR file"
                        ));
                    }
                };
                let is_used = !requests.is_empty();
                self.examples.requests.extend(requests);
                return is_used
                    .then_some(true)
                    .ok_or_else(|| "it has no request to an API".to_owned());
            }
            ExampleDocument::File { name: value.to_owned(), text }
        } else {
            return Ok(false);
        };
        let is_first = self.examples.document.replace(document).is_none();
        is_first.then_some(true).ok_or_else(|| "pass only one OpenAPI document".to_owned())
    }
}

/// Returns the request for a value such as `http://api/spec` or `localhost:8000/openapi.json`.
fn document_url(value: &str) -> Option<SourceRequest> {
    let (_, rest) = value.split_once(':').filter(|_| !value.contains(char::is_whitespace))?;
    let is_url = rest.starts_with("//") || rest.starts_with(|c: char| c.is_ascii_digit());
    SourceRequest::new("GET", value, Vec::new(), String::new()).ok().filter(|_| is_url)
}

fn read_file(path: &Path, source: &FileSource) -> Result<String, String> {
    source.check(path)?;
    let bytes = source.view().read(path).map(|bytes| bytes.to_vec()).or_else(|error| {
        let is_large = error.kind() == ErrorKind::FileTooLarge;
        if is_large { squall_view::read_start(path, FILE_BYTES_MAX) } else { Err(error) }
    });
    let text = String::from_utf8(bytes.map_err(|error| error.to_string())?);
    Ok(text.map_err(|_| "the file is not UTF-8 text")?.trim_start_matches('\u{feff}').to_owned())
}

/// Fails if the examples would have no effect, because the scenario has another workload.
fn check_is_default_scenario(scenario: &Scenario, selection: &Selection) -> Result<(), Diagnostic> {
    if scenario.default_experiments.is_some() {
        return Ok(());
    }
    if !scenario.is_starter {
        let message =
            format!("`--request` needs the default experiments, which {} lacks", scenario.file);
        let help =
            "add `experiments: default` to it, or name the Compose file or the manifests instead";
        return Err(Diagnostic::new(message).help(help));
    }
    if selection.test.is_some() {
        let help = "to use both, pass them to `squall init`; to derive writes from the tests, pass them as \
                    `--request 'SERVICE: COMMAND'`";
        return Err(Diagnostic::new("`--request` cannot be used with `--test`").help(help));
    }
    Ok(())
}
