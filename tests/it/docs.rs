//! Generates pages and tables of the book from the source code. `cargo xtask docs` rewrites them.

mod keys;
mod limits;
mod tables;

#[test]
fn rust_example_of_the_readme_is_a_test() {
    let read = |path| std::fs::read_to_string(squall_tests::root().join(path)).unwrap();
    let readme = read("README.md");
    let (_, rest) = readme.split_once("```rust\n").unwrap();
    let (example, _) = rest.split_once("```").unwrap();
    assert!(read("examples/rust/notes/tests/it/first.rs").contains(example));
}
