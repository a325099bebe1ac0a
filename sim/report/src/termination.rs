//! Finds the requests that a Service sent to a pod that had already stopped serving after its deletion.

use squall_record::{ContactKind, Event, Pod, PodRemoval, Pods, RequestRecord, RunRecord};

pub(crate) const HELP: &str = "to delay SIGTERM until Services stop routing to a pod, give each of its containers \
    `lifecycle: {preStop: {sleep: {seconds: 5}}}`";

/// The time in which Services stop routing to a deleted pod. kube-proxy updates its rules once per second.
const ENDPOINT_DELAY_US: u64 = 2_000_000;

/// Returns the time and the description of the last such deletion during which one of `requests` failed.
pub(crate) fn late_requests(
    record: &RunRecord,
    requests: &[&RequestRecord],
) -> Option<(u64, String)> {
    let pods = Pods::new(&record.changes);
    let mut removals =
        pods.removals().into_iter().filter(|it| it.is_graceful && it.has_ready_replica);
    let removal = removals.rfind(|it| has_late_requests(record, &pods, it, requests))?;
    Some((
        removal.at_us,
        format!("{} began to terminate, and was still sent requests", removal.pod.name),
    ))
}

fn has_late_requests(
    record: &RunRecord,
    pods: &Pods<'_>,
    &PodRemoval { at_us, pod, .. }: &PodRemoval<'_>,
    requests: &[&RequestRecord],
) -> bool {
    let delay_us = at_us..at_us + ENDPOINT_DELAY_US;
    let failed = requests.iter().filter(|it| {
        it.has_failed() && (delay_us.contains(&it.sent_us) || delay_us.contains(&it.ended_us()))
    });
    let Some(ended_us) = failed.map(|it| it.ended_us()).max() else { return false };

    // Errors that precede the deletion have another cause.
    let earlier_us = at_us.saturating_sub(ENDPOINT_DELAY_US)..at_us;
    if requests.iter().any(|it| it.has_failed() && earlier_us.contains(&it.ended_us())) {
        return false;
    }

    // The record has only the last contact, which may be a retransmission.
    let period_us = at_us..=ended_us.max(delay_us.end);
    let peers = |kind| {
        let contacts = record.contacts.iter().flatten();
        let contacts = contacts
            .filter(|it| it.kind == kind && it.host != it.peer && period_us.contains(&it.at_us));
        Vec::from_iter(
            contacts
                .filter_map(|it| pods.get(it.peer.as_str()))
                .filter(|it| it.workload == pod.workload),
        )
    };
    let includes_pod = |peers: &[&Pod]| peers.iter().any(|it| it.name == pod.name);

    // If only a replica has rejected connections, it may have been ready too early.
    let rejecting = peers(ContactKind::Failure);
    let has_exited = record.events.iter().any(|it| {
        matches!(it.event, Event::ContainerExited(_))
            && delay_us.contains(&it.at_us)
            && pods.get(it.host.as_str()).is_some_and(|it| it.name == pod.name)
    });
    includes_pod(&peers(ContactKind::Request))
        && (includes_pod(&rejecting) || (has_exited && rejecting.is_empty()))
}
