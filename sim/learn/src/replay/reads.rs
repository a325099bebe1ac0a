//! Finds the read that returns the markers of a write.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use http::Method;

use super::Search;
use super::chain::Chain;
use super::exchange::Exchange;
use super::fields::{Place, RequestField, Templates, apply, fields, rewrite, uses};
use super::flows::{ResponseValue, attribute, is_id, is_word, to_pattern, values};
use crate::ApiTransport;
use crate::json::{scalars, to_text};
use crate::names::is_unsafe;
use crate::probe::{ProbeResponse, ProbeSession};
use crate::read_back::{MarkerPath, Paging, ReadBack, WrittenItems};
use crate::step::{CaptureSource, RequestStep};
use crate::url::{parent, path_only, resolve};

/// Maximum number of examples, of known reads and of links that are tried.
const READS_MAX: usize = 8;

/// A request, with either no paging or the id that it reads.
pub(super) type ReadCandidate = (RequestStep, Paging);

#[derive(PartialEq)]
pub(super) enum ReadFailure {
    Missing,
    Overwritten,
    Incomplete(String),
}

impl fmt::Display for ReadFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Missing => "no read returns its values; add the request that lists the items",
            Self::Overwritten => "it overwrites one item; add a request that creates items",
            Self::Incomplete(reason) => reason.as_str(),
        })
    }
}

impl<T: ApiTransport> Search<'_, T> {
    /// Returns the reads that may have the items of `write`. Lists come first, because a read by id
    /// cannot find duplicates. A POST request may not be a read, so those come last.
    pub(super) fn read_candidates(
        &self,
        chain: &Chain,
        index: usize,
        write: &RequestStep,
        marks: &Templates,
        items: &WrittenItems,
    ) -> Vec<ReadCandidate> {
        let write_example = &self.examples[index];
        let first = &items.responses[0];
        let path = path_only(&write.url);
        let (steps, given) = self.read_steps(chain, write_example, write, marks, first);

        let variable = format!("item_{index}");
        let key = format!("${{item_{index}}}");
        let mut all = Vec::from_iter(steps.iter().map(|step| {
            let by_marker =
                Paging::ById(variable.clone(), CaptureSource::Value("${id}".to_owned()));
            let paging = if step.url.contains("${id}") { by_marker } else { Paging::None };
            (RequestStep { url: step.url.replace("${id}", &key), ..step.clone() }, paging)
        }));
        let ids = item_ids(items);
        let slash = if path.ends_with('/') { "/" } else { "" };
        let item = format!("{}/{key}{slash}", path.trim_end_matches('/'));
        let location = first.location().map(|url| write.read(&url));
        // A value that the write also sends, such as a password, is not the key of an item.
        let is_free = |field: &RequestField| {
            !field.value.is_empty()
                && !field.value.contains("${")
                && !write_example
                    .fields
                    .iter()
                    .any(|it| it.name == field.name && it.value == field.value)
        };
        let with_key = |step: &RequestStep| {
            let is_graphql = step.graphql().is_some();
            let may_be_key = |field: &RequestField| match field.place {
                Place::Path => !is_graphql,
                Place::Query => true,
                Place::Body => is_graphql,
                Place::Header => false,
            };
            let free = Vec::from_iter(fields(step).into_iter().filter(may_be_key).filter(is_free));
            // A key may consist of letters only.
            let last = free.last().filter(|_| given.contains(step));
            let slot = free.iter().rfind(|field| is_id(&field.value)).or(last)?;
            Some(apply(step, &vec![(slot.clone(), key.clone())]))
        };
        let by_key = given.iter().chain(&location).chain(&steps).filter_map(with_key).take(3);
        for step in by_key.chain((!write_example.is_get()).then(|| write.read(&item))) {
            all.extend(
                ids.iter()
                    .take(2)
                    .map(|id| (step.clone(), Paging::ById(variable.clone(), id.source.clone()))),
            );
        }
        all.sort_by_key(|(step, paging)| (step.method != Method::GET, !paging.is_list()));
        let mut seen = BTreeSet::new();
        all.retain(|(step, paging)| seen.insert(format!("{} {} {paging:?}", step.url, step.body)));
        all
    }

    /// Returns the requests that may read the items of `write`, and those of them that the user gave.
    fn read_steps(
        &self,
        chain: &Chain,
        write_example: &Exchange,
        write: &RequestStep,
        marks: &Templates,
        first: &ProbeResponse,
    ) -> (Vec<RequestStep>, Vec<RequestStep>) {
        let path = path_only(&write.url);
        let examples = self.read_examples(write_example, marks);
        let renew = |field: RequestField| match marks.iter().find(|it| it.0.value == field.value) {
            // A search for the prefix finds all items.
            Some((_, marker)) if field.place == Place::Body => {
                Some(marker_prefix(marker).to_owned())
            }
            Some((_, marker)) if field.place != Place::Header => Some(marker.clone()),
            _ => chain.lookup(&field).filter(|template| uses(write, template)),
        };

        let mut steps = Vec::<RequestStep>::new();
        let mut given = Vec::new();
        for example in examples.into_iter().take(READS_MAX) {
            let mut step = RequestStep {
                basic_auth: write.basic_auth.clone(),
                ..rewrite(&example.step, renew)
            };
            step.headers.retain(|(name, _)| name == "content-type");
            step.headers.extend(write.read("").headers);
            given.extend(example.is_given().then(|| step.clone()));
            // The query may select one page.
            steps.extend([
                RequestStep { url: path_only(&step.url).to_owned(), ..step.clone() },
                step,
            ]);
        }

        let location = first.location().filter(|url| !has_id(url));
        let urls = [path.to_owned(), write.url.clone(), parent(path)]
            .into_iter()
            .chain(location)
            .chain(write_example.referer());
        let urls =
            urls.chain(self.known_reads.iter().take(READS_MAX).cloned()).chain(["/".to_owned()]);
        steps.extend(urls.map(|url| {
            rewrite(&write.read(&url), |field| chain.lookup(&field).filter(|it| uses(write, it)))
        }));

        // Any other URL near a GET request that writes could add items too.
        let steps = if write_example.is_get() { given.clone() } else { steps };
        (steps, given)
    }

    /// Returns the examples that may read the items of `write_example`, the most likely first.
    fn read_examples(&self, write_example: &Exchange, marks: &Templates) -> Vec<&Exchange> {
        let may_be_search = |one: &Exchange| {
            one.step.method == Method::POST
                && one.step.graphql().is_none()
                && !one.step.body.is_null()
                && !one.has_password()
                && !one.has_id()
                && (one.is_given() || (one.response.status == 200 && !one.response.json.is_null()))
        };
        let mut examples = Vec::from_iter(self.examples);
        let mut routes = BTreeSet::from([write_example.route.clone()]);
        examples
            .retain(|one| (one.step.is_read() || may_be_search(one)) && !is_unsafe(&one.step.url));
        examples.sort_by_key(|one| {
            (!one.is_get(), !marks.iter().any(|it| one.response.text.contains(&it.0.value)))
        });
        // GET requests with the same path may select their operation in the query.
        examples.retain(|one| {
            routes.insert(one.route.clone())
                || (one.is_get() && one.is_given() && one.step != write_example.step)
        });
        examples
    }

    /// Returns the first read that has each item once. Searches after each of the pauses.
    pub(super) async fn find_read(
        &mut self,
        candidates: &[ReadCandidate],
        items: &WrittenItems,
        session: &mut ProbeSession,
        pauses_s: &[u64],
    ) -> Result<ReadBack, ReadFailure> {
        let first = &items.responses[0];
        let mut seen = BTreeSet::<u64>::new();
        let mut error =
            "no read returns each item once; add the request that lists the items".to_owned();
        for pause_s in pauses_s {
            self.probe.wait(Duration::from_secs(*pause_s)).await;
            let mut queue = candidates.to_vec();
            let mut next = 0;
            while let Some((step, paging)) = queue.get(next).cloned() {
                next += 1;
                if let Paging::ById(variable, source) = &paging {
                    session
                        .variables
                        .insert(variable.clone(), first.extract(source).unwrap_or_default());
                }
                let response = self.probe.send(&step, session).await;

                for url in
                    links(&response, self.probe.origin).into_iter().filter(|_| paging.is_list())
                {
                    if queue.len() < candidates.len() + READS_MAX
                        && queue.iter().all(|it| it.0.url != url)
                    {
                        let lists = queue
                            .iter()
                            .take_while(|it| it.1.is_list() && it.0.body.is_null())
                            .count();
                        queue.insert(lists.max(next), (step.read(&url), Paging::None));
                    }
                }

                let ids =
                    Vec::from_iter(items.responses.iter().map(|one| one.id).filter(|id| {
                        response.is_success() && response.text.contains(&id.to_string())
                    }));
                self.probe.has_duplicates = false;
                for (path, marker) in marker_paths(items, &response, paging.is_list()) {
                    let step = step.clone();
                    let paging = paging.clone();
                    let read_back =
                        ReadBack { step, paging, path, marker, has_marked_items: false };
                    match self.paginate(read_back, &response, items, session).await {
                        Ok(read_back) => return Ok(read_back),
                        Err(reason) if !ids.is_empty() => error = reason,
                        Err(_) => {}
                    }
                }

                if self.probe.has_duplicates
                    && response.url == first.url
                    && !response.json.is_null()
                {
                    self.probe.anomalies = vec![format!(
                        "an item that was added once is listed more than once by {}",
                        step.name()
                    )];
                    return Err(ReadFailure::Incomplete(error));
                }
                seen.extend(ids);
            }
        }

        Err(match seen.len() {
            0 => ReadFailure::Missing,
            1 if !seen.contains(&first.id) => ReadFailure::Overwritten,
            _ => ReadFailure::Incomplete(error),
        })
    }

    /// Verifies a read. It uses a parameter for pages if that changes `response`, because a run
    /// writes more items.
    async fn paginate(
        &mut self,
        mut read_back: ReadBack,
        response: &ProbeResponse,
        items: &WrittenItems,
        session: &mut ProbeSession,
    ) -> Result<ReadBack, String> {
        let step = read_back.step.clone();
        let mut pagings = Vec::new();
        let mut error = format!("{} returns values that were not written", step.name());
        if let Paging::ById(variable, CaptureSource::Value(_)) = &read_back.paging {
            // A search repeats its query, and finds the items that start with it.
            let prefix = (items.responses[0].id / 10).to_string();
            session.variables.insert(variable.clone(), prefix.as_str().into());
            let other = self.probe.send(&step, session).await;
            if other.is_success()
                && read_back.path.select(&other).unwrap_or_default().concat().contains(&prefix)
            {
                return Err(error);
            }
        }

        let names: &[&str] =
            if read_back.paging.is_list() { &["page", "offset", "skip"] } else { &[] };
        for name in names {
            let other = self.probe.send(&step.clone().with_query(name, "2"), session).await;
            // The order of a list may be random.
            let [before, after] =
                [response, &other].map(|one| read_back.path.select(one).map(BTreeSet::from_iter));
            match (*name, &read_back.path) {
                _ if before == after => {}
                ("page", _) => {
                    pagings.extend([0, 1].map(|first| Paging::Page("page".to_owned(), first)))
                }
                (name, MarkerPath::Json(_)) => pagings.push(Paging::Offset(name.to_owned())),
                _ => {}
            }
        }

        pagings.push(read_back.paging.clone());
        for paging in pagings {
            read_back.paging = paging;
            match read_back.verify(items, session, &mut self.probe).await {
                Ok(has_marked_items) => return Ok(ReadBack { has_marked_items, ..read_back }),
                Err(reason) => error = reason,
            }
        }
        Err(error)
    }
}

/// Returns the values of the first response that may identify its item, the most likely first.
fn item_ids(items: &WrittenItems) -> Vec<ResponseValue> {
    let first = &items.responses[0];
    let mut ids = values(first);
    ids.retain(|it| {
        matches!(it.source, CaptureSource::Json(_) | CaptureSource::Header(..))
            && it.value.chars().all(is_word)
    });
    ids.retain(|it| {
        items.responses[1].extract(&it.source).is_some_and(|other| to_text(&other) != it.value)
    });
    ids.sort_by_key(|it| (it.value.contains(&first.id.to_string()), !is_id(&it.value)));
    ids
}

/// Returns the letters and digits before `${id}`.
pub(super) fn marker_prefix(template: &str) -> &str {
    let (before, _) = template.split_once("${id}").unwrap_or_default();
    before.rsplit(|c: char| !c.is_ascii_alphanumeric()).next().unwrap_or_default()
}

/// Returns the places in a response that may have the markers, each with the marker's template.
fn marker_paths(
    items: &WrittenItems,
    response: &ProbeResponse,
    is_list: bool,
) -> Vec<(MarkerPath, String)> {
    let paths =
        items.locate(&response.json).into_iter().filter(|(path, _)| path.is_in_array() || !is_list);
    let mut all =
        Vec::from_iter(paths.take(2).map(|(path, marker)| (MarkerPath::Json(path), marker)));

    for (key, template) in &items.markers {
        // A page may show an item several times. The tag or the key before it selects one place.
        let prefix = marker_prefix(template);
        let marker = format!("{prefix}${{id}}");
        let mut contexts = BTreeSet::new();
        for (start, _) in response.text.match_indices(prefix).filter(|_| !prefix.is_empty()) {
            let before = &response.text[..start];
            if let Some((tag, _)) =
                before.rsplit_once('<').and_then(|(_, rest)| rest.split_once('>'))
            {
                let name = regex::escape(tag.split_whitespace().next().unwrap_or_default());
                contexts.extend([
                    (0, format!(r"<{name}\b[^>]*>[^<]*?")),
                    (1, format!("<{}>[^<]*?", to_pattern(tag))),
                ]);
            }
            let rest = before
                .trim_end_matches(|c: char| !c.is_alphanumeric())
                .trim_end_matches(char::is_alphabetic);
            contexts.extend([(2, String::new()), (3, regex::escape(&before[rest.len()..]))]);
        }

        let mut paths = Vec::from_iter(contexts.into_iter().take(12).filter_map(|(_, context)| {
            let path = MarkerPath::Pattern(key.clone(), format!(r"{context}\b({prefix}[0-9]+)"));
            let values = path.select(response)?;
            let count = BTreeSet::from_iter(&values).len();
            (count > 0 && count == values.len()).then_some((count, path))
        }));
        paths.sort_by_key(|(count, _)| Reverse(*count));
        all.extend(paths.into_iter().take(2).map(|(_, path)| (path, marker.clone())));
    }

    all.truncate(if response.is_success() { 4 } else { 0 });
    all
}

/// Returns the links to lists on the same server.
fn links(response: &ProbeResponse, origin: &str) -> Vec<String> {
    let anchors = response.text.split("<a").skip(1).filter_map(|tag| attribute(tag, "href"));
    let texts = scalars(&response.json).into_iter().filter_map(|(_, value)| value.as_str());
    let texts = texts.filter(|text| text.starts_with('/') || text.starts_with(origin));
    let links = anchors.chain(texts).map(|link| link.trim_prefix(origin));
    let links = links.filter(|link| !link.contains([':', '$']));
    let links = links.map(|link| resolve(&response.url, link)).chain(response.location());
    links.filter(|url| !is_unsafe(url) && !has_id(url)).collect()
}

fn has_id(url: &str) -> bool {
    let all = fields(&RequestStep::get(url.to_owned()));
    all.iter().any(|field| is_id(&field.value) && !field.value.contains("${"))
}
