//! Assigns overlapping bars to rows, first fit. Marked bars are placed first so that they stay
//! visible when rows are cut off, even if that takes more rows.

use super::HistoryBar;

/// A bar and its half-open horizontal range, in columns or pixels.
pub(super) struct Placed<'a> {
    pub(super) bar: &'a HistoryBar,
    pub(super) from: usize,
    pub(super) to: usize,
}

/// Packs bars into at most `rows_max` rows without overlap. Returns the rows and the number of bars
/// that did not fit.
pub(super) fn rows<'a>(
    bars: &'a [HistoryBar],
    range: impl Fn(&HistoryBar) -> (usize, usize),
    rows_max: usize,
) -> (Vec<Vec<Placed<'a>>>, usize) {
    let mut bars: Vec<&HistoryBar> = bars.iter().collect();
    bars.sort_by_key(|bar| !bar.is_marked);
    let mut rows: Vec<Vec<Placed<'a>>> = Vec::new();
    let mut omitted = 0;
    for bar in bars {
        let (from, to) = range(bar);
        let is_free = |row: &Vec<Placed<'_>>| {
            let mut others = row.iter();
            others.all(|other| other.to <= from || to <= other.from)
        };
        let placed = Placed { bar, from, to };
        match rows.iter().position(is_free) {
            Some(row) => rows[row].push(placed),
            None if rows.len() < rows_max => rows.push(vec![placed]),
            None => omitted += 1,
        }
    }
    (rows, omitted)
}
