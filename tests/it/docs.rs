//! Generates pages and tables of the book from the source code. `cargo xtask docs` rewrites them.

mod keys;
mod limits;
mod tables;

#[test]
fn rust_example_of_the_readme_is_a_test() {
    let readme = read("README.md");
    let (_, rest) = readme.split_once("```rust\n").unwrap();
    let (example, _) = rest.split_once("```").unwrap();
    assert!(read("examples/rust/ledger/tests/it/first.rs").contains(example));
}

#[test]
fn rust_tutorial_shows_the_files_of_the_examples() {
    let page = read("docs/src/library.md");
    for (file, start) in [
        ("ledger/src/lib.rs", "// src/lib.rs\n"),
        ("ledger/docker-compose.yml", "# docker-compose.yml\n"),
        ("ledger/init.sql", "-- init.sql\n"),
        ("ledger/nginx.conf", "# nginx.conf\n"),
        ("ledger/tests/it/first.rs", "// tests/first.rs\n"),
        ("ledger/tests/it/generated.rs", "use squall_clients::reqwest::Client;\n"),
        ("election/tests/it/main.rs", "```rust\nfn election("),
    ] {
        let (block, _) = page.split_once(start).unwrap().1.split_once("```").unwrap();
        assert!(read(&format!("examples/rust/{file}")).contains(block), "{file} differs");
    }
}

fn read(path: &str) -> String {
    std::fs::read_to_string(squall_tests::root().join(path)).unwrap()
}
