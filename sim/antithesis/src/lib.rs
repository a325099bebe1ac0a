//! The files and environment variables that give a container the Antithesis SDK protocol.
//!
//! A platform installs [`EXECUTABLES`], mounts a directory at [`MESSAGE_DIRECTORY`], and starts
//! each command with its [`environment`]. Programs write JSON lines to files in that directory,
//! directly or through the library. The platform collects them with a [`MessageWatcher`].
//!
//! | module | contents |
//! |---|---|
//! | `reader` | reading new messages from a directory |
//! | `watcher` | reading only the files that inotify reports as changed; responses to the helper |

mod reader;
mod watcher;

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

pub use reader::SdkMessage;
pub use watcher::MessageWatcher;

/// The container path of the directory for message files. It is under /dev, which is neither part
/// of the image nor subject to disk faults.
pub const MESSAGE_DIRECTORY: &str = "/dev/antithesis";
/// The container path from which the SDKs load [`LIBRARY`].
pub const LIBRARY_PATH: &str = "/usr/lib/libvoidstar.so";
/// The container path of [`HELPER`].
const HELPER_PATH: &str = "/usr/lib/antithesis-stop-faults";

/// The SDK library. It appends messages to a file in [`MESSAGE_DIRECTORY`].
pub const LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/libvoidstar.so"));
/// The static program behind `$SQUALL` and `$ANTITHESIS_STOP_FAULTS`. It sends
/// `{"squall_request":{"id":ID,"args":[…]}}`, and waits for [`MessageWatcher::respond`].
const HELPER: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/helper"));
/// The files to install with mode 0755, as (container path, contents).
pub const EXECUTABLES: [(&str, &[u8]); 2] = [(LIBRARY_PATH, LIBRARY), (HELPER_PATH, HELPER)];

/// The maximum length of a line that starts with `{`, which may be a message or an operation.
const JSON_LINE_MAX_BYTES: usize = 16 << 20;
/// The maximum length of any other line. Longer lines are split, as Docker does.
pub const TEXT_LINE_MAX_BYTES: usize = 16 << 10;
/// The capacity of a message directory. Data beyond this offset in a file is not read.
pub const DIRECTORY_MAX_BYTES: u64 = 1 << 30;

/// The command id of the main process and of files that all processes share.
const MAIN_PROCESS: u32 = 0;
/// The file to which the library and the helper append.
const LIBRARY_FILE: &str = "library.jsonl";
/// The symlink to the helper that `$SQUALL` names.
const HELPER_LINK: &str = "squall";
/// The variables that name a per-command file, each with the prefix of its file names.
const COMMAND_FILES: [(&str, &str); 2] =
    [("ANTITHESIS_SDK_LOCAL_OUTPUT", "command-"), ("SQUALL_HISTORY", "history-")];

/// Returns the environment variables for a command. The main process has id 0, and gets no `SQUALL`.
pub fn environment(command_id: u32) -> Vec<(String, String)> {
    let shared = [
        ("ANTITHESIS_OUTPUT_DIR", MESSAGE_DIRECTORY.to_owned()),
        ("ANTITHESIS_STOP_FAULTS", HELPER_PATH.to_owned()),
    ];
    let files = COMMAND_FILES
        .map(|(name, prefix)| (name, format!("{MESSAGE_DIRECTORY}/{prefix}{command_id}.jsonl")));
    let helper = (command_id != MAIN_PROCESS)
        .then(|| ("SQUALL", format!("{MESSAGE_DIRECTORY}/{HELPER_LINK}")));
    let all = shared.into_iter().chain(files).chain(helper);
    all.map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Creates a message directory and the files in it that processes of different users share. Any
/// user can write to them. Existing files are kept.
fn create_message_directory(directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    // No sticky bit: `fs.protected_regular` would stop users from opening each other's files.
    fs::set_permissions(directory, Permissions::from_mode(0o777))?;
    let main_files = COMMAND_FILES.map(|(_, prefix)| format!("{prefix}{MAIN_PROCESS}.jsonl"));
    for name in main_files.iter().map(String::as_str).chain([LIBRARY_FILE, "sdk.jsonl"]) {
        match fs::File::create_new(directory.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            created => created?.set_permissions(Permissions::from_mode(0o666))?,
        }
    }
    match symlink(HELPER_PATH, directory.join(HELPER_LINK)) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        created => created,
    }
}

/// Returns true if buffered output ends with a newline or has reached the maximum line length.
pub fn is_line_complete(line: &[u8]) -> bool {
    let max_bytes = if line.starts_with(b"{") { JSON_LINE_MAX_BYTES } else { TEXT_LINE_MAX_BYTES };
    line.ends_with(b"\n") || line.len() >= max_bytes
}

/// Returns the id of the command that writes to a file, or `None` if it is not a message file.
fn command_id(file_name: &str) -> Option<u32> {
    let stem = file_name.strip_suffix(".jsonl").or_else(|| file_name.strip_suffix(".json"))?;
    let id = COMMAND_FILES.iter().find_map(|(_, prefix)| stem.strip_prefix(prefix)?.parse().ok());
    Some(id.unwrap_or(MAIN_PROCESS))
}
