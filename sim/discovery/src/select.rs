//! Chooses the requests that together reach the most services, and derives the timing and the
//! dependencies from the discovery run.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use squall_inspect::TrafficLog;
use squall_record::untrusted::list_names;
use squall_record::{Event, HttpResult, Name, Pods, RunRecord, State, UncheckedRequest, pod_name};
use squall_runner::evidence::Evidence;
use squall_scenario::ScenarioPlan;

use crate::entry::EntryPoint;
use crate::probe::{ProbeResults, ProbedPath};
use crate::run::describe_failures;
use crate::services::NAMED_MAX;
use crate::{Discovery, SelectedRequest};

/// A request with a higher latency is selected only if no faster one works.
const SLOW: Duration = Duration::from_secs(1);

/// A request that works.
struct RequestCandidate<'a> {
    probed: &'a ProbedPath,
    /// The services that each sample reached.
    samples: Vec<Vec<String>>,
}

pub(crate) fn select(
    plan: &ScenarioPlan,
    entries: &[EntryPoint],
    mut results: ProbeResults,
    traffic: &TrafficLog,
    evidence: Evidence<'_>,
) -> Discovery {
    let record = evidence.record;
    plan.secrets.mask(&mut results.workload.notes);
    results.workload.collections.iter_mut().for_each(|(write, read)| {
        (*write, *read) = (plan.secrets.masked(write), plan.secrets.masked(read));
    });
    let pods = Pods::new(&record.changes);
    let service = |host: &Name| pods.get(host.as_str()).map(|pod| pod.workload.to_string());
    let candidates = results.paths.iter().filter(|path| path.works()).map(|probed| {
        let samples = probed.traces.iter().map(|trace| distinct(trace.iter().filter_map(service)));
        RequestCandidate { probed, samples: samples.collect() }
    });
    let is_example = |path: &ProbedPath| entries[path.entry].examples.contains(&path.path);
    // The page of one release may get the script of another.
    let page =
        results.paths.iter().find(|it| it.has_assets && plan.scenario.system.version.is_some());
    let is_required =
        |path: &ProbedPath| is_example(path) || page.is_some_and(|it| std::ptr::eq(it, path));
    let selected = cover(candidates.collect(), entries, is_required);
    let is_selected = |path: &ProbedPath| selected.iter().any(|it| std::ptr::eq(it.probed, path));
    let entry_points = describe_entries(entries, &results.paths, &service, &is_selected);
    let requests = selected.iter().map(|RequestCandidate { probed, samples }| SelectedRequest {
        url: format!("{}{}", entries[probed.entry].origin, probed.path),
        host: entries[probed.entry].host.clone(),
        is_redirect: is_redirect(probed),
        is_example: is_example(probed),
        has_assets: probed.has_assets,
        services: by_depth(samples),
    });
    let calls = traffic.calls().into_iter();
    let calls = calls.filter_map(|(from, to)| service(&from).zip(service(&to)));
    let of_workload = results.paths.iter().filter(|one| Some(one.entry) == results.workload_entry);
    let warm_ups = selected.iter().map(|one| one.probed).chain(of_workload);
    let calls = BTreeSet::from_iter(calls.filter(|(from, to)| from != to));
    let mut holders = BTreeMap::<String, BTreeSet<String>>::new();
    for (host, files) in traffic.holders() {
        let Some(name) = service(&host) else { continue };
        holders.entry(name).or_default().extend(files.iter().map(|it| plan.secrets.masked(it)));
    }
    // A service only forwards the values if it calls another holder, and has none in its files.
    let mut datastores = holders.clone();
    let forwards = |name: &str| calls.iter().any(|it| it.0 == name && holders.contains_key(&it.1));
    datastores.retain(|name, files| !files.is_empty() || !forwards(name));
    let (unresponsive, of_read) = unresponsive(entries, &results.paths, evidence).unzip();
    results.workload.unchecked.extend(unresponsive);
    let of_write = results.write_failure.iter().map(|request| evidence.of_request(request));

    Discovery {
        start_cost: Some(record.start_cost),
        requests: requests.collect(),
        calls,
        datastores,
        write_calls: Vec::new(),
        replicas: Vec::new(),
        needs_datastores: false,
        has_examples: false,
        command: Default::default(),
        delays: BTreeMap::new(),
        withholds_writes: false,
        entry_points,
        completed_jobs: record.completed_jobs(),
        system_startup: Duration::ZERO,
        warm_up: warm_ups.map(|probed| probed.works_after).max().unwrap_or_default(),
        startups: startups(record, &pods),
        listening: listening(record).map(|(name, time)| (name.to_owned(), time)).collect(),
        third_parties: third_parties(plan, record),
        latency: selected.iter().map(|one| one.probed.latency).max().unwrap_or_default(),
        notes: Vec::new(),
        evidence: of_write.chain(of_read.flatten()).collect(),
        unsupported: record
            .summary
            .unsupported
            .iter()
            .map(|one| plan.secrets.masked(one))
            .collect(),
        workload_host: results.workload_entry.and_then(|entry| entries[entry].host.clone()),
        workload: results.workload,
    }
}

/// Describes each entry point that has responded, with its selected requests: `http://localhost:8000 (api): GET /`.
fn describe_entries(
    entries: &[EntryPoint],
    paths: &[ProbedPath],
    service: &dyn Fn(&Name) -> Option<String>,
    is_selected: &dyn Fn(&ProbedPath) -> bool,
) -> Vec<String> {
    let described = entries.iter().enumerate().filter_map(|(index, entry)| {
        let own = paths.iter().filter(|path| path.entry == index && path.has_response());
        let service = own.clone().find_map(|path| service(path.traces.first()?.first()?))?;

        let host = entry.host.as_ref().map(|host| format!(", Host: {host}")).unwrap_or_default();
        let list = |is_listed: &dyn Fn(&ProbedPath) -> bool| {
            let listed = own.clone().filter(|path| path.works() && is_listed(path));
            list_names(
                Vec::from_iter(listed.map(|it| format!("GET {}", it.path))).into_iter(),
                NAMED_MAX,
            )
        };
        let parts = [
            (": ", list(is_selected)),
            (
                "; too slow or rate-limited to be sent: ",
                list(&|path| is_unsuitable(path) && !is_selected(path)),
            ),
        ];
        let parts = parts
            .iter()
            .filter(|(_, names)| !names.is_empty())
            .map(|(start, names)| format!("{start}{names}"));
        Some(format!("{} ({service}{host}){}", entry.origin, String::from_iter(parts)))
    });
    described.collect()
}

/// Repeatedly selects the request that reaches the most services that are not reached yet. The required ones follow.
fn cover<'a>(
    mut candidates: Vec<RequestCandidate<'a>>,
    entries: &[EntryPoint],
    is_required: impl Fn(&ProbedPath) -> bool,
) -> Vec<RequestCandidate<'a>> {
    if !candidates.iter().all(|one| is_unsuitable(one.probed)) {
        candidates.retain(|one| !is_unsuitable(one.probed));
    }
    let mut selected = Vec::new();
    let mut covered = BTreeSet::new();
    loop {
        let gains = |one: &RequestCandidate<'_>| {
            let is_new = |service: &&String| !covered.contains(*service);
            Vec::from_iter(one.samples.iter().map(|sample| sample.iter().filter(is_new).count()))
        };
        // The minimum ignores background traffic that coincided with one sample.
        let gain = |one: &RequestCandidate<'_>| gains(one).into_iter().min().unwrap_or(0);
        // The maximum breaks ties, because a server may respond to most samples from a cache.
        let best = candidates.iter().enumerate().min_by_key(|(_, one)| {
            (Reverse(gain(one)), is_redirect(one.probed), Reverse(gains(one).into_iter().max()))
        });
        let best =
            best.filter(|(_, one)| selected.is_empty() || gain(one) > 0).map(|(index, _)| index);
        let Some(index) = best.or_else(|| candidates.iter().position(|it| is_required(it.probed)))
        else {
            break;
        };
        let best = candidates.remove(index);
        covered.extend(best.samples.concat());
        // Users do not call the Services behind the first one.
        if entries[best.probed.entry].is_internal {
            candidates.retain(|other| other.probed.entry == best.probed.entry);
        }
        selected.push(best);
    }
    selected
}

/// Describes the external entry points whose server never responded, although another one works.
/// Also returns the evidence for one request.
fn unresponsive(
    entries: &[EntryPoint],
    paths: &[ProbedPath],
    evidence: Evidence<'_>,
) -> Option<(UncheckedRequest, Option<String>)> {
    let first_host = |path: &ProbedPath| path.traces.first()?.first().cloned();
    let working_hosts = Vec::from_iter(paths.iter().filter(|one| one.works()).map(first_host));
    let is_unresponsive = |path: &&ProbedPath| match path.result {
        Some(HttpResult::Status(502..=504)) => true,
        Some(HttpResult::Status(500..)) => {
            !paths.iter().any(|other| other.entry == path.entry && other.works())
        }
        // Another port of a working service may be for a debugger.
        Some(HttpResult::Failure(_)) => !working_hosts.contains(&first_host(path)),
        _ => false,
    };
    let external = paths.iter().filter(|path| !entries[path.entry].is_internal);
    let failed = external.filter(|path| !path.traces.is_empty()).filter(is_unresponsive);
    let failed = Vec::from_iter(failed);
    (!failed.is_empty()).then(|| {
        let (failures, quoted) = describe_failures(entries, &failed, evidence);
        let origins = distinct(failed.iter().map(|it| entries[it.entry].origin.clone()));
        let reason = format!("it fails without faults: {failures}");
        (UncheckedRequest::new(origins.join(", "), reason), quoted)
    })
}

/// Returns the time from the last start of each service's containers until they were ready and listening.
fn startups(record: &RunRecord, pods: &Pods<'_>) -> BTreeMap<String, Duration> {
    let starts = record.events.iter().filter(|timed| timed.event == Event::ContainerStarted);
    let starts = BTreeMap::from_iter(starts.map(|one| (pod_name(one.host.as_str()), one.at_us)));
    let ready = starts.into_iter().filter_map(|(name, start_us)| {
        let mut changes = record.changes.iter().filter(|change| change.at_us >= start_us);
        let ready = changes.find(
            |one| matches!(&one.state, State::Pod(pod) if pod.ready && pod.host().as_str() == name),
        );
        Some((pods.service(name), Duration::from_micros(ready?.at_us - start_us)))
    });
    let mut all = BTreeMap::<String, Duration>::new();
    for (service, time) in ready.chain(listening(record)) {
        let longest = all.entry(service.to_owned()).or_default();
        *longest = time.max(*longest);
    }
    all
}

fn listening(record: &RunRecord) -> impl Iterator<Item = (&str, Duration)> {
    record.summary.startups.iter().map(|(service, one)| {
        (service.as_str(), Duration::from_millis(one.listening_ms.unwrap_or(one.assumed_ms)))
    })
}

/// Returns the names with a domain that each service looked up, and that no container has.
fn third_parties(plan: &ScenarioPlan, record: &RunRecord) -> BTreeMap<String, Vec<String>> {
    let is_external = |name: &String| {
        name.contains('.') && !name.ends_with(".local") && !plan.secrets.has_credential(name)
    };
    let mut all = record.unknown_names.clone();
    all.values_mut().for_each(|names| names.retain(is_external));
    all.retain(|_, names| !names.is_empty());
    all
}

/// Returns the services of all samples, ordered by their position in a sample and then by name.
fn by_depth(samples: &[Vec<String>]) -> Vec<String> {
    let positions =
        BTreeSet::from_iter(samples.iter().flat_map(|sample| sample.iter().enumerate()));
    distinct(positions.into_iter().map(|(_, service)| service.clone()))
}

pub(crate) fn is_unsuitable(probed: &ProbedPath) -> bool {
    probed.is_rate_limited || probed.latency > SLOW
}

fn is_redirect(probed: &ProbedPath) -> bool {
    matches!(probed.result, Some(HttpResult::Status(300..)))
}

fn distinct(names: impl Iterator<Item = String>) -> Vec<String> {
    let mut seen = BTreeSet::new();
    names.filter(|name| seen.insert(name.clone())).collect()
}
