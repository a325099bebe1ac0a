//! Minimal records, whose fields the tests override.

use squall_record::{HttpResult, Log, RequestRecord, RunRecord, Summary, Verdict};

pub(crate) fn request_record(
    client: &str,
    sent_us: u64,
    latency_us: u64,
    outcome: HttpResult,
) -> RequestRecord {
    RequestRecord {
        client: client.into(),
        sent_us,
        latency_us,
        outcome,
        backend: None,
        database: None,
        value: None,
        request: None,
        body: None,
        operation: None,
        effect: None,
    }
}

/// Returns a failed run without phases, checks, requests or events.
pub(crate) fn empty_record() -> RunRecord {
    RunRecord {
        summary: Summary {
            scenario: "by hand".to_owned(),
            platform: Default::default(),
            seed: 1,
            verdict: Verdict::Failed,
            virtual_ms: 0,
            wall_ms: 0,
            computation_notes: Vec::new(),
            events: 0,
            trace_hash: String::new(),
            phases: vec![],
            invariants: vec![],
            unmet: Vec::new(),
            faults_had_no_effect: false,
            scope: Default::default(),
            verbose_notes: Vec::new(),
            startups: Default::default(),
            unsupported: Vec::new(),
            nondeterminism: Vec::new(),
            ignored: vec![],
            notes: vec![],
        },
        requests: vec![],
        request_traces: Default::default(),
        value_traces: Vec::new(),
        contacts: None,
        child_failures_us: Default::default(),
        activities: vec![],
        preemptions: vec![],
        stacks: vec![],
        exchanges: Default::default(),
        events: vec![],
        changes: vec![],
        log: Log::default(),
        epoch_us: 0,
        origin: Default::default(),
    }
}
