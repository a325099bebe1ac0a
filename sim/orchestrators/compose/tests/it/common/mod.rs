//! Plans Compose projects using the fake programs.

#[path = "../../../../container/tests/it/common/hosts.rs"]
pub(crate) mod hosts;
#[path = "../../../../container/tests/it/common/programs.rs"]
mod programs;

use std::collections::BTreeMap;

use squall_compose::plan::{self, ComposePlan};
use squall_compose::{self as compose, ComposeOptions};
use squall_container::PlanningContext;
use squall_host::Diagnostics;

pub(crate) use programs::check_command;
use programs::find;

/// Plans the Compose file in `text`. `programs` corresponds to the scenario key `use`, with the
/// default `*: emulator`.
pub(crate) fn plan_text(text: &str, programs: &[(&str, &str)]) -> Result<ComposePlan, Diagnostics> {
    let project = compose::read_text(
        "demo/docker-compose.yml",
        text,
        &BTreeMap::new(),
        &ComposeOptions::default(),
    )?;
    plan_project(&project, programs)
}

pub(crate) fn plan_project(
    project: &compose::ComposeProject,
    programs: &[(&str, &str)],
) -> Result<ComposePlan, Diagnostics> {
    let programs = [("*", "emulator")].iter().chain(programs);
    let programs = programs.map(|(k, v)| ((*k).to_owned(), (*v).into())).collect();
    let context = PlanningContext {
        programs: &programs,
        load: &find,
        check_command: &check_command,
        images: &|image| Err(squall_container::ImageUnavailable::not_found(image)),
        is_real_platform: false,
    };
    plan::plan(project, &context)
}
