//! Describes how a failure rate was measured, and decides whether it applies to the current scenario.

use std::collections::BTreeSet;

use squall_record::{FORMAT, MaskedOption, Selection, Signature};
use squall_scenario::Scenario;
use squall_scenario::file::write::write;
use squall_scenario::file::{DefaultExperiments, FailureSize, SavedFinding};
use xxhash_rust::xxh3::xxh3_64;

use crate::{FindingFile, Source};

impl Source<'_> {
    /// Returns the `finding` key, without counts, for a failure that `file` reproduces.
    pub fn describe(
        &self,
        file: &Scenario,
        signature: Signature,
        size: FailureSize,
    ) -> SavedFinding {
        let name = self.file.to_string_lossy();
        let saved = SavedFinding {
            format: FORMAT,
            source: name.rsplit('/').next().unwrap_or_default().to_owned(),
            variant: self.selection.variant.clone(),
            options: self.system_options(),
            signature,
            size: Some(size),
            failed: None,
            passed: None,
            measured_with: None,
            digest: String::new(),
            other_failures: Vec::new(),
            gaps: Vec::new(),
            accepted: None,
        };
        self.with_conditions(saved, file)
    }

    /// Returns the `finding` key of `file`, for a failure rate that is measured with this source.
    pub fn with_conditions(&self, saved: SavedFinding, file: &Scenario) -> SavedFinding {
        let measured_with = Some(self.facts(file));
        SavedFinding { measured_with, digest: self.digests(file).swap_remove(0), ..saved }
    }

    /// Returns what has changed since the failure rate of a finding was measured, if anything has.
    pub fn change(&self, FindingFile { saved, scenario, .. }: &FindingFile) -> Option<String> {
        let now = self.facts(scenario);
        // Each release generates another scenario, so only these facts describe it.
        let has_same_facts = self.written.is_starter && saved.measured_with.as_ref() == Some(&now);
        let is_same = has_same_facts || self.digests(scenario).contains(&saved.digest);

        let before = saved.measured_with.clone().unwrap_or_else(|| now.clone());
        let differences = [("then", &before - &now), ("now", &now - &before)];
        let differences = differences.into_iter().filter(|(_, all)| !all.is_empty());
        let differences =
            differences.map(|(when, all)| format!("; {when}: {}", Vec::from_iter(all).join(", ")));
        let change = "the scenario or the options have changed since its failure rate was measured";
        (!is_same).then(|| {
            self.plan.secrets.masked(&(change.to_owned() + &String::from_iter(differences)))
        })
    }

    /// Returns the value of `finding.measured_with`.
    fn facts(&self, file: &Scenario) -> BTreeSet<String> {
        let Selection { explore, setup, test, requests, call_fault, implementations, .. } =
            self.selection;
        let masked: [(_, &[MaskedOption]); 3] =
            [("--setup", setup), ("--test", test.as_slice()), ("--request", requests)];

        let mut all = BTreeSet::from_iter(explore.then(|| "--explore".to_owned()));
        for (name, values) in masked {
            all.extend(values.iter().map(|it| format!("{name} {}", it.masked)));
        }
        all.extend(implementations.iter().map(|it| format!("--use {it}")));
        all.extend(call_fault.iter().map(|it| format!("--call-fault {it}")));
        all.extend(self.missing_requests(file).iter().map(|it| format!("without {it}")));
        all
    }

    /// Returns the requests of `file` that discovery no longer finds.
    fn missing_requests(&self, file: &Scenario) -> BTreeSet<String> {
        let [saved, current] = [file, &self.plan.scenario].map(|scenario| {
            let requests = scenario.clients.iter().flat_map(|it| it.requests());
            BTreeSet::from_iter(requests.map(|it| it.url.value.origin() + &it.name()))
        });
        if self.has_default_phases() { &saved - &current } else { BTreeSet::new() }
    }

    /// Returns the hashes that show how the system is tested to be unchanged. The first is the one to save.
    fn digests(&self, file: &Scenario) -> Vec<String> {
        let Selection { explore, call_fault, .. } = self.selection;
        let call_fault = call_fault.as_ref().map(ToString::to_string).unwrap_or_default();
        let texts = match &self.written.default_experiments {
            _ if self.written.is_starter => self.options_texts(),
            Some(default) => {
                let requests = self.selection.requests.iter().map(|it| &*it.masked);
                let requests = String::from_iter(requests);
                // An example may have a credential, which a hash could confirm.
                let mut written = self.written.clone();
                let workload = default.workload.clone();
                written.default_experiments =
                    Some(DefaultExperiments { workload, ..Default::default() });
                Vec::from_iter(
                    self.scenario_texts(written, file).into_iter().map(|it| it + &requests),
                )
            }
            None => self.scenario_texts(Scenario::clone(&self.plan.scenario), file),
        };
        let missing = String::from_iter(self.missing_requests(file));
        let digest = |text| xxh3_64(format!("{explore} {text}{call_fault}{missing}").as_bytes());
        texts.iter().map(|text| format!("{:016x}", digest(text))).collect()
    }

    /// Returns the options of a generated scenario. Only the first text omits the passwords of commands.
    fn options_texts(&self) -> Vec<String> {
        let Selection { setup, test, requests, implementations, .. } = self.selection;
        let requests = Vec::from_iter(requests.iter().map(|it| &it.masked));
        let forms: [fn(&MaskedOption) -> &str; 2] = [|it| &it.masked, |it| &it.value];
        let texts = forms.map(|form| {
            let setup = Vec::from_iter(setup.iter().map(form));
            format!("{setup:?} {:?} {requests:?} {implementations:?}", test.as_ref().map(form))
        });
        texts.into()
    }

    /// Returns the written scenario without the configuration of the system, which a fix may change. The first
    /// text has only the experiments of `file`, and its hash cannot confirm a guessed password.
    fn scenario_texts(&self, whole: Scenario, file: &Scenario) -> Vec<String> {
        let mut selected = whole.clone();
        if !file.experiments().is_empty() {
            selected.select_experiments(&file.experiments());
        }
        let mut concealed = selected.clone();
        self.plan.conceal_commands(&mut concealed);

        let texts = [concealed, selected, whole].into_iter().map(|mut scenario| {
            scenario.name.clear();
            (scenario.description, scenario.seed, scenario.allow_failure) = (None, None, None);
            let system = &mut scenario.system;
            system.over = None;
            system.environment.clear();
            system.images.clear();
            system.scale.clear();
            system.implementations.values_mut().for_each(|program| program.settings = None);
            write(&scenario, "")
        });
        texts.flat_map(squall_stored::scenario_texts).collect()
    }
}
