//! Maps the addresses in the user's examples to entry points, and derives a workload from them.

use std::collections::{BTreeMap, BTreeSet};

use squall_learn::source::{ExampleOrigin, LOCALHOST, SourceRequest};
use squall_learn::{ApiDocument, ExampleRequest};
use squall_scenario::ScenarioPlan;

use crate::entry::{self, EntryPoint, is_valid_path};
use crate::probe::{ProbeResults, Prober};
use crate::transport::{EntryRouter, IS_NEW};

/// Maximum number of paths that are requested to choose among entry points.
const PATHS_MAX: usize = 8;

/// The examples of `--request`.
#[derive(Clone, Default)]
pub struct Examples {
    pub requests: Vec<SourceRequest>,
    /// The recorded writes that are not among `requests`.
    pub omitted: Vec<squall_record::UncheckedRequest>,
    /// Replaces the search for an OpenAPI document.
    pub document: Option<ExampleDocument>,
    /// Plans whose workload is a test. Each is run first, and its requests are added to `requests`.
    pub tests: Vec<ScenarioPlan>,
}

#[derive(Clone)]
pub enum ExampleDocument {
    File { name: String, text: String },
    Url(Box<SourceRequest>),
}

impl Examples {
    pub fn is_empty(&self) -> bool {
        self.requests.is_empty() && self.document.is_none() && self.tests.is_empty()
    }

    /// Returns true if the system has a port that may serve HTTP.
    pub fn has_entry_points(&self, plan: &ScenarioPlan) -> bool {
        !self.tests.is_empty() || !self.entry_points(plan).is_empty()
    }

    /// Returns the entry points of the manifests, and those that only an example names.
    pub(crate) fn entry_points(&self, plan: &ScenarioPlan) -> Vec<EntryPoint> {
        let mut entries = entry::entry_points(plan);
        for SourceRequest { origin, request } in &self.requests {
            let host = &origin.host;
            let port = origin.port;
            let outline = &plan.outline;
            let exists = (host == LOCALHOST && outline.ports.contains(&port))
                || (port != 0 && outline.names.contains(host));
            if exists && !entries.iter().any(|entry| has_address(entry, origin)) {
                entries.push(EntryPoint::new(host, port, port, Vec::new()));
            }
            if let Some(&index) = candidates(&entries, origin).first()
                && origin.virtual_host.is_some()
                && entries[index].host != origin.virtual_host
            {
                let host = origin.virtual_host.clone();
                entries.push(EntryPoint { host, ..entries[index].clone() });
            }
            // A recorded GET is not load, because it may have side effects, as `/reset` does.
            let is_load = request.method == http::Method::GET && request.response.is_none();
            let path = Some(&request.path).filter(|path| is_load && is_valid_path(plan, path));
            let indices = candidates(&entries, origin);
            let is_named = indices.len() < entries.len();
            let is_certain = indices.len() == 1;
            for index in indices {
                let entry = &mut entries[index];
                entry.is_internal &= !is_named;
                let port = entry.origin.split_once(&format!("//{LOCALHOST}:")).map(|it| it.1);
                if let Some((name, port)) = origin.loopback_name.as_ref().zip(port) {
                    entry.host.get_or_insert_with(|| format!("{name}:{port}"));
                }
                entry.examples.extend(path.filter(|_| is_certain).cloned());
                entry.paths.extend(path.filter(|path| !entry.paths.contains(*path)).cloned());
            }
        }
        entries
    }
}

impl Prober<'_> {
    /// Returns the user's OpenAPI document, with its entry point among `probed`.
    pub(crate) async fn given_document(
        &self,
        probed: &[usize],
    ) -> Result<Option<(usize, ApiDocument)>, String> {
        let (entry, name, text) = match &self.examples.document {
            Some(ExampleDocument::File { name, text }) => {
                let paths = ApiDocument::parse("", name, text)?.read_urls();
                let entry = self.locate(&ExampleOrigin::default(), &paths, probed).await?;
                (entry, name.clone(), text.clone())
            }
            Some(ExampleDocument::Url(url)) => {
                let path = &url.request.path;
                let entry = self.locate(&url.origin, std::slice::from_ref(path), probed).await?;
                let body = self.transport(entry).get(path).await.unwrap_or_default().into_body();
                let name = format!("the response of {}{path}", self.entries[entry].origin);
                (entry, name, String::from_utf8_lossy(&body).into_owned())
            }
            None => return Ok(None),
        };
        let document = ApiDocument::parse(&self.entries[entry].origin, &name, &text)
            .map_err(|error| format!("{error}; to pass an example request, write `curl URL`"))?;
        Ok(Some((entry, document)))
    }

    /// Derives the workload at the entry point of the examples' writes, among `probed`. Fails if
    /// they have a write, and none could be verified.
    pub(crate) async fn derive_from_examples(
        &self,
        probed: &[usize],
        results: &mut ProbeResults,
    ) -> Result<(), String> {
        let all = &self.examples.requests;
        let Some(main) = all.iter().find(|one| one.is_write()).or(all.first()) else {
            return Ok(());
        };

        let mut located = BTreeMap::new();
        for origin in BTreeSet::from_iter(all.iter().map(|one| &one.origin)) {
            let selected = all.iter().filter(|one| one.origin == *origin);
            let paths = Vec::from_iter(selected.map(|one| one.request.path.clone()));
            located.insert(origin, self.locate(origin, &paths, probed).await?);
        }
        let index = located[&main.origin];
        let entry = &self.entries[index];
        if all.iter().any(|one| one.is_write() && located[&one.origin] != index) {
            return Err("the examples write to several entry points; test one at a time".into());
        }

        let selected = all.iter().filter(|one| located[&one.origin] == index);
        let examples = Vec::from_iter(selected.map(|one| with_origin(&one.request, entry)));
        let reads = results.paths.iter().filter(|path| path.entry == index && path.works());
        let reads = Vec::from_iter(reads.map(|path| path.path.clone()));
        let origin = &entry.origin;
        let variables = self.variables;
        let others = all
            .iter()
            .filter(|one| located[&one.origin] != index && one.request.response.is_none());
        let others = Vec::from_iter(
            others.map(|one| with_host(&one.request, &self.entries[located[&one.origin]], entry)),
        );
        let indices = [index].into_iter().chain(located.values().copied());
        let transport = &mut EntryRouter(indices.map(|index| self.transport(index)).collect());
        let reads = (&reads[..], &others[..]);
        let mut workload =
            squall_learn::derive_from_examples(origin, &examples, reads, variables, transport)
                .await;

        let ExampleOrigin { host, port, .. } = &main.origin;
        if !origin.ends_with(&format!("//{host}:{port}")) {
            let note = format!("the examples for {host}:{port} are sent to {origin}");
            workload.notes.insert(0, note);
        }

        if self.plan.scenario.system.version.is_some() {
            let failures = self.failures.lock();
            let new = workload.unchecked.iter_mut().filter(|it| failures.is_unknown(&it.request));
            new.for_each(|it| IS_NEW.clone_into(&mut it.reason));
        }
        let are_new = !workload.unchecked.is_empty()
            && workload.unchecked.iter().all(|it| it.reason == IS_NEW);
        let is_verified = !main.is_write() || workload.checks_writes() || are_new;
        let reasons = Vec::from_iter(workload.unchecked.iter().map(ToString::to_string)).join("; ");
        let failure = format!("no write example could be verified: {reasons}");

        // Without a write among the examples, those of an OpenAPI document have been tried.
        if !main.is_write() {
            workload.unchecked.append(&mut results.workload.unchecked);
        }

        // Other load would add items that are not checked.
        let written = Vec::from_iter(workload.write_paths.iter().map(|it| it.split('?').next()));
        results.paths.retain(|path| !written.contains(&path.path.split('?').next()));
        (results.workload, results.workload_entry) = (workload, Some(index));
        if is_verified { Ok(()) } else { Err(failure) }
    }

    /// Returns the entry point of `origin` among `probed`. Of several, it is the first that serves
    /// the most of `paths`. A server may respond to an unknown path with another status than 404.
    async fn locate(
        &self,
        origin: &ExampleOrigin,
        paths: &[String],
        probed: &[usize],
    ) -> Result<usize, String> {
        let mut entries = candidates(self.entries, origin);
        entries.retain(|entry| probed.contains(entry));
        let mut best = entries.first().map(|entry| (*entry, 0));
        for &entry in if entries.len() > 1 { &entries[..] } else { &[] } {
            let transport = self.transport(entry);
            let Ok(unknown) = transport.get("/squall-unknown").await else { continue };
            let mut score = 1;
            for path in paths.iter().take(PATHS_MAX) {
                let status = transport.get(path).await.map_or(404, |it| it.status().as_u16());
                score += usize::from(status != 404 && unknown.status() != status);
            }
            best = best.filter(|(_, highest)| *highest >= score).or(Some((entry, score)));
        }
        let error = "the examples have no entry point; publish the port of their server";
        best.map(|(entry, _)| entry).ok_or_else(|| error.to_owned())
    }
}

/// Returns the indices of the entry points that `origin` may refer to. Each rule that matches any
/// of them removes the others.
pub(crate) fn candidates(entries: &[EntryPoint], origin: &ExampleOrigin) -> Vec<usize> {
    let host = origin.virtual_host.as_ref().unwrap_or(&origin.host);
    let rules: [&dyn Fn(&EntryPoint) -> bool; 4] = [
        &|entry| entry.host.as_ref() == Some(host),
        &|entry| has_address(entry, origin),
        &|entry| entry.names.iter().any(|name| host.split('.').next() == Some(name.as_str())),
        // A default port does not identify the server of a public host name.
        &|entry| entry.target_port == origin.port && ![80, 443].contains(&origin.port),
    ];
    rules.iter().fold(Vec::from_iter(0..entries.len()), |all, rule| {
        let matching = Vec::from_iter(all.iter().copied().filter(|index| rule(&entries[*index])));
        if matching.is_empty() { all } else { matching }
    })
}

/// Returns true if `origin` is the address of `entry`, outside or inside the system.
fn has_address(entry: &EntryPoint, ExampleOrigin { host, port, .. }: &ExampleOrigin) -> bool {
    let has_port = entry.target_port == *port || entry.origin.ends_with(&format!(":{port}"));
    entry.origin.ends_with(&format!("//{host}:{port}")) || (has_port && entry.names.contains(host))
}

/// Returns the origin of `entry`, and the request with the `Host` header that replaces the one of `main`.
fn with_host(
    request: &ExampleRequest,
    entry: &EntryPoint,
    main: &EntryPoint,
) -> (String, ExampleRequest) {
    let mut request = with_origin(request, entry);
    let (_, address) = entry.origin.split_once("://").unwrap_or_default();
    let host = entry.host.clone().or(main.host.as_ref().map(|_| address.to_owned()));
    request.headers.extend(host.map(|host| ("host".to_owned(), host)));
    (entry.origin.clone(), request)
}

/// Replaces the origin in `Origin` and `Referer`, which servers compare with `Host` to detect CSRF.
fn with_origin(request: &ExampleRequest, entry: &EntryPoint) -> ExampleRequest {
    let (scheme, address) = entry.origin.split_once("://").unwrap_or_default();
    let address = address.trim_end_matches(if scheme == "https" { ":443" } else { ":80" });
    let host = entry.host.as_deref().unwrap_or(address);
    let mut request = request.clone();
    for (name, value) in &mut request.headers {
        if name == "origin" || name == "referer" {
            let path = value.match_indices('/').nth(2).map_or("", |(index, _)| &value[index..]);
            *value = format!("{scheme}://{host}{path}");
        }
    }
    request
}
