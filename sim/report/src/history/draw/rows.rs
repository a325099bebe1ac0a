//! Assigns overlapping bars to rows, first fit. Marked bars are placed first so that they stay
//! visible when rows are cut off, even if that takes more rows.

use super::HistoryBar;

/// A bar and its half-open horizontal range, in columns or pixels.
pub(super) struct Placed<'a> {
    pub(super) bar: &'a HistoryBar,
    pub(super) from: usize,
    pub(super) to: usize,
}

/// Packs bars into at most `most` rows without overlap. Returns the rows and the number of bars
/// that did not fit.
pub(super) fn rows<'a>(
    bars: &'a [HistoryBar],
    place: impl Fn(&HistoryBar) -> (usize, usize),
    most: usize,
) -> (Vec<Vec<Placed<'a>>>, usize) {
    let mut bars: Vec<&HistoryBar> = bars.iter().collect();
    bars.sort_by_key(|bar| !bar.is_marked);
    let mut rows: Vec<Vec<Placed<'a>>> = Vec::new();
    let mut left_out = 0;
    for bar in bars {
        let (from, to) = place(bar);
        let has_room = |row: &Vec<Placed<'_>>| {
            let mut others = row.iter();
            others.all(|other| other.to <= from || to <= other.from)
        };
        let placed = Placed { bar, from, to };
        match rows.iter().position(has_room) {
            Some(row) => rows[row].push(placed),
            None if rows.len() < most => rows.push(vec![placed]),
            None => left_out += 1,
        }
    }
    (rows, left_out)
}
