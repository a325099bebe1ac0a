//! Skips most of a long wait by pausing all containers, which costs no CPU time. Their timers expire
//! when they resume.
//!
//! Out of scope: Kubernetes, where liveness probes would kill the paused containers, and the Jobs of
//! a CronJob would fail.

use std::time::Duration;

use futures::future::join_all;
use squall_check::verdict::{Rules, is_quiet};
use squall_record::{Event, ProcessAction, micros};
use squall_scenario::file::SystemManifests;
use tokio::time::{Instant, sleep};

use super::ScenarioRun;

/// The shortest pause.
const PAUSE_MIN: Duration = Duration::from_secs(60);

/// The running time between pauses, and before a decisive read. Celery needs up to 100 s to
/// restore a message whose visibility timeout has expired.
const RUNNING_TIME: Duration = Duration::from_secs(20);
const LAST_RUNNING_TIME: Duration = Duration::from_secs(150);

impl ScenarioRun<'_> {
    /// Skips part of the time until the `next` read, if possible. A read at `deadline` may decide a checker.
    pub(super) async fn skip_idle_time(&mut self, next: Instant, deadline: Instant) {
        let runner = self.runner;
        let scenario = &runner.scenario;
        let until = |at: Instant, before| at.saturating_duration_since(Instant::now() + before);
        let time = until(next, RUNNING_TIME).min(until(deadline, LAST_RUNNING_TIME));
        let is_compose = matches!(scenario.system.manifests, SystemManifests::Compose(_));
        let is_checked = scenario.recovery.is_some() && scenario.control.is_none();
        if time < PAUSE_MIN || !is_compose || !is_checked || !runner.platform.is_simulated() {
            return;
        }

        let event = Event::TimeSkipped { duration_s: time.as_secs() };
        runner.journal.record_event(runner.platform.now(), "scenario", event);
        runner.journal.add_note("all containers were paused for most of `lag`".to_owned());

        // The actions fail for a container that is not running.
        let members = runner.system.members();
        let act = |action| join_all(members.iter().map(|it| runner.system.act(&it.name, action)));
        act(ProcessAction::Pause).await;
        sleep(time).await;
        act(ProcessAction::Unpause).await;
    }

    /// Returns false if time was skipped and a container is not ready. A pause may then have caused a loss.
    pub(super) fn has_recovered_from_skips(&self) -> bool {
        let runner = self.runner;
        let timeline = runner.journal.timeline();
        let has_skipped =
            timeline.events.iter().any(|it| matches!(it.event, Event::TimeSkipped { .. }));
        let rules = Rules { clients: Vec::new(), ..runner.rules().with_short_quiet() };
        let now_us = micros(runner.platform.now());

        let has_recovered = !has_skipped || is_quiet(&rules, &timeline, now_us..now_us);
        if !has_recovered {
            let note = "the system did not recover from the pauses, so the final reads ended early";
            runner.journal.add_note(note.to_owned());
        }
        has_recovered
    }
}
