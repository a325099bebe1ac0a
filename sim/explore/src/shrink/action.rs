//! Measures and simplifies the action of a step.

use squall_fault::http::HttpMatch;
use squall_fault::{Fault, HostFault};
use squall_scenario::file::{FaultTargets, Links, StepAction};

pub(super) fn parts(action: &StepAction) -> usize {
    match action {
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

pub(super) fn strength(action: &StepAction) -> u128 {
    action.fault().map_or(0, Fault::strength)
}

pub(super) fn depends_on_chance(action: &StepAction) -> bool {
    action.fault().is_some_and(Fault::depends_on_chance)
}

/// Returns the same fault with fewer targets, or without a percentage.
pub(super) fn simpler(action: &StepAction) -> Vec<StepAction> {
    let StepAction::Fault(fault, targets) = action else { return Vec::new() };
    let fewer: Vec<_> = match targets {
        _ if action.resets_call() => Vec::new(),
        FaultTargets::Hosts(names) => one_less(names).map(FaultTargets::Hosts).collect(),
        FaultTargets::Links(links) => {
            simpler_links(links).into_iter().map(FaultTargets::Links).collect()
        }
    };
    let certain = without_percentage(fault).map(|fault| StepAction::Fault(fault, targets.clone()));
    let fewer = fewer.into_iter().map(|targets| StepAction::Fault(fault.clone(), targets));
    certain.into_iter().chain(fewer).collect()
}

/// Returns an HTTP fault that selects messages only by content, if it also selects them at random.
fn without_percentage(fault: &Fault) -> Option<Fault> {
    let Fault::Host(HostFault::Http(rules)) = fault else { return None };
    let has_filter = rules.iter().all(|rule| rule.matches != HttpMatch::default());
    let mut rules = rules.clone();
    rules.iter_mut().for_each(|rule| rule.probability = 1.0);
    (has_filter && fault.depends_on_chance()).then_some(Fault::Host(HostFault::Http(rules)))
}

/// Returns weaker versions of a fault, weakest first.
pub(super) fn weaker(action: &StepAction) -> Vec<StepAction> {
    let StepAction::Fault(fault, targets) = action else { return Vec::new() };
    let weaker = fault.weaker(super::numbers::shorter).into_iter();
    weaker.map(|fault| StepAction::Fault(fault, targets.clone())).collect()
}

fn one_less<T: Clone>(names: &[T]) -> impl Iterator<Item = Vec<T>> {
    let count = if names.len() > 1 { names.len() } else { 0 };
    (0..count).rev().map(|at| {
        let mut fewer = names.to_vec();
        fewer.remove(at);
        fewer
    })
}

fn simpler_links(links: &Links) -> Vec<Links> {
    let mut all = Vec::new();
    if links.both_ways {
        all.push(Links::one_way(links.from.clone(), links.to.clone()));
        all.push(Links::one_way(links.to.clone(), links.from.clone()));
    }
    for fewer in links.from.iter().flat_map(|names| one_less(names)) {
        all.push(Links { from: Some(fewer), ..links.clone() });
    }
    for fewer in links.to.iter().flat_map(|names| one_less(names)) {
        all.push(Links { to: Some(fewer), ..links.clone() });
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shrink::read_step;

    #[test]
    fn percentage_is_removed_only_from_an_http_fault_that_selects_by_content() {
        for (filter, expected) in [("path: /pay, ", &[false][..]), ("", &[])] {
            let step = format!("http: {{{filter}port: 80, abort: true, percent: 5%, target: a}}");
            let all = simpler(&read_step(&step).action);
            assert_eq!(Vec::from_iter(all.iter().map(depends_on_chance)), expected, "{step}");
        }
    }

    #[test]
    fn host_faults_have_weaker_versions() {
        for (fault, expected) in [
            ("clock: {offset: -10s, target: a}", "-1s"),
            ("disk: {slow: 200ms, target: a}", "20ms"),
            ("stress: {cpu: 6, target: a}", "1 x 100%"),
        ] {
            let action = &read_step(fault).action;
            let all = weaker(action);
            let weakest = all[0].fault().unwrap().to_string();
            assert!(weakest.contains(expected), "{weakest}");
            assert!(all.iter().all(|it| (1..strength(action)).contains(&strength(it))), "{fault}");
        }
    }
}
