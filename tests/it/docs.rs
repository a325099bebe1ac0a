//! Generates pages and tables of the book from the source code. `cargo xtask docs` rewrites them.

mod keys;
mod limits;
mod tables;
