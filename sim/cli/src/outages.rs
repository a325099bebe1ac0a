//! `squall outages`: reproductions of real outages and their fixes (`examples/outages`). They are
//! embedded in the binary, so they work without a checkout.

use std::io::Write;
use std::path::{Path, PathBuf};

use anstyle::Style;
use include_dir::{Dir, include_dir};
use squall_host::Diagnostic;
use squall_image::ImageStore;
use squall_report::text::TextTable;
use squall_scenario::file;
use squall_yaml::suggestion;

use crate::exit::{CommandExit, CommandResult, bad_input, check_stdout, reject_input};

/// The embedded outage scenarios. `outages` is a symlink to `examples/outages`, so that the
/// published crate contains the files.
static OUTAGES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/outages");

const SCENARIO: &str = "scenario.yaml";

/// Prints each outage's name and the first sentence of its description.
pub(crate) fn list() -> CommandResult {
    let mut out = anstream::stdout().lock();
    let mut table = TextTable::new().unindented().separated_by("  ");
    for name in names() {
        let scenario = OUTAGES.get_file(Path::new(name).join(SCENARIO));
        let text = scenario.and_then(|file| file.contents_utf8()).unwrap_or_default();
        let title = file::title(&name.into(), text).map_err(reject_input)?;
        let description = title.description.unwrap_or_default().replace('\n', " ");
        let first = description.split_inclusive(". ").next().unwrap_or_default().trim_end();
        table.row(Style::new(), [name, first]);
    }
    check_stdout(table.write(&mut out))?;
    check_stdout(writeln!(
        out,
        "\nRun one with `squall outages NAME`. Add `--variant fixed` to run it with its fix."
    ))?;
    Ok(CommandExit::Passed)
}

/// Extracts the outages to the user's cache directory and returns the path of the named one's
/// scenario.
pub(crate) fn file(name: &str) -> Result<PathBuf, CommandExit> {
    if !names().any(|known| known == name) {
        let known: Vec<&str> = names().collect();
        let problem =
            Diagnostic::new(format!("there is no outage `{name}` in the incident gallery"));
        return Err(reject_input(problem.help(suggestion(name, &known))));
    }
    let directory = ImageStore::default_directory().with_file_name("outages");
    let written = std::fs::create_dir_all(&directory).and_then(|()| OUTAGES.extract(&directory));
    written.map_err(|error| bad_input(format_args!("{}: {error}", directory.display())))?;
    Ok(directory.join(name).join(SCENARIO))
}

fn names() -> impl Iterator<Item = &'static str> {
    OUTAGES.dirs().filter_map(|directory| directory.path().to_str())
}
