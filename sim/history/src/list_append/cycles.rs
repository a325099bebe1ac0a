//! Searches the dependency graph for the cycles that a consistency model forbids.
//!
//! Whether such a cycle exists is decided exactly, in linear time, from strongly connected
//! components. Only the search for a short example is heuristic.
//!
//! To exclude adjacent `rw` edges, the search runs on states: a node, and whether the path entered
//! it by an `rw` edge. State `2 * node + 1` has no outgoing `rw` edges.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;

use super::Consistency;
use super::anomalies::{Order, Shape};
use super::components::cyclic_components;
use super::graph::{Edge, EdgeKind, Graph};
use crate::budget::Budget;

/// Calls `report` with forbidden cycles that share no node, most severe first. It reports at least
/// one if any exists, and at most one per strongly connected component.
pub(super) fn search(
    graph: &Graph,
    consistency: Consistency,
    budget: &mut Budget,
    mut report: impl FnMut(Vec<Edge>),
) -> Result<(), String> {
    let state_count = 2 * graph.edges.len();
    budget.allocate(state_count * STATE_BYTES)?;
    let edge_count: usize = graph.edges.iter().map(Vec::len).sum();
    let components = |filter: Filter, budget: &mut Budget| {
        budget.spend(state_count + edge_count, 0)?;
        let successors = |state| filter.transitions(graph, state).map(|(_, next)| next);
        Ok::<_, String>(cyclic_components(state_count, successors))
    };
    let weakest = Filter { order: consistency.order(), shape: consistency.weakest_cycle() };
    if components(weakest, budget)?.is_empty() {
        return Ok(());
    }

    let mut is_reported = vec![false; graph.edges.len()];
    let mut search = Search { graph, visits: vec![Visit::default(); state_count], generation: 0 };
    for order in [Order::Data, Order::Process, Order::Realtime] {
        for shape in [Shape::G0, Shape::G1c, Shape::Nonadjacent, Shape::G2] {
            if order > weakest.order || shape > weakest.shape {
                continue;
            }
            let filter = Filter { order, shape };
            for component in components(filter, budget)? {
                if component.iter().any(|state| is_reported[state / 2]) {
                    continue;
                }
                let cycle = search.find_example(&component, filter, budget)?;
                cycle.iter().for_each(|edge| is_reported[edge.from] = true);
                report(cycle);
            }
        }
    }
    Ok(())
}

/// Approximate memory per state, for the component search and for [`Visit`].
const STATE_BYTES: usize = 128;

/// The number of edges that a search for a short cycle follows from one starting edge.
const NEARBY_EDGES: usize = 256;

/// Selects the cycles that are at least as severe as `order` and `shape`.
#[derive(Clone, Copy)]
struct Filter {
    order: Order,
    shape: Shape,
}

impl Filter {
    /// Returns the edges that can follow `state`, each with the state that it leads to.
    fn transitions(self, graph: &Graph, state: usize) -> impl Iterator<Item = (&Edge, usize)> {
        let follows_rw = state % 2 == 1;
        let tracks_rw = matches!(self.shape, Shape::Single | Shape::Nonadjacent);
        let edges = if follows_rw && !tracks_rw { &[][..] } else { &graph.edges[state / 2] };
        edges.iter().filter_map(move |edge| {
            let is_allowed = match edge.kind {
                EdgeKind::WriteRead => self.shape >= Shape::G1c,
                EdgeKind::ReadWrite => self.shape >= Shape::Nonadjacent && !follows_rw,
                other => other.order() <= self.order,
            };
            let is_rw = matches!(edge.kind, EdgeKind::ReadWrite | EdgeKind::FanOut);
            is_allowed.then_some((edge, 2 * edge.to + usize::from(is_rw && tracks_rw)))
        })
    }
}

/// Breadth-first searches that share their buffer.
struct Search<'a> {
    graph: &'a Graph,
    /// By state.
    visits: Vec<Visit<'a>>,
    /// The number of searches that have started.
    generation: usize,
}

#[derive(Clone, Copy, Default)]
struct Visit<'a> {
    /// Whether this state is in the component that is being searched.
    is_in_component: bool,
    /// The last search that reached this state.
    generation: usize,
    /// The state and the edge by which that search reached it.
    parent: Option<(usize, &'a Edge)>,
}

/// The edge that a search tries to close into a cycle, and the states at its ends.
#[derive(Clone, Copy)]
struct Start<'a> {
    from: usize,
    edge: &'a Edge,
    to: usize,
}

impl<'a> Search<'a> {
    /// Returns a short cycle in `component`, which must be strongly connected under `filter`.
    fn find_example(
        &mut self,
        component: &[usize],
        filter: Filter,
        budget: &mut Budget,
    ) -> Result<Vec<Edge>, String> {
        component.iter().for_each(|&state| self.visits[state].is_in_component = true);
        let graph = self.graph;
        let starts = component.iter().flat_map(|&from| {
            filter.transitions(graph, from).map(move |(edge, to)| Start { from, edge, to })
        });
        let mut starts: Vec<Start<'a>> =
            starts.filter(|start| self.visits[start.to].is_in_component).collect();
        let effort = 8 * starts.len() + 20_000;
        // More severe cycles were searched for earlier, so every cycle here has this kind of edge.
        starts.retain(|start| match filter.shape {
            Shape::G0 => start.edge.kind == EdgeKind::WriteWrite,
            Shape::G1c => start.edge.kind == EdgeKind::WriteRead,
            _ => start.edge.kind == EdgeKind::ReadWrite,
        });

        let single = (filter.shape == Shape::Nonadjacent).then_some(Shape::Single);
        let mut cycle = None;
        for shape in single.into_iter().chain([filter.shape]) {
            for max_edges in [NEARBY_EDGES, usize::MAX] {
                if cycle.is_none() {
                    let filter = Filter { shape, ..filter };
                    cycle = self.shortest(&starts, filter, max_edges, effort, budget)?;
                }
            }
        }
        component.iter().for_each(|&state| self.visits[state].is_in_component = false);
        cycle.map(first_simple_cycle).ok_or_else(|| {
            "the history's real-time order is cyclic: an operation completed before it was invoked"
                .into()
        })
    }

    /// Returns the shortest cycle found by trying `starts` until `effort` edges have been followed.
    fn shortest(
        &mut self,
        starts: &[Start<'a>],
        filter: Filter,
        max_edges: usize,
        mut effort: usize,
        budget: &mut Budget,
    ) -> Result<Option<Vec<Edge>>, String> {
        let mut best: Option<Vec<Edge>> = None;
        for &start in starts {
            let (cycle, followed) = self.close(start, filter, max_edges);
            budget.spend(followed, 0)?;
            best = best.into_iter().chain(cycle).min_by_key(Vec::len);
            effort = effort.saturating_sub(followed);
            if effort == 0 || best.as_ref().is_some_and(|cycle| cycle.len() == 2) {
                break;
            }
        }
        Ok(best)
    }

    /// Returns the shortest cycle that ends with `start`, and the number of edges followed.
    fn close(
        &mut self,
        start: Start<'a>,
        filter: Filter,
        max_edges: usize,
    ) -> (Option<Vec<Edge>>, usize) {
        self.generation += 1;
        let first = Visit { generation: self.generation, parent: None, is_in_component: true };
        self.visits[start.to] = first;
        let mut queue = VecDeque::from([start.to]);
        let mut followed = 0;
        while let Some(state) = queue.pop_front() {
            for (edge, next) in filter.transitions(self.graph, state) {
                if followed == max_edges {
                    return (None, followed);
                }
                followed += 1;
                let visit = &mut self.visits[next];
                if visit.is_in_component && visit.generation != first.generation {
                    *visit = Visit { parent: Some((state, edge)), ..first };
                    if next == start.from {
                        return (Some(self.trace(start)), followed);
                    }
                    queue.push_back(next);
                }
            }
        }
        (None, followed)
    }

    fn trace(&self, start: Start<'a>) -> Vec<Edge> {
        let last = Some((start.from, start.edge));
        let backwards = std::iter::successors(last, |&(state, _)| self.visits[state].parent);
        let mut cycle: Vec<Edge> = backwards.map(|(_, edge)| *edge).collect();
        cycle.reverse();
        cycle
    }
}

/// Removes repeated nodes from a shortest cycle of states.
///
/// Such a cycle returns to a node only if it first entered the node by an `rw` edge. It then left
/// by another kind of edge, so the part between the two visits has no adjacent `rw` edges either.
fn first_simple_cycle(cycle: Vec<Edge>) -> Vec<Edge> {
    let mut positions = FxHashMap::default();
    for (position, edge) in cycle.iter().enumerate() {
        if let Some(earlier) = positions.insert(edge.from, position) {
            return cycle[earlier..position].to_vec();
        }
    }
    cycle
}
