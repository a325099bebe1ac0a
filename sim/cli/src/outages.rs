//! `squall outages`: outages that others had, with their cures (`examples/outages`). They are part of the program, so that
//! whoever has installed it can play them at once.

use std::io::Write;
use std::path::{Path, PathBuf};

use include_dir::{Dir, include_dir};
use squall_host::Diagnostic;
use squall_image::ImageStore;
use squall_story::file;
use squall_yaml::suggestion;

use crate::exit::{CommandExit, CommandResult, bad_input, refused, written};

/// `outages` is a symlink to `examples/outages`, so that the published crate contains the files.
static OUTAGES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/outages");

const SCENARIO: &str = "scenario.yaml";

/// Prints the name of each, and what happened.
pub(crate) fn list() -> CommandResult {
    let mut out = anstream::stdout().lock();
    let width = names().map(str::len).max().unwrap_or(0);
    for name in names() {
        let scenario = OUTAGES.get_file(Path::new(name).join(SCENARIO));
        let text = scenario.and_then(|file| file.contents_utf8()).unwrap_or_default();
        let title = file::title(&name.into(), text).map_err(refused)?;
        let about = title.about.unwrap_or_default().replace('\n', " ");
        let first = about.split_inclusive(". ").next().unwrap_or_default().trim_end();
        written(writeln!(out, "{name:width$}  {first}"))?;
    }
    written(writeln!(
        out,
        "\nsquall outages NAME plays one, and squall outages NAME --variant cured its cure."
    ))?;
    Ok(CommandExit::Passed)
}

/// Writes the files of one to the user's folder for caches: its scenario.
pub(crate) fn file(name: &str) -> Result<PathBuf, CommandExit> {
    if !names().any(|known| known == name) {
        let known: Vec<&str> = names().collect();
        let problem = Diagnostic::new(format!("there is no outage `{name}`"));
        return Err(refused(problem.help(suggestion(name, &known))));
    }
    let folder = ImageStore::default_folder().with_file_name("outages");
    let written = std::fs::create_dir_all(&folder).and_then(|()| OUTAGES.extract(&folder));
    written.map_err(|error| bad_input(format_args!("{}: {error}", folder.display())))?;
    Ok(folder.join(name).join(SCENARIO))
}

fn names() -> impl Iterator<Item = &'static str> {
    OUTAGES.dirs().filter_map(|folder| folder.path().to_str())
}
