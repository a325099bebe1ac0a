//! Proptest strategies for scenarios that pass file validation. Service and program names are
//! random, so most cannot be planned.
//!
//! Shared by the tests of `squall-scenario` and `squall-explore`.

mod action;
mod fault;

use std::time::Duration;

use http::{HeaderName, HeaderValue, Method};
use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use squall_check::*;
use squall_kubernetes::ClusterParameters;
use squall_record::Verdict;
use squall_scenario::Scenario;
use squall_scenario::file::client::{BodyTemplate, FlowRequest};
use squall_scenario::file::explore::{ExploreBudget, ExploreFault, FaultKind, KINDS, ModelClass};
use squall_scenario::file::{
    CpuSettings, ExpectedQuantity, GeneratedVariable, HttpUrl, KnownFailure, KubernetesManifests,
    LoadChange, Located, PhaseExpectation, PhaseLength, PortForward, RequestPace, RequestRun,
    RequestVariables, ResponseExtractor, RoleRule, ScenarioClient, ScenarioPhase, ScenarioProgram,
    ScenarioRole, ScenarioStep, ServingLayer, StartMode, StepAction, SystemManifests, SystemSpec,
    ToleranceSettings, VariableValues,
};
use squall_scenario::units::{self, Comparison, QuantityKind, Share};
use squall_yaml::SingleOrMany;

/// Generates a scenario that passes file validation.
pub(crate) fn scenario() -> impl Strategy<Value = Scenario> {
    vec(client().boxed(), 0..3).prop_flat_map(|mut clients| {
        for (number, client) in clients.iter_mut().enumerate() {
            client.name.value.push_str(&number.to_string());
        }

        let names = clients.iter().map(|client| client.name.value.clone());
        let phases = vec(phase(names.collect()), 1..4);
        let description = option::of(prop_oneof![
            "[A-Za-z,.:#'\"-]{1,9}( [A-Za-z,.:#'\"-]{1,9}){0,30}",
            "\\PC{1,40}",
            "[a-z \\n]{1,40}",
        ]);
        let result = (0..3_usize, vec(name(), 0..3), option::of(known_failure()));
        let head = (text(), description, option::of(any::<u64>()), result, system());
        let settings =
            (fault::network_link(), vec(fault::link_baseline(), 0..2), cpu(), tolerance(), roles());
        let invariants = vec(invariant(&clients), 0..3);

        (head, settings, phases, invariants).prop_map(
            move |(head, settings, phases, invariants)| {
                let (name, description, seed, (verdict, failures, allow_failure), system) = head;
                let (network, mut links, cpu, tolerance, roles) = settings;
                // A `links` entry can add a rate limit, but cannot remove the one from `network`.
                links
                    .iter_mut()
                    .for_each(|entry| entry.link.rate = entry.link.rate.or(network.rate));
                Scenario {
                    file: "x.yaml".into(),
                    name: name.trim().to_owned(),
                    description: description
                        .map(|it| it.trim().to_owned())
                        .filter(|it| !it.is_empty()),
                    seed,
                    verdict: if failures.is_empty() {
                        [Verdict::Passed, Verdict::Failed, Verdict::Inconclusive][verdict]
                    } else {
                        Verdict::Failed
                    },
                    expected_failures: failures,
                    allow_ineffective_faults: allow_failure.is_some(),
                    has_library_checks: false,
                    secrets: Vec::new(),
                    supplied: Default::default(),
                    recovery: allow_failure.is_none().then(Default::default),
                    exits: Vec::new(),
                    negative_control: seed.map(|_| Vec::new()),
                    control: None,
                    unchecked_requests: Vec::new(),
                    is_starter: false,
                    default_experiments: None,
                    experiment_groups: Vec::new(),
                    next_version: None,
                    allow_failure,
                    finding: None,
                    system,
                    network,
                    links,
                    cpu,
                    tolerance,
                    clients: clients.clone(),
                    generated_workload: None,
                    roles,
                    phases: phases.into_iter().map(|phase| counted(phase, &clients)).collect(),
                    invariants,
                    properties: Vec::new(),
                    default_properties: Default::default(),
                    commands: Vec::new(),
                    antithesis: Default::default(),
                }
            },
        )
    })
}

/// Generates no roles, a leader role, or a leader and a non-leader role.
fn roles() -> impl Strategy<Value = Vec<ScenarioRole>> {
    let leader = ("[a-z]{1,5}", vec(name(), 1..3), text(), any::<bool>());
    option::of(leader).prop_map(|leader| {
        let Some((name, among, output, with_other)) = leader else {
            return Vec::new();
        };
        let located = |value| Located { line: 0, value };
        let other = ScenarioRole {
            name: located(format!("not-{name}")),
            among: among.clone(),
            rule: RoleRule::Not(SingleOrMany(vec![located(name.clone())])),
        };
        let leader =
            ScenarioRole { name: located(name), among, rule: RoleRule::LastLogged(output) };
        [Some(leader), with_other.then_some(other)].into_iter().flatten().collect()
    })
}

/// Makes a phase with `requests` valid: it needs at least one client, and all must be closed-loop.
fn counted(mut phase: ScenarioPhase, clients: &[ScenarioClient]) -> ScenarioPhase {
    if let PhaseLength::Requests(count) = phase.length {
        let pause = Duration::from_millis(u64::from(count));
        let load = LoadChange::Pace(RequestPace::Closed { pause });
        let clients = clients.iter().map(|client| client.name.value.clone());
        phase.load = clients.map(|name| (name, load)).collect();
        if phase.load.is_empty() {
            phase.length = PhaseLength::For(pause);
        }
    }
    phase
}

/// Returns a value that is equal for two scenarios if they differ only in their line numbers.
pub(crate) fn without_lines(mut scenario: Scenario) -> (String, Vec<Invariant>) {
    // Their equality ignores line numbers and derived fields, but their `Debug` output does not.
    let invariants = std::mem::take(&mut scenario.invariants);
    let text = format!("{scenario:?}");
    let parts = text.split(" line: ").map(|rest| rest.trim_start_matches(char::is_numeric));
    (Vec::from_iter(parts).join(" line: "), invariants)
}

/// Generates a non-blank string.
fn text() -> impl Strategy<Value = String> {
    prop_oneof![
        6 => "[a-z][a-z0-9-]{0,7}",
        1 => "[a-z]{1,3}[ :#,{}\\[\\]'\"&*!|>%@`-]{1,3}[a-z0-9]{0,3}",
        1 => "\\PC{1,10}",
    ]
    .prop_filter("blank", |text| !text.trim().is_empty())
}

fn name() -> impl Strategy<Value = Located<String>> {
    text().prop_map(|value| Located { line: 0, value })
}

fn millis(range: std::ops::Range<u64>) -> impl Strategy<Value = Duration> {
    range.prop_map(Duration::from_millis)
}

fn fraction() -> impl Strategy<Value = f64> {
    (0..=1000_u32).prop_map(|n| units::percent(&format!("{}%", f64::from(n) / 10.0)).unwrap())
}

fn system() -> impl Strategy<Value = SystemSpec> {
    let scale = btree_map(text(), (1..9_u32).prop_map(|value| Located { line: 0, value }), 0..2);
    (
        manifests(),
        btree_map(text(), text(), 0..3),
        vec(text(), 0..3),
        btree_map(text(), program(), 0..3),
        prop_oneof![Just(Duration::from_secs(120)), millis(0..100_000)],
        (vec(name(), 0..3), vec(name(), 0..2)),
        scale,
    )
        .prop_map(
            |(manifests, environment, profiles, implementations, startup_timeout, names, scale)| {
                let (exclude, images) = names;
                let is_compose = matches!(manifests, SystemManifests::Compose(_));
                let is_warm = is_compose && profiles.len() == 1;
                let computation = squall_scenario::file::DeclaredComputation {
                    after: "job * starts".to_owned(),
                    takes: squall_scenario::units::Time(startup_timeout),
                };

                SystemSpec {
                    version: None,
                    manifests,
                    over: None,
                    environment: environment.into_iter().filter(|_| is_compose).collect(),
                    profiles: profiles.into_iter().filter(|_| is_compose).collect(),
                    implementations,
                    images,
                    start: if is_warm { StartMode::Warm } else { StartMode::Cold },
                    startup_timeout,
                    startup: scale
                        .keys()
                        .map(|name| (name.clone(), startup_timeout.into()))
                        .collect(),
                    computation: scale
                        .keys()
                        .map(|name| (name.clone(), vec![computation.clone()].into()))
                        .collect(),
                    setup: scale
                        .keys()
                        .map(|name| squall_scenario::file::ServiceCommand {
                            service: name.clone().into(),
                            command: vec!["migrate".to_owned()],
                        })
                        .collect(),
                    exclude,
                    scale,
                    preemptions: is_warm.then(|| vec![12, 40]),
                    tracks_writes: is_warm,
                    start_time: is_warm.then(Default::default),
                    discard_unsynced: Default::default(),
                }
            },
        )
}

fn program() -> impl Strategy<Value = ScenarioProgram> {
    let port = option::of(1..9_u32);
    (name(), port).prop_map(|(name, port)| {
        let settings = port.map(|port| squall_yaml::parse("", &format!("port: {port}")).unwrap());
        ScenarioProgram { name, settings }
    })
}

fn manifests() -> impl Strategy<Value = SystemManifests> {
    let to = name().prop_map(|mut name| {
        name.value = name.value.trim().to_owned();
        name
    });
    let forward = (1..=u16::MAX, to, 1..=u16::MAX);
    let forward = forward.prop_map(|(port, to, to_port)| PortForward { port, to, to_port });
    let forward = vec(forward, 0..3).prop_map(|mut all| {
        all.sort_by_key(|one| one.port);
        all.dedup_by_key(|one| one.port);
        all
    });

    let nodes = prop_oneof![
        Just(ClusterParameters::default().nodes),
        Just(vec!["server-0".to_owned(), "agent-0".to_owned()]),
        vec("[a-z]{1,4}|[0-9]{1,2}", 1..3).prop_map(|mut names| {
            names.dedup();
            names
        }),
    ];
    let delays = (millis(0..9_000), millis(0..9_000), 0..9_u32, any::<bool>());
    let parameters =
        (nodes, delays).prop_map(|(nodes, (proxy_sync, eviction, dns_ttl_s, dns_cache))| {
            ClusterParameters {
                nodes,
                proxy_sync,
                eviction,
                dns_ttl_s,
                dns_cache,
                spread_percent: dns_ttl_s as u8 * 11,
                ..ClusterParameters::default()
            }
        });

    let kubernetes = (vec(name(), 1..3), forward, parameters, option::of(name()));
    prop_oneof![
        vec(name(), 1..3).prop_map(SystemManifests::Compose),
        kubernetes.prop_map(|(paths, forward, parameters, namespace)| {
            SystemManifests::Kubernetes(Box::new(KubernetesManifests {
                helm: squall_scenario::file::HelmSettings {
                    release: namespace.as_ref().map(|name| name.value.clone()),
                    values: paths[1..].to_vec(),
                    set: paths[1..].iter().map(|it| (it.value.clone(), "1".to_owned())).collect(),
                },
                paths,
                forward,
                parameters,
                namespace,
            }))
        }),
    ]
}

fn known_failure() -> impl Strategy<Value = KnownFailure> {
    (1..100_u32, vec(name(), 1..3), "[a-z]{1,9}").prop_map(|(percent, names, reason)| {
        KnownFailure {
            rate: Share(f64::from(percent) / 100.0),
            checks: SingleOrMany(names),
            reason,
        }
    })
}

fn tolerance() -> impl Strategy<Value = ToleranceSettings> {
    (0..=100_u32, millis(0..10_000)).prop_map(|(percent, time)| ToleranceSettings {
        relative: Share(f64::from(percent) / 100.0),
        absolute: time,
    })
}

fn cpu() -> impl Strategy<Value = CpuSettings> {
    (millis(0..3), 1..5_u32).prop_map(|(poll, cores)| CpuSettings { poll, cores })
}

fn pace() -> impl Strategy<Value = RequestPace> {
    prop_oneof![
        (1_000..1_000_000_000_u64)
            .prop_map(|ns| RequestPace::Open { period: Duration::from_nanos(ns) }),
        millis(1..10_000).prop_map(|pause| RequestPace::Closed { pause }),
    ]
}

fn extract() -> impl Strategy<Value = ResponseExtractor> {
    prop_oneof![
        Just(ResponseExtractor::Header(HeaderName::from_static("x-upstream-addr"))),
        ("[a-z_]{1,6}", vec("[a-z_]{1,6}|[0-9]{1,3}", 0..3)).prop_map(|(first, rest)| {
            ResponseExtractor::Json([first].into_iter().chain(rest).collect())
        }),
        "[a-z =]{1,5}\\([0-9]\\)".prop_map(|text| ResponseExtractor::Text(text.trim().to_owned())),
    ]
}

/// Generates a client that uses all of its generated variables.
fn client() -> impl Strategy<Value = ScenarioClient> {
    (steady_client().boxed(), prop_oneof![Just(RequestVariables::default()), request_variables()])
        .prop_map(|(mut client, generated)| {
            for (number, variable) in generated.variables.iter().enumerate() {
                let placeholder = format!("${{{}}}", variable.name);
                let request = client.requests_mut().next().unwrap();
                match (&variable.values, number % 3) {
                    (VariableValues::Range(..), 0) => request.url.value.path.push_str(&placeholder),
                    (VariableValues::Range(..), 1) => request.headers.push((
                        HeaderName::try_from(format!("generated-{number}")).unwrap(),
                        HeaderValue::try_from(placeholder).unwrap(),
                    )),
                    _ => {
                        if let BodyTemplate::Text(body) = &mut request.body {
                            body.push_str(&placeholder);
                        }
                    }
                }
            }
            ScenarioClient { generated, ..client }
        })
}

fn request_variables() -> impl Strategy<Value = RequestVariables> {
    let values = prop_oneof![
        (any::<i64>(), 1..100_i64).prop_map(|(low, more)| VariableValues::Range(
            low.min(i64::MAX - more),
            low.saturating_add(more)
        )),
        vec(text(), 1..4).prop_map(VariableValues::Texts),
    ];
    let variables = btree_map("[a-z_][A-Z0-9]{0,2}", values, 1..4);
    (variables, any::<bool>()).prop_map(|(variables, is_distinct)| {
        let variables = variables.into_iter();
        let variables = variables.map(|(name, values)| GeneratedVariable { name, values });
        let variables: Vec<GeneratedVariable> = variables.collect();
        // Each range has at least two values.
        let ranges = variables
            .iter()
            .filter(|variable| matches!(variable.values, VariableValues::Range(..)));
        let names: Vec<String> = ranges.map(|variable| variable.name.clone()).take(2).collect();
        let distinct = if is_distinct && names.len() == 2 { names } else { Vec::new() };
        RequestVariables { variables, distinct }
    })
}

fn steady_client() -> impl Strategy<Value = ScenarioClient> {
    let method = prop_oneof![Just(Method::GET), Just(Method::POST), Just(Method::HEAD)];
    let url = ("[a-z]{1,6}|::1|10\\.0\\.0\\.1", any::<u16>(), "/[a-z/]{0,9}(\\?[a-z]=1)?");
    let url =
        url.prop_map(|(host, port, path)| HttpUrl { is_https: port % 2 == 1, host, port, path });
    let headers = vec(("[a-z]{1,5}", "[!-~]([ -~]{0,8}[!-~])?"), 0..3).prop_map(|mut headers| {
        headers.sort();
        headers.dedup_by(|a, b| a.0 == b.0);
        let made = headers.into_iter().map(|(name, value)| {
            (
                HeaderName::try_from(name).unwrap(),
                // In a parsed scenario, `${` always starts a placeholder.
                HeaderValue::try_from(value.replace("${", "$")).unwrap(),
            )
        });
        made.collect::<Vec<_>>()
    });

    let timeout = prop_oneof![Just(Duration::from_secs(30)), millis(1..100_000)];
    let log = (text(), "[a-z]{1,3}/\\([a-z]\\[0-9\\]\\+\\)|\\(\\.[*]\\)");
    let log = log.prop_map(|(of, matches)| ResponseExtractor::Log { of, matches });
    let extractors = (
        option::of(extract()),
        option::of(prop_oneof![extract(), log]),
        option::of(prop_oneof![
            extract(),
            "[a-zA-Z_:][a-z0-9_:]{0,8}".prop_map(ResponseExtractor::Metric)
        ]),
    );
    let body = text().prop_filter("contains an undefined placeholder", |text| !text.contains("${"));
    let body = prop_oneof![Just(String::new()), body];

    (name(), method, url, headers, body, pace(), 1..9_u32, timeout, any::<bool>(), extractors)
        .prop_map(
            |(name, method, url, headers, body, pace, users, timeout, keep_alive, extractors)| {
                let body = BodyTemplate::Text(body);
                let request = FlowRequest { headers, body, ..FlowRequest::new(method, url.into()) };
                ScenarioClient {
                    users: if matches!(pace, RequestPace::Open { .. }) { 1 } else { users },
                    timeout,
                    keep_alive,
                    retries: u32::from(keep_alive),
                    keep_body: !keep_alive,
                    backend: extractors.0,
                    database: extractors.1,
                    value: extractors.2,
                    ..ScenarioClient::new(name, request, pace)
                }
            },
        )
}

fn load() -> impl Strategy<Value = LoadChange> {
    prop_oneof![Just(LoadChange::Off), Just(LoadChange::On), pace().prop_map(LoadChange::Pace)]
}

/// Generates load changes for all clients, or for a subset in client order.
fn loads(clients: Vec<String>) -> impl Strategy<Value = Vec<(String, LoadChange)>> {
    let each = vec(option::of(load()), clients.len());
    (each, option::of(load())).prop_map(move |(each, all)| {
        let loads = clients.iter().cloned().zip(each);
        match all {
            Some(load) => clients.iter().cloned().map(|name| (name, load)).collect(),
            None => loads.filter_map(|(name, load)| Some((name, load?))).collect(),
        }
    })
}

fn phase(clients: Vec<String>) -> impl Strategy<Value = ScenarioPhase> {
    let steps = vec((0.0..1.0, action::action(clients.clone()), option::of(0.0..1.0)), 0..4);

    (
        (name(), 0..10_u8, name()),
        1..100_000_u64,
        loads(clients),
        steps,
        option::of(budget()),
        expectations(),
    )
        .prop_map(|((name, kind, target), length_ms, load, steps, explore, expect)| {
            ScenarioPhase {
                name,
                is_experiment: false,
                skip_healthchecks: Vec::new(),
                heal_after_exits: None,
                length: match kind {
                    0 => PhaseLength::Requests(u32::try_from(length_ms).unwrap()),
                    1 => PhaseLength::Rollout {
                        target: Some(target),
                        within: Duration::from_millis(length_ms),
                    },
                    _ => PhaseLength::For(Duration::from_millis(length_ms)),
                },
                load,
                steps: steps
                    .into_iter()
                    .map(|(at, action, duration)| {
                        let at_ms = (length_ms as f64 * at) as u64;
                        let left_ms = (length_ms - at_ms) as f64;
                        let duration = duration.filter(|_| action.can_be_undone());
                        let duration = duration
                            .map(|part: f64| Duration::from_millis((left_ms * part) as u64));
                        ScenarioStep {
                            line: 0,
                            at: Duration::from_millis(at_ms),
                            when: None,
                            action,
                            duration,
                        }
                    })
                    .filter(|step| kind != 0 || !matches!(step.action, StepAction::Load(_)))
                    .collect(),
                explore: explore.filter(|_| kind > 1),
                expect,
            }
        })
}

/// Generates an exploration budget.
pub(crate) fn budget() -> impl Strategy<Value = ExploreBudget> {
    let kinds = vec((0..KINDS.len(), fraction(), fraction(), 0..999_u64, 0..999_u64), 1..6);
    let kinds = kinds.prop_map(|values| {
        let kind = |(which, a, b, c, d): (usize, f64, f64, u64, u64)| {
            let (low, high) = (c.min(d), c.max(d));
            let times = (Duration::from_millis(low), Duration::from_millis(high));
            match KINDS[which].2.clone() {
                ExploreFault::Loss(..) => ExploreFault::Loss(a.min(b), a.max(b)),
                ExploreFault::Latency(..) => ExploreFault::Latency(times.0, times.1),
                ExploreFault::Stress(..) => ExploreFault::Stress(low as u32 + 1, high as u32 + 1),
                ExploreFault::Disk(..) => ExploreFault::Disk(times.0, times.1),
                ExploreFault::Clock(..) => ExploreFault::Clock(times.0, times.1),
                kind => kind,
            }
        };
        values.into_iter().map(kind).collect()
    });

    let classes = [ModelClass::Crash, ModelClass::Network, ModelClass::PowerLoss];
    let model = proptest::sample::subsequence(classes.to_vec(), 0..=2);
    let except = vec((0..KINDS.len()).prop_map(|which| FaultKind(KINDS[which].2.clone())), 0..2);
    let kinds = (model, prop_oneof![Just(Vec::new()), kinds], except);
    let duration = (1..9_000_u64, 0..9_000_u64)
        .prop_map(|(low, more)| (Duration::from_millis(low), Duration::from_millis(low + more)));
    let min_healthy = btree_map(text(), 0..3_u32, 0..3).prop_map(|min_healthy| {
        let entry = |(value, n)| (Located { line: 0, value }, n);
        squall_yaml::OrderedMap(min_healthy.into_iter().map(entry).collect())
    });
    let cooldown = prop_oneof![Just(Duration::from_secs(5)), millis(0..9_000)];
    let max_concurrent = proptest::option::of(1..5_u32);
    let duration = proptest::option::of(duration);

    let budget = (kinds, vec(name(), 0..3), max_concurrent, duration, min_healthy, cooldown)
        .prop_map(
            |(
                (model, faults, except),
                services,
                max_concurrent,
                duration,
                min_healthy,
                cooldown,
            )| ExploreBudget {
                model,
                faults,
                except,
                services,
                target_sets: Vec::new(),
                max_concurrent: max_concurrent.map(squall_yaml::BoundedInteger),
                duration: duration.map(Into::into),
                min_healthy,
                cooldown,
            },
        );
    budget.prop_filter("no kinds", |budget| !budget.kinds().is_empty())
}

/// Generates at most one group of expectations per key, in random order.
fn expectations() -> impl Strategy<Value = Vec<PhaseExpectation>> {
    let comparison = |texts: &'static [&'static str], kind| {
        select(texts).prop_map(move |text| Comparison::read(text, kind).unwrap())
    };
    let share = || comparison(&["100%", ">= 99%", "< 1%", "40%..60%", "> 0%"], QuantityKind::Share);
    let time = || comparison(&["< 1s", "> 2.5s", "10s..11s"], QuantityKind::Time);
    let count = || comparison(&["0", ">= 10", "5..9"], QuantityKind::Count);
    let one = |quantity: BoxedStrategy<ExpectedQuantity>| quantity.prop_map(|it| vec![it]).boxed();

    let shares = move |layer| {
        let shares = btree_map(text(), share(), 1..3);
        let quantity =
            move |(value, share)| ExpectedQuantity::Share(layer, Located { line: 0, value }, share);
        shares.prop_map(move |shares| shares.into_iter().map(quantity).collect()).boxed()
    };
    let statuses = btree_map(text(), share(), 1..3).prop_map(|shares| {
        let all =
            shares.into_iter().map(|(status, share)| ExpectedQuantity::StatusShare(status, share));
        all.collect()
    });

    let groups: Vec<BoxedStrategy<Vec<ExpectedQuantity>>> = vec![
        one(share().prop_map(ExpectedQuantity::Success).boxed()),
        one(time().prop_map(ExpectedQuantity::MaxLatency).boxed()),
        one(time().prop_map(ExpectedQuantity::LongestOutage).boxed()),
        one(count().prop_map(ExpectedQuantity::Requests).boxed()),
        one(count().prop_map(ExpectedQuantity::Failed).boxed()),
        one(text().prop_map(|name| ExpectedQuantity::ZeroDowntime(vec![name.into()])).boxed()),
        prop_oneof![
            vec(100..600_u16, 1..3).prop_map(|all| vec![ExpectedQuantity::OnlyStatus(all)]),
            vec(-9..9_i64, 1..3).prop_map(|all| vec![ExpectedQuantity::Values(all)]),
            statuses
        ]
        .boxed(),
        shares(ServingLayer::Backend),
        shares(ServingLayer::Database),
        one(vec(name(), 1..3)
            .prop_map(|all| ExpectedQuantity::Only(ServingLayer::Backend, all))
            .boxed()),
        one(vec(name(), 1..3)
            .prop_map(|all| ExpectedQuantity::Only(ServingLayer::Database, all))
            .boxed()),
        one(count()
            .prop_map(|count| ExpectedQuantity::Distinct(ServingLayer::Backend, count))
            .boxed()),
        one(count()
            .prop_map(|count| ExpectedQuantity::Distinct(ServingLayer::Database, count))
            .boxed()),
        one(vec(run(count().boxed(), time().boxed()), 1..4)
            .prop_map(ExpectedQuantity::Sequence)
            .boxed()),
        (time(), time())
            .prop_map(|(p50, max)| {
                let latency = |name: &str, is| ExpectedQuantity::Latency(name.parse().unwrap(), is);
                vec![latency("p50", p50), latency("max", max)]
            })
            .boxed(),
    ];

    let all: Vec<_> = groups.into_iter().map(option::of).collect();
    all.prop_flat_map(|groups| {
        let present: Vec<_> = groups.into_iter().flatten().collect();
        Just(present).prop_shuffle()
    })
    .prop_map(|groups| {
        let all = groups.into_iter().flatten();
        all.map(|quantity| PhaseExpectation { line: 0, quantity }).collect()
    })
}

fn run(
    count: BoxedStrategy<Comparison>,
    time: BoxedStrategy<Comparison>,
) -> impl Strategy<Value = RequestRun> {
    let status = vec(prop_oneof![Just("200"), Just("timeout"), Just("no such name")], 0..3);
    let names = || vec(name(), 0..3);
    (count, status, names(), names(), option::of(time)).prop_map(
        |(requests, status, backend, database, latency)| RequestRun {
            requests,
            status: status.into_iter().map(str::to_owned).collect(),
            backend,
            database,
            latency: latency.map(units::TimeIs),
        },
    )
}

fn invariant(clients: &[ScenarioClient]) -> impl Strategy<Value = Invariant> + use<> {
    let within = prop_oneof![Just(Duration::from_secs(10)), millis(0..20_000)].boxed();
    let plain = prop_oneof![
        Just(EveryRequestAnswered.into()),
        Just(NoFailedRequest.into()),
        Just(NoServerError.into()),
        Just(NoEmptySuccess::default().into()),
        within.clone().prop_map(|within| Recovers { within: within.into() }.into()),
        (within, fraction()).prop_map(|(within, tolerance)| {
            BalancedAfterRecovery { within: within.into(), tolerance: units::Share(tolerance) }
                .into()
        }),
    ];
    let named = |is: fn(&ScenarioClient) -> bool| {
        let matching = clients.iter().filter(|client| is(client));
        matching.map(|client| client.name.value.clone()).collect::<Vec<_>>()
    };
    let all = named(|_| true);
    let counting = named(|client| client.value.is_some());
    let mut kinds = vec![plain.boxed()];
    if !all.is_empty() {
        kinds.push(answered_within(all.clone()).boxed());
    }
    if !counting.is_empty() {
        kinds.push(count_invariant(all, counting).boxed());
    }
    proptest::strategy::Union::new(kinds)
}

fn answered_within(all: Vec<String>) -> impl Strategy<Value = Invariant> {
    let deadline = prop_oneof![Just(Duration::from_secs(12)), millis(0..20_000)];
    (select(all), deadline).prop_map(|(client, deadline)| {
        AnsweredWithin { client: client.into(), deadline: deadline.into() }.into()
    })
}

/// Generates an invariant on counts. `counting` lists the clients with `value`.
fn count_invariant(all: Vec<String>, counting: Vec<String>) -> impl Strategy<Value = Invariant> {
    let at_most = prop_oneof![Just(24), any::<u32>()];
    let calls = vec(select(counting.clone()), 1..3);
    (select(all), select(counting), calls, at_most, 0..4_u8).prop_map(
        |(writes, reads, calls, at_most, kind)| match kind {
            0 => CounterInvariant::default().into(),
            1 => CounterInvariant { allow_duplicates: true, ..Default::default() }.into(),
            2 => MonotonicReads { reads: reads.into() }.into(),
            _ => BoundedRetries {
                requests: writes.into(),
                calls: calls.into_iter().map(SpannedName::from).collect(),
                at_most,
            }
            .into(),
        },
    )
}
