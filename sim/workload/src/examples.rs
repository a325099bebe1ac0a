//! Collects example response bodies: the first distinct ones for each status.

use std::collections::BTreeMap;

use squall_record::HttpResult;

/// Maximum number of distinct example response bodies stored per HTTP status.
const TEXTS_MAX: usize = 50;
const SHOWN_MAX: usize = 3;

/// The distinct prefixes of the response bodies of a run.
#[derive(Debug, Default)]
pub struct ResponseExamples {
    /// The 1-based index in `texts` of each body, by status.
    indices: BTreeMap<HttpResult, BTreeMap<Vec<u8>, u16>>,
    texts: Vec<(HttpResult, String)>,
    /// The 1-based index in `texts` of each request's body, or 0 for none.
    by_request: Vec<u16>,
}

impl ResponseExamples {
    /// Records the status and the start of the body for the request with this index. For a
    /// failure, `start` is its description.
    pub(crate) fn add(&mut self, request: usize, status: HttpResult, start: &[u8]) {
        if start.is_empty() {
            return;
        }
        let numbers = self.indices.entry(status).or_default();
        let number = match numbers.get(start) {
            Some(number) => *number,
            None if numbers.len() < TEXTS_MAX => {
                self.texts.push((status, single_line(start)));
                let number = u16::try_from(self.texts.len()).unwrap_or(u16::MAX);
                numbers.insert(start.to_vec(), number);
                number
            }
            None => return,
        };
        if self.by_request.len() <= request {
            self.by_request.resize(request + 1, 0);
        }
        self.by_request[request] = number;
    }

    /// Returns example bodies of these requests by status.
    pub fn for_requests(
        &self,
        requests: impl IntoIterator<Item = usize>,
    ) -> BTreeMap<String, Vec<String>> {
        let mut shown: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let numbers = requests.into_iter().filter_map(|index| self.by_request.get(index));
        for number in numbers.filter(|number| **number > 0) {
            let Some((status, text)) = self.texts.get(usize::from(*number) - 1) else {
                continue;
            };
            let texts = shown.entry(status.to_string()).or_default();
            if texts.len() < SHOWN_MAX && !texts.contains(text) {
                texts.push(text.clone());
            }
        }
        shown
    }
}

pub(crate) fn single_line(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(text);
    let words: Vec<&str> = text.split_whitespace().collect();
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_distinct_response_bodies_of_each_status_are_kept_as_examples() {
        let mut examples = ResponseExamples::default();
        for request in 0..100 {
            let text = format!("{{\n  \"no\": {}\n}}", request % 10);
            examples.add(request, HttpResult::Status(422), text.as_bytes());
            examples.add(request + 100, HttpResult::Status(200), b"fine");
        }
        examples.add(300, HttpResult::Status(200), b"");
        let expected = ["{ \"no\": 5 }", "{ \"no\": 6 }", "{ \"no\": 7 }"];
        assert_eq!(
            examples.for_requests(5..50),
            BTreeMap::from([("422".to_owned(), expected.map(str::to_owned).to_vec())])
        );
        assert_eq!(examples.for_requests(150..400)["200"], ["fine"]);
        assert!(examples.for_requests(300..400).is_empty());
    }

    #[test]
    fn number_of_stored_example_responses_is_limited() {
        let mut examples = ResponseExamples::default();
        for request in 0..1000 {
            examples.add(request, HttpResult::Status(200), request.to_string().as_bytes());
        }
        assert_eq!(examples.texts.len(), TEXTS_MAX);
    }
}
