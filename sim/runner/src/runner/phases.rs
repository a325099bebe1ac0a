//! Checks each phase once all of its requests have an outcome, while the scenario continues.

use std::collections::BTreeSet;
use std::time::Duration;

use regex::Regex;
use squall_record::{Event, PhaseView, Pods, RequestRecord, micros};
use squall_scenario::file::ResponseExtractor;
use squall_scenario::file::load::off_since;
use squall_workload::client::is_ignored;
use squall_workload::recorder::Recorder;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{sleep, sleep_until};

use super::Runner;
use super::attribution::Attribution;
use super::run::PhaseBounds;
use crate::expectations;
use crate::proxy_log;

/// Interval for polling whether a phase's last requests have an outcome. Clients run on other
/// hosts, so they cannot wake this task.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Runner {
    /// Checks the expectations of each phase once its start and end times are known.
    pub(super) async fn check_phases(
        &self,
        mut queue: UnboundedReceiver<PhaseBounds>,
        recorder: &Recorder,
    ) -> Vec<squall_record::Phase> {
        let start = recorder.scenario_start();
        let offset = self.platform.now().saturating_sub(start.elapsed());
        let timeout = self.request_deadline();
        let mut checked = Vec::new();
        let mut attribution = Attribution::default();

        while let Some(bounds) = queue.recv().await {
            let PhaseBounds { from, to, .. } = bounds;
            self.progress.phase_bounds_known(offset + from, offset + to);
            let end = start + to;
            sleep_until(end).await;
            while !recorder.is_settled(to) && end.elapsed() < timeout {
                sleep(POLL_INTERVAL).await;
            }

            let changes = self.journal.changes();
            let pods = Pods::new(&changes);
            let sources = self.sources();
            if !sources.is_empty() {
                sleep(proxy_log::SLACK).await;
                self.read_databases(&sources, &bounds, offset, recorder, &pods);
            }

            let is_last = bounds.phase + 1 == self.scenario.phases.len();
            let end_us = (!is_last).then_some(micros(offset + to));
            let declared = &self.scenario.phases[bounds.phase];
            let check = |requests: &[_], counted: &mut dyn Iterator<Item = usize>| {
                expectations::check_phase(
                    declared,
                    offset + from,
                    offset + to,
                    requests,
                    counted,
                    &self.scenario.clients,
                    &pods,
                )
            };
            // Requests that their client ignores appear in the metrics, but not in the expectations.
            let evaluate = |requests: &[_], counted: &[usize]| {
                let is_checked =
                    |index: &usize| !is_ignored(&self.scenario.clients, &requests[*index]);
                check(requests, &mut counted.iter().copied().filter(is_checked)).expectations
            };

            let (counted, moved) = recorder.with_range(from, to, |requests, sent| {
                let failed = |counted: &[usize]| {
                    let results = evaluate(requests, counted).into_iter().enumerate();
                    results.filter(|(_, one)| one.passed == Some(false)).map(|(at, _)| at).collect()
                };
                let moved = self.journal.with(|events, _| {
                    attribution.next_phase(requests, sent.clone(), end_us, events, failed)
                });
                (moved.counted(sent), moved)
            });

            let mut answers = recorder.response_examples(&counted);
            squall_scenario::mask_body_credentials(answers.values_mut().flatten());
            let phase = recorder.with_requests(|requests| {
                let mut phase = check(requests, &mut counted.iter().copied());
                phase.expectations = evaluate(requests, &counted);
                phase.off_since = off_since(&self.scenario, bounds.phase);
                phase.expectations.splice(0..0, bounds.rollout);
                phase.answers = answers;
                phase.moved = moved;
                self.journal.with(|events, log| {
                    self.progress.phase_ended(PhaseView::new(&phase, requests, events, &log.lines));
                });
                phase
            });

            let has_failed = phase.expectations.iter().any(|one| one.passed == Some(false));
            self.journal.reports().has_failed_expectation |= has_failed;
            checked.push(phase);
        }
        checked
    }

    /// Groups the clients whose database is read from a proxy's log, by proxy and pattern. Each log
    /// line is matched against the requests of all clients in a group.
    fn sources(&self) -> Vec<((&str, &str), BTreeSet<&str>)> {
        let mut sources: Vec<((&str, &str), BTreeSet<&str>)> = Vec::new();
        for client in &self.scenario.clients {
            let Some(ResponseExtractor::Log { of, matches }) = &client.database else {
                continue;
            };
            let source = (of.as_str(), matches.as_str());
            let name = client.name.value.as_str();
            match sources.iter_mut().find(|(other, _)| *other == source) {
                Some((_, clients)) => drop(clients.insert(name)),
                None => sources.push((source, [name].into())),
            }
        }
        sources
    }

    /// Fills in the database of each request in a phase from the proxy logs.
    fn read_databases(
        &self,
        sources: &[((&str, &str), BTreeSet<&str>)],
        bounds: &PhaseBounds,
        offset: Duration,
        recorder: &Recorder,
        pods: &Pods<'_>,
    ) {
        for ((of, matches), clients) in sources {
            let Ok(pattern) = Regex::new(matches) else {
                continue; // rejected by the scenario parser
            };
            let from_us = micros(offset + bounds.from);
            let (sessions, dropped) = self.journal.with(|_, log| {
                (proxy_log::sessions(&log.lines, from_us, of, &pattern, pods), log.dropped)
            });
            if dropped > 0 {
                let what = "the log is too long to show which database served each request; shorten the run";
                self.journal.add_unsupported(of, what);
            }
            let ambiguous = recorder.with_range(bounds.from, bounds.to, |requests, range| {
                let is_selected =
                    |request: &RequestRecord| clients.contains(request.client.as_str());
                proxy_log::attribute(requests, range, is_selected, &sessions)
            });
            if ambiguous > 0 {
                let what = format!(
                    "the log of the proxy {of} does not show which database served {ambiguous} requests"
                );
                let now = self.platform.now();
                self.journal.record_event(now, of, Event::Note(what));
            }
        }
    }
}
