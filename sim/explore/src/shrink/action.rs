//! Measures and simplifies the action of a step.

use squall_fault::Fault;
use squall_scenario::file::{FaultTargets, Links, StepAction};

pub(super) fn parts(act: &StepAction) -> usize {
    match act {
        StepAction::Fault(_, FaultTargets::Hosts(names)) => names.len().max(1),
        StepAction::Fault(_, FaultTargets::Links(links)) => {
            let ends = [&links.from, &links.to];
            let names: usize = ends.into_iter().flatten().map(Vec::len).sum();
            let open = ends.into_iter().filter(|end| end.is_none()).count();
            // An open end (all hosts) counts as more than any list of names.
            let ways = if links.both_ways { 2 } else { 1 };
            (names + 100 * open) * ways
        }
        StepAction::Load(loads) => loads.len(),
        StepAction::Heal(_) | StepAction::Chaos(_) | StepAction::Exec(_) => 1,
    }
}

pub(super) fn strength(act: &StepAction) -> u128 {
    act.fault().map_or(0, Fault::strength)
}

/// Returns the same fault with fewer targets.
pub(super) fn simpler(act: &StepAction) -> Vec<StepAction> {
    let StepAction::Fault(fault, targets) = act else { return Vec::new() };
    let fewer: Vec<_> = match targets {
        FaultTargets::Hosts(names) => one_less(names).map(FaultTargets::Hosts).collect(),
        FaultTargets::Links(links) => {
            simpler_links(links).into_iter().map(FaultTargets::Links).collect()
        }
    };
    fewer.into_iter().map(|targets| StepAction::Fault(fault.clone(), targets)).collect()
}

/// Returns weaker versions of a fault, weakest first.
pub(super) fn weaker(act: &StepAction) -> Vec<StepAction> {
    let StepAction::Fault(fault, targets) = act else { return Vec::new() };
    let weaker = fault.weaker(super::numbers::shorter).into_iter();
    weaker.map(|fault| StepAction::Fault(fault, targets.clone())).collect()
}

fn one_less<T: Clone>(names: &[T]) -> impl Iterator<Item = Vec<T>> {
    let several = if names.len() > 1 { names.len() } else { 0 };
    (0..several).rev().map(|at| {
        let mut fewer = names.to_vec();
        fewer.remove(at);
        fewer
    })
}

fn simpler_links(links: &Links) -> Vec<Links> {
    let mut all = Vec::new();
    if links.both_ways {
        let (from, towards) = (links.from.clone(), links.to.clone());
        all.push(Links::one_way(from.clone(), towards.clone()));
        all.push(Links::one_way(towards, from));
    }
    for fewer in links.from.iter().flat_map(|names| one_less(names)) {
        let from = Some(fewer);
        all.push(Links { from, ..links.clone() });
    }
    for fewer in links.to.iter().flat_map(|names| one_less(names)) {
        let towards = Some(fewer);
        all.push(Links { to: towards, ..links.clone() });
    }
    all
}

#[cfg(test)]
mod tests {
    use squall_scenario::Scenario;

    use super::*;

    #[test]
    fn host_faults_have_weaker_versions() {
        for (fault, expected) in [
            ("clock: {offset: -10s, target: a}", "-1s"),
            ("disk: {slow: 200ms, target: a}", "20ms"),
            ("stress: {cpu: 6, target: a}", "1 x 100%"),
        ] {
            let text = format!(
                "scenario: x\nsystem: {{compose: c.yaml}}\nphases: [{{phase: p, for: 1s, steps: [{fault}]}}]"
            );
            let scenario = Scenario::read("x.yaml".into(), &text).unwrap();
            let action = &scenario.phases[0].steps[0].action;
            let all = weaker(action);
            let weakest = all[0].fault().unwrap().to_string();
            assert!(weakest.contains(expected), "{weakest}");
            assert!(all.iter().all(|it| (1..strength(action)).contains(&strength(it))), "{fault}");
        }
    }
}
