//! Plans a run again with real programs, after an emulator reported unsupported behaviour.

use std::collections::BTreeSet;

use squall_record::RunRecord;
use squall_scenario::{ProgramRegistry, ScenarioPlan};

use crate::args::RunArgs;
use crate::open;

/// Returns the arguments and the plan of a run that applies the remedies in `record`, and prints a
/// note. Returns `None` if there is no remedy, or if the real programs are not available.
pub(super) fn plan(
    args: &RunArgs,
    programs: &ProgramRegistry,
    first: &ScenarioPlan,
    record: &RunRecord,
) -> Option<(RunArgs, ScenarioPlan)> {
    let unsupported = &record.summary.unsupported;
    let names = remedies(first, unsupported);
    // Fall back only once.
    if names.is_empty() || !args.selection.real.is_empty() {
        return None;
    }
    let mut args = args.clone();
    args.selection.real = names.into_iter().map(str::to_owned).collect();
    let generator = open::simulated(&args.file.path, &args.selection, programs).ok()?;
    let (plan, _) = open::select(&generator, &args.selection, args.seed).ok()?;
    if plan.outline.containers == first.outline.containers {
        return None;
    }
    let options = args.selection.real.join(" --real ");
    let reason = unsupported.first()?;
    args.output.print_note(format_args!("note: running again with `--real {options}`: {reason}"));
    Some((args, plan))
}

/// Returns the services whose real programs would avoid the `unsupported` behaviour.
pub(crate) fn remedies<'a>(plan: &ScenarioPlan, unsupported: &'a [String]) -> BTreeSet<&'a str> {
    let names = unsupported.iter().filter_map(|text| remedy(text));
    // The scenario's own choice takes precedence.
    names.filter(|name| !plan.scenario.system.programs.contains_key(*name)).collect()
}

/// Returns the name in a message that ends with "set `real: [NAME]` under `system`".
fn remedy(message: &str) -> Option<&str> {
    Some(message.rsplit_once("`real: [")?.1.split_once("]`")?.0)
}
