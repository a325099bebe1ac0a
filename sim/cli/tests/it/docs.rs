//! Generates the command output and the diagrams in the documentation. `cargo xtask docs` rewrites
//! them.
//!
//! | module | purpose |
//! |---|---|
//! | `console` | runs the `console` blocks of all Markdown files, including the tutorials |
//! | `diagram` | the diagram of `squall why` |
//! | `sample` | matches and updates output that contains `...` |
//! | `terminal` | the README's terminal animation |

mod console;
mod diagram;
mod sample;
mod terminal;

use std::path::{Path, PathBuf};

pub(crate) use console::{TUTORIAL_OUTPUTS, without_colours};

/// Returns the root of the repository.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap().to_owned()
}
