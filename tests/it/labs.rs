//! Every scenario in `scenarios/`, and each of its variants, ends as its file says (`verdict`, `fails`),
//! at the seed that `squall run` takes. Every test run plays some of each lab, and the slow test all, with their variants
//! and more seeds.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use squall_record::{RunRecord, Verdict};
use squall_story::{Scenario, ScenarioPlan, file};
use squall_tests::{plan_as, play, root, scenarios};

/// What to say of a run that did not pass.
fn complaint(path: &Path, variant: Option<&str>, seed: u64, record: &RunRecord) -> String {
    let expectations = record.summary.phases.iter().flat_map(|phase| {
        let broken =
            phase.expectations.iter().filter(|expectation| expectation.holds != Some(true));
        broken.map(move |broken| {
            format!("  {} in \"{}\": {}", broken.what, phase.name, broken.actual)
        })
    });
    let invariants =
        record.summary.invariants.iter().filter(|invariant| invariant.holds != Some(true));
    let lines: Vec<String> = expectations
        .chain(invariants.map(|broken| format!("  {}: {}", broken.name, broken.detail)))
        .collect();
    let shown = path.strip_prefix(root()).unwrap().display();
    let variant = variant.map(|name| format!(" --variant {name}"));
    let variant = variant.unwrap_or_default();
    format!(
        "{:?}\n{}\nreplay: cargo run --release -- run {shown}{variant} --seed {seed}",
        record.summary.verdict,
        lines.join("\n")
    )
}

#[test]
fn a_database_or_a_backend_of_the_compose_lab_dies() {
    end_as_they_say("postgres-compose", &["kill-follower"]);
}

#[test]
fn databases_and_nodes_of_the_kubernetes_lab_die() {
    end_as_they_say("postgres-k8s", &["demo-failover", "node-loss"]);
}

#[test]
fn money_of_splitdim_adds_up() {
    end_as_they_say("splitdim", &["answers-lost kvstore", "store-power-loss"]);
}

#[test]
fn counters_die() {
    end_as_they_say("ha-counter", &["counter-killed", "counter-killed lock-early-release"]);
}

#[test]
fn a_leader_of_the_weather_stops() {
    end_as_they_say("weather-patroni", &["stop-agent"]);
}

#[test]
fn outages_happen_again_and_are_cured() {
    let quick = ["keep-alive-hangs-up-first", "nginx-resolves-once", "readiness-asks-the-database"];
    let differ = quick.map(|name| {
        contradictions(&outages().join(name).join("scenario.yaml"), own_or(&[1]))
            .collect::<Vec<_>>()
    });
    let differ = differ.concat();
    assert!(differ.is_empty(), "{}", differ.join("\n\n"));
}

#[test]
fn the_book_has_every_outage() {
    let page = std::fs::read_to_string(root().join("docs/src/outages.md")).unwrap();
    for folder in std::fs::read_dir(outages()).unwrap() {
        let name = folder.unwrap().file_name().into_string().unwrap();
        if name != "README.md" {
            assert!(page.contains(&format!("[{name}]")), "{name} is missing");
            let picture = root().join(format!("docs/src/outages/{name}.png"));
            assert!(picture.exists(), "{name} has no picture: docs/gallery.sh {name}");
        }
    }
}

/// `tests/sweeps.py` finds the sweeps by patterns in the files. This finds them as Squall reads the files.
#[test]
fn the_book_has_every_sweep_of_the_labs() {
    let page = std::fs::read_to_string(root().join("docs/src/swept.md")).unwrap();
    let names = page.lines().filter_map(|line| line.split('|').nth(1)).map(str::trim);
    let listed: BTreeSet<String> =
        names.filter(|name| name.contains('/')).map(str::to_owned).collect();
    let wanted: BTreeSet<String> =
        scenarios().into_iter().flat_map(|path| sweeps_of(&path)).collect();
    let differ: Vec<&String> = listed.symmetric_difference(&wanted).collect();
    assert!(differ.is_empty(), "run `tests/sweeps.py --check` for {differ:#?}");
}

/// As docs/src/swept.md names them.
fn sweeps_of(path: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(path).unwrap();
    let story = |variant| {
        let scenario = Scenario::open_as(path, variant, &|_| Ok(Vec::new())).unwrap();
        Scenario { name: String::new(), ..scenario }
    };
    let base = story(None);
    let name = path.strip_prefix(root().join("scenarios")).unwrap().with_extension("");
    let name = name.display();
    if base.verdict != Verdict::Passed || !base.fails.is_empty() {
        return Vec::new();
    }
    if base.phases.iter().all(|phase| phase.explore.is_none()) {
        return vec![name.to_string()];
    }
    let variants = file::title(&base.file, &text).unwrap().variants;
    let others = variants.iter().filter(|variant| story(Some(variant)) != base);
    let others = others.map(|variant| format!("{name} --explore --variant {variant}"));
    others.chain([format!("{name} --explore")]).collect()
}

#[test]
#[ignore = "takes minutes, and needs the programs that the outages name; .ci/nightly outages"]
fn every_outage_happens_again_and_is_cured() {
    let mut folders: Vec<_> =
        std::fs::read_dir(outages()).unwrap().map(|it| it.unwrap().path()).collect();
    folders.retain(|folder| folder.is_dir());
    folders.sort();
    let of = |folder: &PathBuf| {
        let path = folder.join("scenario.yaml");
        contradictions(&path, own_or(&[1, 2, 3, 4, 5])).collect::<Vec<_>>()
    };
    let differ: Vec<String> = folders.iter().flat_map(of).collect();
    assert!(differ.is_empty(), "{}", differ.join("\n\n"));
}

fn outages() -> PathBuf {
    root().join("examples/outages")
}

#[test]
#[ignore = "an hour in a debug build: cargo test --release -p squall-tests --test it labs -- --ignored"]
fn every_scenario_ends_as_it_says_at_other_seeds_too() {
    let all = scenarios();
    let differ: Vec<String> =
        all.iter().flat_map(|path| contradictions(path, own_or(&[1, 2, 3]))).collect();
    assert!(differ.is_empty(), "{}", differ.join("\n\n"));
}

/// Some scenarios show a course of events that is rare, and say at which seed. When chance has changed, this finds another.
#[test]
#[ignore = "searches seeds for the scenarios that SQUALL_LAB names, such as `splitdim/loss ha-counter/repeated-by-nginx`"]
fn search_seeds() {
    let wanted = std::env::var("SQUALL_LAB").unwrap_or_default();
    for name in wanted.split_whitespace() {
        let path = root().join("scenarios").join(format!("{name}.yaml"));
        let found = (0..500).find(|seed| contradictions(&path, |_| vec![*seed]).next().is_none());
        println!("{name}: {found:?}");
    }
}

/// Plays scenarios of a lab, as they stand or as a variant: `scenario` or `scenario variant`.
fn end_as_they_say(lab: &str, names: &[&str]) {
    let folder = root().join("scenarios").join(lab);
    let of = |name: &&str| {
        let mut words = name.split(' ');
        let path = folder.join(format!("{}.yaml", words.next().unwrap()));
        let variant = words.next();
        let plan = plan_as(&path, variant).unwrap_or_else(|problems| panic!("{problems}"));
        contradiction(&path, variant, &plan, &own_or(&[1]))
    };
    let differ: Vec<String> = names.iter().flat_map(of).collect();
    assert!(differ.is_empty(), "{}", differ.join("\n\n"));
}

/// Plays a scenario, and each of its variants; what ends otherwise than its file says.
fn contradictions<'a>(
    path: &'a Path,
    seeds: impl Fn(Option<u64>) -> Vec<u64> + 'a,
) -> impl Iterator<Item = String> + 'a {
    let text = std::fs::read_to_string(path).unwrap();
    let title = file::title(&path.display().to_string().into(), &text).unwrap();
    let variants = [None].into_iter().chain(title.variants.into_iter().map(Some));
    let mut base = None;
    variants.flat_map(move |variant| {
        let variant = variant.as_deref();
        let plan = plan_as(path, variant).unwrap_or_else(|problems| panic!("{problems}"));
        // A variant that is the file as it stands, by a name, is the same story.
        let mut story = (*plan.scenario).clone();
        story.name.clear();
        if base.as_ref() == Some(&story) {
            return Vec::new();
        }
        base.get_or_insert(story);
        contradiction(path, variant, &plan, &seeds)
    })
}

/// A file with a seed of its own speaks of that seed.
fn own_or(seeds: &[u64]) -> impl Fn(Option<u64>) -> Vec<u64> {
    move |own| own.map_or_else(|| seeds.to_vec(), |seed| vec![seed])
}

fn contradiction(
    path: &Path,
    variant: Option<&str>,
    plan: &ScenarioPlan,
    seeds: &impl Fn(Option<u64>) -> Vec<u64>,
) -> Vec<String> {
    let mut differ = Vec::new();
    for seed in seeds(plan.scenario.seed) {
        let record =
            play(plan, seed).unwrap_or_else(|broken| panic!("{}: {broken}", path.display()));
        if let Some(contradiction) = plan.scenario.contradiction(&record.summary) {
            let complaint = complaint(path, variant, seed, &record);
            differ.push(format!("it says {contradiction}\n{complaint}"));
        }
    }
    differ
}
