//! The `squall` command with the ledger linked in.

fn main() {
    squall::cli().program("ledger", ledger::load).main()
}
