//! The `squall` CLI with this service linked in: `cargo run --example squall -- run
//! tests/kill-primary.yaml`.

fn main() {
    squall::cli().program("example/notes", notes_example::load).main()
}
