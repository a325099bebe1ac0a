//! Replaces an emulator with the image or the installed program where it cannot be trusted.

use squall_host::launch::ProgramLoader;
use squall_host::{Diagnostic, Diagnostics, ProcessSpec};

use super::ContainerImplementation::{Image, Installed};
use super::choose::Selection;
use super::{ContainerSpec, Resolution, ResolveError, ResolvedContainer, command, peers};
use crate::{PlanningContext, commands, images, lints, scripts};

/// The real implementation of a container, or a hint on how to obtain one.
type RealProgram = Result<ResolvedContainer, String>;

/// Falls back if a container's emulator rejects its input, for any reason: only the real program
/// can tell whether the input is invalid. Also falls back, if possible, where a step or a hook needs
/// the real program or the emulator may behave differently.
pub(super) fn check_emulator(
    spec: &ContainerSpec<'_>,
    resolution: &mut Resolution,
    load_errors: Option<Diagnostics>,
    context: &PlanningContext<'_>,
) {
    let Ok(resolved) = resolution else { return };
    if !resolved.implementation.is_emulator() {
        return;
    }
    let Some(mut cause) = load_errors.and_then(|errors| errors.0.into_iter().next()) else {
        let find_step = context.unsupported_step.filter(|_| !resolved.is_pinned);
        if let Some(cause) =
            find_step.and_then(|find| find(spec, resolved.implementation.program()))
            && let Some(real) = to_real_program(spec, cause, context).map(Result::ok).transpose()
        {
            *resolution = real;
        } else if !resolved.is_pinned
            && let Some(real) = for_hooks(spec, context).transpose()
        {
            *resolution = real;
        } else if let Some(cause) = doubt(spec, resolved, context)
            && let Some(image) = to_image(spec, cause, context).transpose()
        {
            *resolution = image;
        }
        return;
    };
    cause.origin.get_or_insert_with(|| spec.origin.clone());
    let remedy = if resolved.is_pinned {
        format!("run the real program instead: `real: [{}]`", spec.name)
    } else {
        match to_real_program(spec, cause, context) {
            Ok(Err(hint)) => {
                format!("Squall falls back to the real program if it is available: {hint}")
            }
            Ok(Ok(real)) => return *resolution = Ok(real),
            Err(error) => return *resolution = Err(error),
        }
    };
    let program = resolved.implementation.program();
    let help = format!("this message is from the {program} emulator; {remedy}");
    let load = resolved.load.clone();
    resolved.load = ProgramLoader::from(move |process: &ProcessSpec| {
        load.load(process).map_err(|mut errors| {
            errors.0.iter_mut().for_each(|error| error.add_help(&help));
            errors
        })
    });
}

/// Falls back where an emulator is incompatible with the real programs in the system.
pub(super) fn check_system(
    specs: &[ContainerSpec<'_>],
    resolutions: &mut [Resolution],
    context: &PlanningContext<'_>,
) {
    for index in peers::databases_with_real_clients(specs, resolutions) {
        let (spec, message) =
            (&specs[index], "the PostgreSQL emulator supports only a subset of SQL");
        let cause = Diagnostic::at(spec.origin.clone(), format!("{}: {message}", spec.name));
        match (to_real_program(spec, cause.clone(), context), &mut resolutions[index]) {
            (Ok(Err(hint)), Ok(emulated)) => {
                emulated.warnings.push(cause.help(format!("for full SQL support, {hint}")));
            }
            (Ok(Err(_)), Err(_)) => {}
            (Ok(Ok(real)), resolution) => *resolution = Ok(real),
            (Err(error), resolution) => *resolution = Err(error),
        }
    }
    for (index, real_member) in peers::emulated_members_of_real_clusters(specs, resolutions) {
        let (spec, resolution) = (&specs[index], &mut resolutions[index]);
        let Ok(emulated) = resolution else { continue };
        let message = format!(
            "{name} forms a cluster with {member}, and an emulator cannot replicate with a real program",
            name = spec.name,
            member = specs[real_member].name
        );
        let cause = Diagnostic::at(spec.origin.clone(), message);
        let real = if emulated.is_pinned {
            Ok(Err("list all members under `real`, or all under `emulate`".to_owned()))
        } else {
            to_real_program(spec, cause.clone(), context)
        };
        match real {
            Ok(Err(hint)) => emulated.unsupported.push(cause.help(hint)),
            Ok(Ok(real)) => *resolution = Ok(real),
            Err(error) => *resolution = Err(error),
        }
    }
}

/// Resolves a container to its image, or else to the installed program, with a warning that gives
/// the `cause`. Fails if the image is broken.
pub(super) fn to_real_program(
    spec: &ContainerSpec<'_>,
    cause: Diagnostic,
    context: &PlanningContext<'_>,
) -> Result<RealProgram, ResolveError> {
    if let Some(image) = to_image(spec, cause.clone(), context)? {
        return Ok(Ok(image));
    }
    let mut selection = Selection::without_image(spec, context)?;
    selection.settings = None;
    let pull = format!("pull or build the image {}", spec.wanted.reference);
    // The local machine's tools differ too much from those of a base image such as BusyBox.
    let known = selection.emulator.and_then(images::known_program);
    let Some(executable) = known.and_then(|known| known.executables.first()) else {
        return Ok(Err(pull));
    };
    let line = spec.line();
    let is_direct = images::builtin_program(&line).is_some() || !images::is_script(&line);
    // Such a script relies on the image's `PATH`, `PGDATA` and directory owners.
    let starts_postgres = images::entry::initializes("postgres", false, &line).is_some()
        || line.iter().any(|part| part.contains("pg_basebackup") || part.contains("pg_ctl"));
    if !is_direct && starts_postgres {
        let name = &spec.name;
        return Ok(Err(format!(
            "{pull}, or set `real: [{name}]` if the script works with the installed PostgreSQL"
        )));
    }
    let tools = if is_direct { Vec::new() } else { scripts::external_commands(&line) };
    for name in [*executable].into_iter().chain(tools) {
        if let Err(error) = command::find_installed(&[name.to_owned()], context) {
            let install = error.help.filter(|_| name == *executable);
            let install = install.unwrap_or_else(|| format!("install `{name}`"));
            return Ok(Err(format!("{install}, or {pull}")));
        }
    }
    selection.selected = None;
    let installed = selection.build(Installed, context);
    Ok(installed.map(|real| with_cause(real, spec, cause)).map_err(|_| pull))
}

/// Resolves a container to its image, or returns `None` if the image is absent.
fn to_image(
    spec: &ContainerSpec<'_>,
    cause: Diagnostic,
    context: &PlanningContext<'_>,
) -> Result<Option<ResolvedContainer>, ResolveError> {
    // An image that runs `squall-service` contains the same emulator.
    if images::builtin_program(&spec.argv()).is_some() {
        return Ok(None);
    }
    let mut selection = Selection::without_image(spec, context)?;
    selection.settings = None;
    let Some(image) = selection.find_image(context)? else { return Ok(None) };
    Ok(Some(with_cause(selection.build(Image(image), context)?, spec, cause)))
}

/// Resolves a container to a real program that can run a hook that the shell emulator cannot.
/// Returns `None` if there is no such hook or program.
fn for_hooks(
    spec: &ContainerSpec<'_>,
    context: &PlanningContext<'_>,
) -> Result<Option<ResolvedContainer>, ResolveError> {
    for hook in spec.hooks.iter().filter(|hook| !hook.value.is_empty()) {
        let command = spec.expand(&hook.value);
        if (context.check_command)(&command).is_ok() {
            continue;
        }
        let message = "the shell emulator does not support this hook";
        let cause = Diagnostic::at(hook.origin.clone(), message);
        let is_mounted = |path: &str| (spec.file)(path).is_some();
        let real = if commands::are_programs_available(&command, is_mounted, context) {
            to_real_program(spec, cause, context)?.ok()
        } else {
            to_image(spec, cause, context)?
        };
        if real.is_some() {
            return Ok(real);
        }
    }
    Ok(None)
}

/// Returns a reason to prefer the image to an emulator that accepts the container's input.
fn doubt(
    spec: &ContainerSpec<'_>,
    resolved: &ResolvedContainer,
    context: &PlanningContext<'_>,
) -> Option<Diagnostic> {
    if resolved.is_selected {
        return None;
    }
    let mut probes = spec.probes.iter();
    let probe = probes.find(|probe| (context.check_command)(&spec.expand(&probe.command)).is_err());
    let probe = probe.map(|probe| {
        Diagnostic::at(probe.origin.clone(), "the shell emulator does not support this check")
    });
    let lint = || lints::check(spec).into_iter().next().map(|finding| finding.diagnostic);
    probe.or_else(lint).map(|cause| Diagnostic { help: None, ..cause })
}

fn with_cause(
    mut real: ResolvedContainer,
    spec: &ContainerSpec<'_>,
    cause: Diagnostic,
) -> ResolvedContainer {
    let message = format!(
        "{reason}, so {name} falls back to the real program instead of the emulator",
        reason = cause.message.trim_end_matches('.'),
        name = spec.name
    );
    real.warnings.insert(0, Diagnostic { message, ..cause });
    real
}
