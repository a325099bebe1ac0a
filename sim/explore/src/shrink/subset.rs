//! Delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input",
//! 2002).

/// Returns a 1-minimal subset of `0..count` that satisfies the predicate: no single element can be
/// removed. The predicate receives sorted indices and must be true for the full set.
pub fn minimize(count: usize, mut still_fails: impl FnMut(&[usize]) -> bool) -> Vec<usize> {
    let mut left: Vec<usize> = (0..count).collect();
    let mut parts = 2;
    // Try the empty set first: it is the best case and costs one run.
    if count > 0 && still_fails(&[]) {
        return Vec::new();
    }
    while left.len() > 1 {
        parts = parts.min(left.len());
        let length = left.len().div_ceil(parts);
        let without = |start: usize, left: &[usize]| -> Vec<usize> {
            let end = (start + length).min(left.len());
            [&left[..start], &left[end..]].concat()
        };
        let starts = (0..left.len()).step_by(length);
        // Remove later chunks first, because they are more often unnecessary.
        let found = starts
            .rev()
            .map(|start| without(start, &left))
            .find(|rest| !rest.is_empty() && still_fails(rest));
        match found {
            Some(rest) => {
                left = rest;
                parts = (parts - 1).max(2);
            }
            None if length == 1 => break,
            None => parts *= 2,
        }
    }
    left
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn minimize_keeps_exactly_the_required_elements(
            count in 1_usize..40,
            wanted in proptest::collection::btree_set(0_usize..40, 0..6),
        ) {
            let wanted: Vec<usize> = wanted.into_iter().filter(|one| *one < count).collect();
            let mut tries = 0;
            let left = minimize(count, |some| {
                tries += 1;
                wanted.iter().all(|one| some.contains(one))
            });
            prop_assert_eq!(left, wanted);
            prop_assert!(tries <= count * count + 3 * count, "{} tries", tries);
        }
    }
}
