//! Finds the reads at other entry points that return every marker of a collection, as a mail catcher does.

use std::collections::BTreeSet;

use super::Search;
use crate::ApiTransport;
use crate::collection::VerifiedCollection;
use crate::probe::{ProbeSession, fill_generated};
use crate::read_back::MarkerPath;
use crate::step::RequestStep;

impl<T: ApiTransport> Search<'_, T> {
    /// Adds each of `reads` to the collections whose markers it returns. A read that drops old items has too few.
    pub(super) async fn find_deliveries(
        &mut self,
        collections: &mut [VerifiedCollection],
        reads: &[RequestStep],
    ) {
        for read in reads {
            let response = self.probe.send(read, &mut ProbeSession::default()).await;
            for VerifiedCollection { read_back, items, deliveries, .. } in &mut *collections {
                // A number alone could be any value of the response.
                let parts =
                    read_back.marker.split_once("${id}").filter(|(prefix, _)| !prefix.is_empty());
                let Some((prefix, suffix)) = parts else { continue };
                let pattern = format!("({}[0-9]+{})", regex::escape(prefix), regex::escape(suffix));
                let path = MarkerPath::Pattern(read_back.path.key().to_owned(), pattern);

                let found = BTreeSet::from_iter(path.select(&response).unwrap_or_default());
                if items
                    .responses
                    .iter()
                    .all(|it| found.contains(&fill_generated(&read_back.marker, it.id)))
                {
                    deliveries.push((read.clone(), path));
                }
            }
        }
    }
}
