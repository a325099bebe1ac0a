//! Tests `squall sweep --each-call` with a store that is written in Bash.

use std::path::PathBuf;

use crate::common::{assert_contains, directory_with, edit, read, run, run_unwrapped, unwrapped};

/// Stores a set. Each `add` writes all elements to a new file with the commands in the argument.
const STORE: &str = r#"cd /data
shopt -s nullglob
report() { echo "{\"process\":$start,\"type\":\"$1\",\"f\":\"$2\",\"value\":$3}"; }
write() { echo "${all[@]}" > "$1"; }
start=$EPOCHSECONDS old=$(echo *.db)
for file in $old; do for value in $(< "$file"); do all[value]=$value; done; done
[ -n "$old" ] || for value in 1 2 3; do
  report invoke add $value
  all[value]=$value new=$value.db
  eval "$1"
  old=$new
  report ok add $value
  read -t 2 <> <(:)
done
IFS=,
while :; do
  report invoke read null; report ok read "[${all[*]}]"
  read -t 10 <> <(:)
done
"#;

const CORRECT: &str = "write tmp; sync tmp; mv tmp $new; sync .; rm -f $old";
const RENAMES_BEFORE_SYNC: &str = "write tmp; mv tmp $new; sync .; rm -f $old";
const REMOVES_BEFORE_SYNC: &str = "write $new; rm -f $old; sync $new";

fn project(name: &str, commit: &str, explore: &str) -> PathBuf {
    let commit = commit.replace('$', "$$");
    let compose = format!(
        "services:
  db:
    image: example/db
    command: [bash, /store.sh, '{commit}']
    volumes: ['./store.sh:/store.sh:ro', 'data:/data']
volumes: {{data: {{}}}}
"
    );
    let scenario = format!(
        "scenario: x
system: {{compose: compose.yaml, use: {{db: installed}}}}
phases: [{{phase: setup, for: 1s}}, {{phase: faults, for: 5s, explore: {explore}}}]
invariants: [set: {{lag: 0s}}]
"
    );
    directory_with(name, &[("compose.yaml", &compose), ("x.yaml", &scenario), ("store.sh", STORE)])
}

#[test]
#[needs(GUESTS)]
fn removal_before_the_sync_of_the_replacement_fails_after_a_power_loss() {
    let project = project("each-syscall-removal", REMOVES_BEFORE_SYNC, "{model: [power_loss]}");
    let line = "sweep x.yaml --each-call --until-failure";
    let text = run_unwrapped(&project, line, 1);
    let expected = [
        "syscall kill before kill after power loss before power loss after",
        "db remove /data/*.db #2 n/a n/a passed FAILED (data)",
        "--call-fault '2:power-loss-after/data db remove /data/*.db #2'",
    ];
    assert_contains(&text, &expected);
}

#[test]
#[needs(GUESTS)]
#[ignore = "takes several seconds"]
fn finding_is_not_verified_with_another_row_of_its_syscall() {
    let project = project("each-syscall-rename", RENAMES_BEFORE_SYNC, "{}");
    let line = "sweep x.yaml --each-call=storage --until-failure --shrink";
    run(&project, line, 1);
    let finding = std::fs::read_dir(project.join("squall/findings")).unwrap().next().unwrap();
    let path = format!("squall/findings/{}", finding.unwrap().file_name().display());
    assert_contains(&read(&project, &path), &["power_off: ", "discard_unsynced: "]);
    run(&project, &format!("run {path}"), 1);

    edit(&project, "compose.yaml", "write tmp;", "write tmp; sync tmp;");
    assert_contains(&run(&project, "sweep x.yaml --each-call", 0), &["UNSEEN"]);
}

#[test]
#[needs(GUESTS)]
#[ignore = "takes several seconds"]
fn correct_store_passes_every_crash() {
    let project = project("each-syscall-correct", CORRECT, "{}");
    let text = run_unwrapped(&project, "sweep x.yaml --each-call", 0);
    assert!(!text.contains("n/a") && text.contains("rename /data/*.db"), "{text}");
}

#[test]
#[needs(GUESTS)]
#[ignore = "takes several seconds"]
fn only_the_crashes_that_the_budget_permits_are_tested() {
    let commit = "write $new; rm -f $old";
    let kills = project("each-syscall-kills", commit, "{faults: [kill]}");
    let text = run_unwrapped(&kills, "sweep x.yaml --each-call", 0);
    assert_contains(&text, &["passed passed n/a n/a"]);
    let text = unwrapped(&run(&kills, "sweep x.yaml --each-call=network", 2));
    assert_contains(&text, &["no service called another"]);
}

#[test]
#[needs(GUESTS)]
fn service_that_the_budget_protects_is_not_crashed() {
    for budget in
        ["{faults: [pause]}", "{faults: [kill], min_healthy: {db: 1}}", "{target_sets: [minority]}"]
    {
        let project = project("each-syscall-forbidden", "sync .", budget);
        let text = run_unwrapped(&project, "sweep x.yaml --each-call", 2);
        assert_contains(&text, &["`explore` permits no crash"]);
    }
}
