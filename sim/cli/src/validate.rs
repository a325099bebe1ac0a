//! `squall validate`: reports errors and ignored settings in files, without running anything.

mod input_kind;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_compose::{self as compose, plan};
use squall_container::{ImageUnavailable, LocalImage};
use squall_host::launch::MountedFile;
use squall_host::{Diagnostic, Diagnostics, Files, Mutex, Origin, ProcessSpec};
use squall_kubernetes as kubernetes;
use squall_record::Selection;
use squall_record::untrusted::{list_names, one_line};
use squall_scenario::{ImageLookup, ProgramRegistry, ScenarioPlan, Secrets, file};
use squall_testbed::Project;

use self::input_kind::{InputKind, MAIN_FILE, ProgramConfig};
use crate::context::Context;
use crate::excerpt::reject_project;
use crate::exit::{CommandExit, CommandResult, bad_input, check_stdout, print_stderr};
use crate::record::reject_as_scenario;
use crate::scenarios;

/// Maximum number of absent images that are named.
const ABSENT_IMAGES_MAX: usize = 5;

struct FileReport {
    what: String,
    /// Directives that the simulation ignores.
    without_effect: Vec<(String, Origin)>,
    warnings: Vec<Diagnostic>,
}

/// Runs `squall validate`.
pub(crate) fn validate(
    files: &[PathBuf],
    selection: &Selection,
    context: &Context,
) -> CommandResult {
    if selection.explore {
        return Err(bad_input(
            "`validate` does not accept `--explore`\n  help: use `squall run FILE --explore`",
        ));
    }

    let mut programs = context.programs.clone();
    let absent = Arc::default();
    programs.images = programs.images.map(|lookup| with_placeholders(lookup, Arc::clone(&absent)));
    let context = &context.with_programs(programs);

    let mut exit = CommandExit::Passed;
    // Scenarios often share a Compose file, so report each diagnostic only once.
    let mut reported = Vec::new();
    let mut reported_effects = Vec::new();
    for path in files {
        match validate_and_mask(path, selection, context) {
            Ok(mut report) => {
                report.without_effect =
                    take_unreported(report.without_effect, &mut reported_effects);
                for warning in &report.warnings {
                    print_stderr(format_args!("warning: {warning}"));
                }
                check_stdout(print(path, &report))?;
            }
            Err(Diagnostics(problems)) => {
                let problems = Diagnostics(take_unreported(problems, &mut reported));
                exit = reject_project(path, &context.programs)(problems);
            }
        }
    }

    let absent = list_names(absent.lock().iter().map(String::as_str), ABSENT_IMAGES_MAX);
    if !absent.is_empty() && exit == CommandExit::Passed {
        print_stderr(format_args!("note: absent images were not inspected: {absent}"));
    }
    Ok(exit)
}

/// Runs `squall validate --supported`.
pub(crate) fn supported(program: &str) -> CommandResult {
    let words = match program {
        "kubernetes" => Some(kubernetes::supported()),
        program => squall_service::supported(program),
    };
    let words =
        words.ok_or_else(|| bad_input(format_args!("this build has no emulator for {program}")))?;
    let mut out = anstream::stdout().lock();
    check_stdout(
        words.iter().try_for_each(|(word, support)| writeln!(out, "{word:<36} {support}")),
    )?;
    Ok(CommandExit::Passed)
}

/// Returns a lookup that yields a placeholder for an absent image, and adds its name to `absent`.
fn with_placeholders(lookup: ImageLookup, absent: Arc<Mutex<BTreeSet<String>>>) -> ImageLookup {
    ImageLookup::new(move |archives, image| match lookup.find(archives, image) {
        Err(ImageUnavailable::Absent(_)) => {
            absent.lock().insert(one_line(&image.reference, usize::MAX));
            Ok(LocalImage::placeholder())
        }
        result => result,
    })
}

/// Returns the items that have not been reported yet, and marks them as reported.
fn take_unreported<T: Clone + PartialEq>(mut all: Vec<T>, reported: &mut Vec<T>) -> Vec<T> {
    all.retain(|one| !reported.contains(one));
    reported.extend_from_slice(&all);
    all
}

fn print(path: &Path, report: &FileReport) -> io::Result<()> {
    let mut out = anstream::stdout().lock();
    let mut write_line = |line: String| writeln!(out, "{}", one_line(&line, usize::MAX));
    write_line(format!("{}: {}", path.display(), report.what))?;
    for (directive, origin) in &report.without_effect {
        if directive.contains(": ") {
            write_line(format!("{origin}: ignored: {directive}"))?
        } else {
            write_line(format!("{origin}: `{directive}` has no effect here"))?
        }
    }
    out.flush()
}

fn validate_and_mask(
    path: &Path,
    selection: &Selection,
    context: &Context,
) -> Result<FileReport, Diagnostics> {
    if path.is_dir() {
        // Select the same file as `squall run`.
        let name = path.display().to_string();
        let found =
            scenarios::resolve(&name).map_err(|it| Diagnostic::at(Origin::new(name, 0), it))?;
        return validate_and_mask(&found.path, selection, context);
    }
    reject_as_scenario(path)?;

    let secrets = Secrets::of_file(path, &context.programs.permissions.source_for_file(path));
    let mut report =
        validate_file(path, selection, context).map_err(|errors| secrets.masked_errors(errors))?;
    secrets.mask(&mut report.what);
    secrets.mask_diagnostics(&mut report.warnings);
    report.without_effect.iter_mut().for_each(|(setting, _)| secrets.mask(setting));
    Ok(report)
}

fn validate_file(
    path: &Path,
    selection: &Selection,
    context: &Context,
) -> Result<FileReport, Diagnostics> {
    let shown = path.display().to_string();
    let programs = &context.programs;
    let file_error = |message: String| Diagnostic::at(Origin::new(shown.as_str(), 0), message);
    programs.permissions.source_for_file(path).check_named(path).map_err(file_error)?;

    // With options, a system is validated with the scenario that `squall run` would use.
    let has_options = *selection != Selection::default();
    if kubernetes::represents_directory(path) {
        return if has_options {
            scenario(path, &[], selection, context)
        } else {
            manifests(&shown, programs)
        };
    }

    let text = squall_container::limits::read_named_file(path)
        .map_err(|error| file_error(format!("cannot read: {error}")))?;
    match InputKind::detect(path, &text) {
        Some(InputKind::Scenario) => {
            let title = file::title(&shown.as_str().into(), &text)?;
            let variants = if selection.variant.is_none() { &title.variants[..] } else { &[] };
            scenario(path, variants, selection, context)
        }
        Some(InputKind::Faults) => chaos(&shown, &text),
        Some(InputKind::Manifests | InputKind::Compose) if has_options => {
            scenario(path, &[], selection, context)
        }
        Some(InputKind::Manifests) => manifests(&shown, programs),
        Some(InputKind::Compose) => compose_file(&shown, context),
        Some(InputKind::Config(kind)) => config(&shown, &text, &kind, programs),
        Some(InputKind::Foreign(command)) => {
            let message = "Squall has no emulator for the program that reads this file";
            let help = format!("validate it with `{command} {shown}`");
            Err(file_error(message.to_owned()).help(help).into())
        }
        None => {
            let help = "expected a scenario, a Compose file, a Kubernetes manifest, a chaos \
                        resource, or an nginx, HAProxy, PostgreSQL or Patroni configuration";
            Err(file_error("unrecognized file type".to_owned()).help(help).into())
        }
    }
}

fn scenario(
    path: &Path,
    variants: &[String],
    selection: &Selection,
    context: &Context,
) -> Result<FileReport, Diagnostics> {
    let project = context.project(path, selection)?;
    project.check_selected_run()?;
    let plan = project.base();
    let scenario = &plan.scenario;
    let containers = count(plan.outline.members.len(), "container");
    let what = if project.needs_discovery() {
        format!("a system of {containers}; its phases depend on a discovery run")
    } else {
        let phases = count(scenario.phases.len(), "phase");
        let duration =
            file::length::describe_total(plan.timeline.end, scenario.has_fixed_duration());
        format!("the scenario {}: {containers}, {phases}, {duration}", scenario.name)
    };
    let mut report = FileReport { what, without_effect: Vec::new(), warnings: Vec::new() };
    if !variants.is_empty() {
        report.what += &format!(", variants: {}", variants.join(", "));
    }
    report.what += &describe_templates(&project);
    report.what += describe_unsupported(&plan.outline.unsupported);
    report.add(plan);
    let mut problems: Vec<Diagnostic> = Vec::new();
    for variant in variants {
        let selection = Selection { variant: Some(variant.clone()), ..selection.clone() };
        match context.project(path, &selection) {
            Ok(project) => report.add(project.base()),
            Err(Diagnostics(found)) => drop(take_unreported(found, &mut problems)),
        }
    }
    Diagnostics::check(problems)?;
    Ok(report)
}

fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Returns the names of the test templates as a suffix for [`FileReport::what`].
fn describe_templates(project: &Project) -> String {
    let templates = project.harness().templates.iter();
    let names: Vec<&str> = templates.filter_map(|template| template.name.as_deref()).collect();
    if names.is_empty() { String::new() } else { format!(", test templates: {}", names.join(", ")) }
}

/// Returns a suffix for [`FileReport::what`] if runs are inconclusive. Warnings give the reasons.
fn describe_unsupported(unsupported: &[Diagnostic]) -> &'static str {
    if unsupported.is_empty() { "" } else { "; runs are inconclusive, see the warnings" }
}

impl FileReport {
    /// Adds a plan's warnings and ignored settings, without duplicates.
    fn add(&mut self, plan: &ScenarioPlan) {
        for warning in plan.outline.warnings.iter().chain(&plan.warnings) {
            if !self.warnings.contains(warning) {
                self.warnings.push(warning.clone());
            }
        }
        for directive in &plan.outline.without_effect {
            if !self.without_effect.contains(directive) {
                self.without_effect.push(directive.clone());
            }
        }
    }
}

/// Validates Chaos Mesh and Istio resources on their own, without resolving their selectors.
fn chaos(path: &str, text: &str) -> Result<FileReport, Diagnostics> {
    let documents = squall_chaos::read(&path.into(), text)?;
    let names = documents.iter();
    let names = names.map(|document| format!("{} {}", document.kind, document.name));
    let names = names.collect::<Vec<_>>().join(", ");
    let warnings = documents.into_iter().flat_map(|document| document.warnings);
    Ok(FileReport {
        what: format!("faults: {names}"),
        without_effect: Vec::new(),
        warnings: warnings.collect(),
    })
}

/// Validates Kubernetes manifests by planning them as a run would.
fn manifests(path: &str, programs: &ProgramRegistry) -> Result<FileReport, Diagnostics> {
    let source = programs.permissions.source_for_file(Path::new(path));
    let manifests = kubernetes::read(&[path.to_owned()], &source)?;
    let plan = programs.confined_to(&source).with_context(
        programs.user_defined(),
        &[],
        |plan_context| kubernetes::plan::plan(&manifests, plan_context),
    )?;
    Ok(FileReport {
        what: format!(
            "Kubernetes manifests: {}{}",
            count(manifests.len(), "object"),
            describe_unsupported(&plan.unsupported)
        ),
        without_effect: plan.ignored,
        warnings: plan.warnings,
    })
}

fn compose_file(path: &str, context: &Context) -> Result<FileReport, Diagnostics> {
    let source = context.programs.permissions.source_for_file(Path::new(path));
    let programs = &context.programs.confined_to(&source);
    let project = compose::read(path, &compose::ComposeOptions { source, ..Default::default() })?;
    let cluster = programs.with_context(programs.user_defined(), &[], |plan_context| {
        plan::plan(&project, plan_context)
    })?;
    // A Compose file can be valid even if its default scenario is not.
    let templates = match ScenarioPlan::open(Path::new(path), programs) {
        Ok(_) => describe_templates(&context.project(Path::new(path), &Selection::default())?),
        Err(_) => String::new(),
    };
    Ok(FileReport {
        what: format!(
            "a Compose file: {}{templates}",
            count(cluster.containers.len(), "container")
        ),
        without_effect: cluster.ignored,
        warnings: cluster.warnings,
    })
}

/// Validates a configuration file by loading it in its program's emulator.
fn config(
    path: &str,
    text: &str,
    kind: &ProgramConfig,
    programs: &ProgramRegistry,
) -> Result<FileReport, Diagnostics> {
    let what = kind.what;
    let program = kind.program;
    let Some(load) = programs.load(program) else {
        let message = format!("cannot validate {what}: this build has no emulator for {program}");
        let problem = Diagnostic::at(Origin::new(path, 0), message);
        return Err(problem.help("`cargo squall` builds with all emulators").into());
    };

    // Use an absolute path, because nginx resolves relative paths against its own prefix.
    let directory = std::env::current_dir().unwrap_or_default();
    let absolute = directory.join(path).display().to_string();
    let args = kind.args.iter().map(|arg| arg.replace("FILE", &absolute));
    let mounted = |path: &str, text: &str| {
        let file = MountedFile { shown_as: path.into(), content: text.into() };
        (path.to_owned(), file)
    };
    let files = kind.main_file.map(|main_file| {
        let main_file = mounted(MAIN_FILE, &main_file.replace("FILE", &absolute));
        Files::mounted(BTreeMap::from([main_file, mounted(&absolute, text)]))
    });
    let spec = ProcessSpec {
        args: args.collect(),
        // The PostgreSQL image requires an authentication setting.
        env: [("POSTGRES_HOST_AUTH_METHOD".to_owned(), "trust".to_owned())].into(),
        files: files.unwrap_or_else(Files::real),
        ..ProcessSpec::default()
    };

    let prefix = format!("{}/", directory.display());
    let make_relative = |origin: &mut Origin| {
        if let Some(relative) = origin.file.strip_prefix(&prefix) {
            origin.file = relative.into();
        }
    };
    let source = programs.permissions.source_for_file(Path::new(path));
    let rewrite_diagnostics = |list: &mut Vec<Diagnostic>| {
        // A message about an included file can quote its contents.
        for diagnostic in list.iter_mut() {
            if let Some(origin) = diagnostic.origin.clone()
                && *origin.file != *MAIN_FILE
                && let Err(error) = source.check(Path::new(&*origin.file))
            {
                *diagnostic = Diagnostic::at(origin, error);
            }
        }
        let origins = list.iter_mut().filter_map(|one| one.origin.as_mut());
        origins.for_each(make_relative);
    };

    let loaded = load.load(&spec).map_err(|Diagnostics(mut problems)| {
        rewrite_diagnostics(&mut problems);
        Diagnostics(problems)
    })?;
    let mut info = loaded.info;
    rewrite_diagnostics(&mut info.warnings);
    for (_, origin) in &mut info.without_effect {
        make_relative(origin);
    }

    let names = info.names_required.iter().map(|(name, _)| name.as_str());
    let names = names.collect::<Vec<_>>().join(", ");
    Ok(FileReport {
        what: if names.is_empty() {
            what.to_owned()
        } else {
            format!("{what}; these names must resolve when it starts: {names}")
        },
        without_effect: info.without_effect,
        warnings: info.warnings,
    })
}
