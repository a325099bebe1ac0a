//! Reads a record written by `squall run --record`.

use std::io;
use std::path::Path;

use squall_record::RunRecord;

use crate::exit::{CommandExit, bad_input};

/// Reads a record. Prints any error.
pub(crate) fn read(file: &Path) -> Result<RunRecord, CommandExit> {
    let record = std::fs::read(file)
        .and_then(|bytes| serde_json::from_slice(&bytes).map_err(io::Error::from));
    record.map_err(|error| {
        let file = file.display();
        bad_input(format_args!(
            "{file}: cannot read the record: {error}\n  help: `squall run FILE --record run.json` writes one"
        ))
    })
}

/// Like [`read`], but also checks that each of these clients sent a request.
pub(crate) fn read_with(file: &Path, clients: &[String]) -> Result<RunRecord, CommandExit> {
    let record = read(file)?;
    let samples = record.requests.iter();
    let mut names: Vec<&str> = samples.map(|sample| sample.client.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    if let Some(name) = clients.iter().find(|name| !names.contains(&name.as_str())) {
        let names = names.join(", ");
        return Err(bad_input(format_args!(
            "no requests from client `{name}`; the record has: {names}"
        )));
    }
    Ok(record)
}
