//! The operator commands `log dump`, `log verify` and `log replay`.
//!
//! They read the files of a stopped store. Out of scope: in-place repair; `replay` writes a new
//! store and leaves the old one unchanged.

use squall_host::disk::Disk;
use squall_host::journal::{self, JournalLine};
use squall_host::{Diagnostic, Diagnostics, Host};

use crate::error::Error;
use crate::log::files::DirectoryFiles;
use crate::log::recovery::{RecoveredStore, recover};
use crate::snapshot;

const USAGE: &str = "log dump DIR|FILE, log verify DIR, or log replay FROM INTO [--until SEQ]";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LogToolCommand {
    Dump { path: String },
    Verify { directory: String },
    Replay { from: String, into: String, until: Option<u64> },
}

impl LogToolCommand {
    /// Parses the arguments after `log`.
    pub(crate) fn parse(args: &[String]) -> Result<Self, Diagnostics> {
        let words: Vec<&str> = args.iter().map(String::as_str).collect();
        let path = |text: &str| match text.trim_end_matches('/') {
            "" => text.to_owned(),
            trimmed => trimmed.to_owned(),
        };
        match *words {
            ["dump", from] => Ok(Self::Dump { path: path(from) }),
            ["verify", directory] => Ok(Self::Verify { directory: path(directory) }),
            ["replay", from, into] => {
                Ok(Self::Replay { from: path(from), into: path(into), until: None })
            }
            ["replay", from, into, "--until", seq] | ["replay", "--until", seq, from, into] => {
                let until = seq.parse().map_err(|error| {
                    Diagnostic::new(format!("invalid value `{seq}` for --until: {error}"))
                        .help("expected a sequence number, as printed by `log dump`")
                })?;
                Ok(Self::Replay { from: path(from), into: path(into), until: Some(until) })
            }
            _ => Err(Diagnostic::new(format!("invalid command `log {}`", words.join(" ")))
                .help(format!("usage: squall-service kvstore {USAGE}"))
                .into()),
        }
    }
}

/// Runs a `log` subcommand and prints its results.
pub(crate) async fn run(command: LogToolCommand, host: Host) -> Result<(), Error> {
    match command {
        LogToolCommand::Dump { path } => dump(&path, &host).await,
        LogToolCommand::Verify { directory } => {
            let found = load(&host.disk, &directory, None).await?;
            host.out.line(&describe(&directory, &found));
            Ok(())
        }
        LogToolCommand::Replay { from, into, until } => {
            let found = load(&host.disk, &from, until).await?;
            if let Some(file) = DirectoryFiles::list(&host.disk, &into).await?.paths(&into).pop() {
                return Err(Error::Occupied { directory: into, file });
            }
            let image = found.store.image();
            snapshot::write(&host.disk, &into, found.seq, &image, 0).await?;
            host.out.line(&describe(&from, &found));
            host.out.line(&format!("{into}: written"));
            Ok(())
        }
    }
}

async fn load(disk: &Disk, directory: &str, until: Option<u64>) -> Result<RecoveredStore, Error> {
    // Retain all idempotency keys.
    let found = recover(disk, directory, usize::MAX, until).await?;
    if found.is_new { Err(Error::NoStore { path: directory.to_owned() }) } else { Ok(found) }
}

fn describe(directory: &str, found: &RecoveredStore) -> String {
    let mut text = format!(
        "{directory}: {} keys and {} idempotency keys as of sequence {}; snapshot of {}",
        found.store.len(),
        found.store.idempotency_keys().in_order().len(),
        found.seq,
        found.base,
    );
    if let Some(torn) = &found.torn {
        text += &format!(
            "; {} has an unacknowledged batch at offset {} ({} bytes), which the next start truncates",
            torn.path, torn.at, torn.bytes
        );
    }
    text
}

/// Prints the offset and content of every line, including corrupt ones, in a file or in all store
/// files of a directory.
async fn dump(path: &str, host: &Host) -> Result<(), Error> {
    let paths = match DirectoryFiles::list(&host.disk, path).await {
        Ok(files) => files.paths(path),
        // The path is not a directory, so treat it as a file.
        Err(_) => vec![path.to_owned()],
    };
    if paths.is_empty() {
        return Err(Error::NoStore { path: path.to_owned() });
    }
    for path in paths {
        let file = host.disk.read(&path).await.map_err(Error::disk("read", &path))?;
        let file = journal::content(&file);
        let mut at = 0;
        loop {
            let (text, next) = match journal::read(file, at) {
                JournalLine::End => break,
                JournalLine::Good { text, next } => {
                    (String::from_utf8_lossy(text).into_owned(), next)
                }
                JournalLine::Bad(bad) => {
                    let line = String::from_utf8_lossy(&file[bad.at..bad.next]);
                    (format!("BAD: {}: {}", bad.why, line.escape_debug()), bad.next)
                }
            };
            host.out.line(&format!("{path}:{at} {text}"));
            at = next;
        }
    }
    Ok(())
}
