//! Generates the command output and the diagrams in the documentation. `cargo xtask docs` rewrites
//! them.
//!
//! | module | purpose |
//! |---|---|
//! | `console` | runs the `console` blocks of all Markdown files, including the tutorials |
//! | `diagram` | the diagram of `squall why` |
//! | `sample` | matches and updates output that contains `...` |

mod console;
mod diagram;
mod sample;

use std::path::{Path, PathBuf};

/// Returns the root of the repository.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap().to_owned()
}
