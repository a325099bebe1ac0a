//! The requests that a system in use gets during an upgrade: every example, at a rate that hits short windows.

use std::time::Duration;

use squall_scenario::file::client::{BodyTemplate, FlowStep, StatusRange, WriteKind};
use squall_scenario::file::{LoadChange, RequestPace, ScenarioClient, ScenarioPhase, StepAction};

use crate::experiment::{ActiveClient, ExperimentPlanner, SECOND, pause, round_up, step};
use crate::operations::PERIOD_MIN;

/// The time between the writes of the examples during a deployment. At the rate of reads, a slow consumer would never finish its queue.
const WRITE_PAUSE: Duration = Duration::from_millis(200);

/// The longest time at the high rates after the last deployment, which limits the cost of a rollout that does not end.
const HIGH_LOAD_MAX: Duration = Duration::from_secs(45);

/// The time between two logins. A password's hash takes long to compute.
const LOGIN_PAUSE: Duration = Duration::from_secs(3);

/// The statuses of a route that a release has removed.
const REMOVED: [StatusRange; 2] = [StatusRange(404, 405), StatusRange(410, 410)];

/// Returns the clients that send the requests of a client with `effects` as load. One sends its writes in order. Each
/// read, each update and the login have another, which repeats that request for what the old version has created.
pub(crate) fn example_clients(checked: &ScenarioClient) -> Vec<ScenarioClient> {
    let name = writer_name(checked);
    let (reads, writes): (Vec<_>, Vec<_>) =
        checked.flow.iter().cloned().partition(|it| it.observation().is_some());
    let writer = ScenarioClient {
        name: name.clone().into(),
        flow: writes.iter().cloned().map(continuing_if_removed).collect(),
        effects: None,
        idle: false,
        ignore_status: Vec::new(),
        ..checked.clone()
    };
    let repeating = |suffix: String, step: &FlowStep, earlier: &[FlowStep]| ScenarioClient {
        name: format!("{name}-{suffix}").into(),
        login: [&checked.login, earlier].concat(),
        flow: vec![step.clone()],
        ..writer.clone()
    };

    let is = |kind, step: &FlowStep| {
        step.request().is_some_and(|it| !it.is_read() && WriteKind::of(&it.name()) == kind)
    };
    let end = writes.iter().position(|it| is(WriteKind::Delete, it)).unwrap_or(writes.len());
    let mut all = vec![writer.clone()];
    for (number, read) in (1..).zip(&reads) {
        all.push(repeating(format!("read-{number}"), read, &writes[..end]));
    }
    for position in (1..end).filter(|it| is(WriteKind::Update, &writes[*it])) {
        let updater =
            repeating(format!("update-{position}"), &writes[position], &writes[..position]);
        // A server may reject the same update the second time.
        all.push(ScenarioClient { ignore_status: vec![StatusRange(400, 499)], ..updater });
    }
    if let Some(step) =
        checked.login.iter().rfind(|it| has_password(it)).filter(|it| can_repeat(it))
    {
        let pace = RequestPace::Closed { pause: LOGIN_PAUSE };
        all.push(ScenarioClient { pace, ..repeating("login".to_owned(), step, &[]) });
    }
    all
}

/// Makes the later steps of a flow follow one whose route is removed. That still counts as an error.
fn continuing_if_removed(mut step: FlowStep) -> FlowStep {
    if let FlowStep::Request(request) = &mut step
        && request.capture.is_empty()
    {
        let accepted = &mut request.expect.status;
        accepted.extend(accepted.is_empty().then_some(StatusRange(200, 299)));
        accepted.extend(REMOVED);
    }
    step
}

/// A form is omitted, because its token may be valid only once.
fn has_password(step: &FlowStep) -> bool {
    let Some(BodyTemplate::Json(body)) = step.request().map(|it| &it.body) else { return false };
    body.as_object().is_some_and(|all| {
        all.keys().any(|it| ["pass", "pwd"].iter().any(|word| it.to_lowercase().contains(word)))
    })
}

/// Returns false for a sign-up: it has a new name each time, or may be rejected.
fn can_repeat(step: &FlowStep) -> bool {
    step.request().is_some_and(|it| {
        let is_unique =
            matches!(&it.body, BodyTemplate::Json(body) if body.to_string().contains("${id}"));
        !is_unique && !StatusRange::any_contains(&it.expect.status, 409)
    })
}

/// Returns the name of the client that repeats the writes of `checked`.
fn writer_name(checked: &ScenarioClient) -> String {
    checked.name.replacen("effects", "examples", 1)
}

impl ExperimentPlanner<'_> {
    /// Raises the rates in a phase. The reads of one entry point together send a request every [`PERIOD_MIN`], so that
    /// the control has an error if a redeploy can cause one.
    pub(crate) fn with_deployment_load(&self, mut phase: ScenarioPhase) -> ScenarioPhase {
        let active = self.active_clients();
        let origin = |it: &ActiveClient<'_>| it.client.requests().last().map(|it| it.url.origin());
        let readers = Vec::from_iter(active.iter().filter(|it| only_reads(it.client)));

        let mut reads = Vec::new();
        for reader in &readers {
            let mut group =
                Vec::from_iter(readers.iter().filter(|it| origin(it) == origin(reader)));
            if group.iter().any(|it| !self.is_fallback(it.client)) {
                group.retain(|it| !self.is_fallback(it.client));
            }
            if group.iter().any(|it| it.client.name == reader.client.name) {
                reads.extend(
                    self.high_pace(reader.pace, group.len() as u32).map(|it| reader.with(it)),
                );
            }
        }
        // The writes follow the backlog, which ends at the first deployment.
        let names =
            Vec::from_iter(self.clients.iter().filter(|it| it.effects.is_some()).map(writer_name));
        let writers = active.iter().filter(|it| names.contains(&it.client.name.value));
        let write_pause = pause(WRITE_PAUSE * writers.clone().count() as u32);
        let writes = Vec::from_iter(writers.map(|it| it.with(write_pause)));

        let raised = Vec::from_iter(reads.iter().chain(&writes).map(|(name, _)| name));
        let raised = active.iter().filter(|it| raised.contains(&&it.client.name.value));
        let normal = Vec::from_iter(raised.map(ActiveClient::restored));
        // The time of a deployment excludes the earlier rollouts, which take about as long as its delay.
        let last = phase.steps.iter().map(|it| it.at).max().unwrap_or_default();
        // The upgrade that precedes a rollback has its own experiment.
        let reads = (last.saturating_sub(SECOND), reads);
        for (at, load) in [reads, (SECOND, writes), (2 * last + HIGH_LOAD_MAX, normal)] {
            phase.steps.extend((!load.is_empty()).then(|| step(at, StepAction::Load(load))));
        }
        phase
    }

    /// Returns true for a request that discovery has chosen itself, such as a health check.
    fn is_fallback(&self, client: &ScenarioClient) -> bool {
        let mut selected = self.found.requests.iter().zip(self.clients);
        selected.any(|(request, it)| {
            it.name == client.name && !request.is_example && !request.has_assets
        })
    }

    /// Returns the pace of one of `count` readers, unless its own is faster.
    fn high_pace(&self, own: RequestPace, count: u32) -> Option<LoadChange> {
        match own {
            RequestPace::Open { period } => {
                // One request at a time does not overload a server with a single thread.
                let high = round_up(self.found.latency * 3 / 2, PERIOD_MIN).max(PERIOD_MIN) * count;
                (high < period).then_some(LoadChange::Pace(RequestPace::Open { period: high }))
            }
            RequestPace::Closed { pause: time } => {
                (PERIOD_MIN * count < time).then(|| pause(PERIOD_MIN * count))
            }
        }
    }
}

/// A client with a rate logs in for each iteration.
fn only_reads(client: &ScenarioClient) -> bool {
    let repeats_login = matches!(client.pace, RequestPace::Open { .. }) && !client.login.is_empty();
    !repeats_login && client.flow.iter().filter_map(FlowStep::request).all(|it| it.is_read())
}

#[cfg(test)]
mod tests {
    use squall_scenario::Scenario;

    use super::*;

    #[test]
    fn updates_and_the_login_are_repeated_and_a_removed_write_ends_no_flow() {
        let text = "scenario: s\nsystem: {compose: c.yaml}\nphases: [{phase: a, for: 1s}]\nclients:
  - name: effects
    base_url: http://a
    effects: {}
    login:
      - post: {url: /users, json: {password: x}, expect: {status: 200-599}}
      - post: {url: /login, json: {password: x}}
    flow:
      - post: {url: /items, capture: {json: $.id, as: item}}
      - post: /reviews
      - patch: /items/${item}
      - delete: /items/${item}
      - get: /items";
        let all = example_clients(&Scenario::read("s.yaml".into(), text).unwrap().clients[0]);

        let repeated =
            all[1..].iter().map(|it| (it.login.len(), it.flow[0].request().unwrap().name()));
        let expected = [(5, "GET /items"), (4, "PATCH /items/${item}"), (2, "POST /login")];
        assert_eq!(Vec::from_iter(repeated), expected.map(|it| (it.0, it.1.to_owned())));
        let accepts_404 =
            |it: &FlowStep| StatusRange::any_contains(&it.request().unwrap().expect.status, 404);
        assert_eq!(Vec::from_iter(all[0].flow.iter().map(accepts_404)), [false, true, true, true]);
    }
}
