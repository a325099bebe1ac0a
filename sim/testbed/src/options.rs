//! Reads the scenario of a request, and applies the selecting options to it.

use std::path::Path;

use squall_host::{Diagnostic, Diagnostics};
use squall_record::{MaskedOption, Selection};
use squall_scenario::file::client::ClientEnvironment;
use squall_scenario::file::relocate::rebase_path;
use squall_scenario::file::{
    ComposeSelection, ExecStep, ScenarioProgram, ServiceCommand, parse_command,
};
use squall_scenario::{ProgramRegistry, Scenario, ScenarioPlan, Secrets};
use squall_view::output::findings_owner;

use crate::planner::Planner;
use crate::request::{Request, Source, Target};

/// Returns the user's scenario, with all options that change it before anything runs.
pub(crate) fn read_scenario(planner: &Planner) -> Result<Scenario, Diagnostics> {
    let Request { source, selection, target, supplied, .. } = &planner.request;
    let Selection {
        variant,
        implementations,
        setup,
        test,
        files,
        profiles,
        explore,
        branch,
        // `Project::read` applies these next.
        requests: _,
        from: _,
        // These select among the runs of a scenario.
        experiments: _,
        shift_steps: _,
        call_fault: _,
    } = selection;
    if branch.is_some() && *target == Target::Real {
        let message = "`--branch` requires the simulation, because real runs are not deterministic";
        return Err(Diagnostic::new(message).into());
    }

    let mut scenario = match source {
        Source::File(file) => {
            let compose = ComposeSelection { files: files.clone(), profiles: profiles.clone() };
            let programs = &planner.programs;
            let mut scenario = programs.open_scenario_with(file, variant.as_deref(), &compose)?;
            scenario.supplied = source_credentials(&scenario, programs).unwrap_or_default();
            scenario
        }
        Source::Code(code) => code.scenario.clone(),
    };
    scenario.supplied.extend(supplied.clone());

    for entry in implementations {
        let (name, program) = use_entry(entry).map_err(|error| invalid("--use", entry, error))?;
        scenario.system.implementations.insert(name.to_owned(), ScenarioProgram::named(0, program));
    }
    if !setup.is_empty() {
        let commands = setup.iter().map(|option| {
            let ExecStep { target, command, .. } = command_option("--setup", option)?;
            Ok(ServiceCommand { service: target, command })
        });
        scenario.system.setup = commands.collect::<Result<_, Diagnostic>>()?;
    }
    if *explore && scenario.budgets().next().is_none() && scenario.default_experiments.is_none() {
        scenario.replace_experiments();
    }

    if let Some(test) = test {
        let workload = command_option("--test", test)?;
        let service = workload.target.value.clone();
        if scenario.use_test(workload, planner.request.directory(), &planner.source())? {
            planner.request.frontend.print(&format!(
                "note: service `{service}` runs only the `--test` command, not its own command"
            ));
        }
    }
    Ok(scenario)
}

/// With `--from`, makes the scenario start in the old version, which is therefore the one that discovery examines.
pub(crate) fn start_in_old_version(
    scenario: &mut Scenario,
    request: &Request,
) -> Result<(), Diagnostic> {
    let Some(from) = &request.selection.from else { return Ok(()) };
    let has_command = scenario.workloads().next().is_some();
    if has_command && scenario.default_workload().is_none() && !request.selection.explore {
        let message =
            "the experiments of `--from` repeat a command only with `experiments: default`";
        let help = "write such a scenario with `squall init --test 'SERVICE: COMMAND'`, or add `--explore`";
        return Err(Diagnostic::new(message).help(help));
    }

    // In `system.version`, a directory is relative to the scenario.
    let directory = request.directory();
    let version = if Path::new(from).is_dir() && !directory.as_os_str().is_empty() {
        rebase_path(from, Path::new("-"), &directory.join("-"))
    } else {
        from.to_owned()
    };
    scenario.system.version = Some(version.into());
    Ok(())
}

/// Returns the passwords that a finding omits from the commands that it has copied from its source.
fn source_credentials(
    scenario: &Scenario,
    programs: &ProgramRegistry,
) -> Option<ClientEnvironment> {
    let saved = scenario.finding.as_ref().filter(|_| !scenario.secrets.is_empty())?;
    let directory = Path::new(&*scenario.file).parent()?;
    let directory = findings_owner(directory).unwrap_or(directory);
    let path = directory.join(Path::new(&saved.source).file_name()?);
    let source = programs.open_scenario(&path, saved.variant.as_deref()).ok();
    // Planning reports the variables that are still missing.
    let plan = ScenarioPlan::new(source.filter(|it| !it.is_starter)?, directory, programs);
    Some(plan.ok()?.credentials())
}

/// Parses `NAME=IMPLEMENTATION`.
fn use_entry(text: &str) -> Result<(&str, &str), &'static str> {
    let entry = text.split_once('=').filter(|(name, value)| !name.is_empty() && !value.is_empty());
    entry.ok_or("expected a service or image and its implementation, such as db=emulator")
}

/// Parses `SERVICE: COMMAND`. The command is split as in Compose.
pub(crate) fn service_command(text: &str) -> Result<ExecStep, String> {
    let (service, command) = text.split_once(':').unwrap_or_default();
    let service = service.trim();
    let command = parse_command(command)?;
    if service.is_empty() || service.contains(char::is_whitespace) || command.is_empty() {
        return Err("expected a service and a command, such as 'tests: pytest -x'".to_owned());
    }
    Ok(ExecStep::new(service.to_owned().into(), command))
}

pub(crate) fn command_option(name: &str, option: &MaskedOption) -> Result<ExecStep, Diagnostic> {
    check_unmasked(name, option)?;
    service_command(&option.value).map_err(|error| {
        let secrets = Secrets::of_command(std::slice::from_ref(&option.value));
        invalid(name, &secrets.masked(&option.value), &secrets.masked(&error))
    })
}

/// Fails if a value is from a record or a printed command that omits its credentials.
pub(crate) fn check_unmasked(name: &str, option: &MaskedOption) -> Result<(), Diagnostic> {
    if !option.value.starts_with(MaskedOption::PREFIX) {
        return Ok(());
    }
    let message = format!("`{name} '{}'` omits credentials", option.value);
    let help = format!(
        "pass the original `{name}` again; to avoid this, write `$NAME` for each credential"
    );
    Err(Diagnostic::new(message).help(help))
}

fn invalid(option: &str, value: &str, error: &str) -> Diagnostic {
    Diagnostic::new(format!("invalid value `{value}` for `{option}`: {error}"))
}
