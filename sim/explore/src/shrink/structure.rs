//! What can be left out as a whole.

use squall_story::file::{Scenario, ScenarioStep, StepAction};

use super::{ShrinkSearch, act, subset};

pub(super) fn reduce(search: &mut ShrinkSearch<'_>) {
    judgements(search);
    steps(search);
    phases(search);
    clients(search);
    services(search);
    forms(search);
    switches(search);
}

/// What is not broken, or broken beside what is searched for, says nothing in the result.
fn judgements(search: &mut ShrinkSearch<'_>) {
    let breach = search.goal.breach.clone();
    search.keep("judgements left out", |scenario| {
        let is_wanted = |name: &str, phase: Option<&String>| {
            breach.what == name && breach.phase.as_ref() == phase
        };
        let invariants = &mut scenario.invariants;
        invariants.retain(|invariant| is_wanted(invariant.name(), None));
        invariants.dedup(); // said twice
        for phase in &mut scenario.phases {
            let name = Some(&phase.name.value);
            phase.expect.retain(|one| is_wanted(&one.of.name(), name));
        }
    });
}

fn steps(search: &mut ShrinkSearch<'_>) {
    let all: Vec<Vec<ScenarioStep>> = search.best.phases.iter().map(|p| p.steps.clone()).collect();
    let count = all.iter().map(Vec::len).sum();
    subset::needed(count, |some| {
        search.keep("steps left out", |scenario| {
            let mut number = 0..;
            for (phase, steps) in scenario.phases.iter_mut().zip(&all) {
                let numbered = steps.iter().zip(number.by_ref());
                let kept = numbered.filter(|(_, number)| some.contains(number));
                phase.steps = kept.map(|(step, _)| step.clone()).collect();
            }
        })
    });
}

fn phases(search: &mut ShrinkSearch<'_>) {
    let all = search.best.phases.clone();
    subset::needed(all.len(), |some| {
        search.keep("phases left out", |scenario| {
            scenario.phases = some.iter().map(|at| all[*at].clone()).collect();
        })
    });
}

fn clients(search: &mut ShrinkSearch<'_>) {
    let all = search.best.clients.clone();
    let phases = search.best.phases.clone();
    subset::needed(all.len(), |some| {
        search.keep("clients left out", |scenario| {
            scenario.clients = some.iter().map(|at| all[*at].clone()).collect();
            scenario.phases.clone_from(&phases);
            let clients = &scenario.clients;
            for phase in &mut scenario.phases {
                let is_there = |name: &String| clients.iter().any(|c| c.name.value == *name);
                phase.load.retain(|(name, _)| is_there(name));
                for step in &mut phase.steps {
                    if let StepAction::Load(loads) = &mut step.act {
                        loads.retain(|(name, _)| is_there(name));
                    }
                }
            }
        })
    });
}

/// One by one, since what depends on a service must go before it. If nothing happens to the system and it fails by itself, no
/// run shows whether it fails for the same reason without something that others ask.
fn services(search: &mut ShrinkSearch<'_>) {
    for service in &search.goal.facts.services {
        let left_out = &search.best.system.without;
        let is_left_out = |name: &String| left_out.iter().any(|one| one.value == *name);
        let is_asked = !service.peers.iter().all(is_left_out);
        if is_left_out(&service.name) {
            continue;
        }
        let is_needed = is_asked && !search.is_caused_by_steps;
        let without = |scenario: &mut Scenario| {
            scenario.system.without.push(service.name.clone().into());
            scenario.system.scale.remove(&service.name);
        };
        if is_needed || !search.keep("services left out", without) {
            search.keep("services scaled to one container", |scenario| {
                let scale = &mut scenario.system.scale;
                scale.insert(service.name.clone(), 1.into());
            });
        }
    }
}

/// Which threads of real programs have to lose the processor while they compute.
fn switches(search: &mut ShrinkSearch<'_>) {
    const SWITCHES_MAX: u32 = 1_000; // more are not in a run that somebody waits for
    const OTHERS_MAX: usize = 100;
    if !search.goal.facts.has_threads {
        return;
    }
    let chosen = search.best.system.switches.clone();
    let all = chosen.unwrap_or_else(|| (1..=SWITCHES_MAX).collect());
    subset::needed(all.len(), |some| {
        search.keep("switches of threads left out", |scenario| {
            scenario.system.switches = Some(some.iter().map(|at| all[*at]).collect());
        })
    });
    if let Some([_, .., last]) = search.best.system.switches.as_deref() {
        // One may do in a better place. With fewer before it, a number stands for another place, and so it does with another seed.
        let (numbers, own) = (1..=*last, search.best.seed);
        let seeds = [own].into_iter().chain((0..).map(Some).filter(|seed| *seed != own));
        let others = seeds.flat_map(|seed| numbers.clone().map(move |number| (seed, number)));
        others.take(OTHERS_MAX).any(|(seed, number)| {
            search.keep("switches of threads in one's place", |scenario| {
                (scenario.seed, scenario.system.switches) = (seed, Some(vec![number]));
            })
        });
    }
}

/// Fewer names in a step, one direction for two.
fn forms(search: &mut ShrinkSearch<'_>) {
    for (phase, step) in places(&search.best) {
        search.simplify(
            "steps simplified",
            |scenario| act::simpler(&scenario.phases[phase].steps[step].act),
            |scenario, act| scenario.phases[phase].steps[step].act = act,
        );
    }
}

/// Every step, by its phase and its place there.
pub(super) fn places(scenario: &Scenario) -> Vec<(usize, usize)> {
    let phases = scenario.phases.iter().enumerate();
    phases.flat_map(|(phase, p)| (0..p.steps.len()).map(move |step| (phase, step))).collect()
}
