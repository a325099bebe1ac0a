//! Strategies for the load of a test.

use std::time::Duration;

use http::Method;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use squall_scenario::file::client::FlowRequest;
use squall_scenario::file::{HttpUrl, Located, RequestPace, ScenarioClient};

/// Generates a number of clients in the range `clients`, each with one of the URLs and methods, in
/// an open loop of 1 to 50 requests per second or in a closed loop. Shrinks towards the first
/// method at one request per second.
///
/// # Panics
///
/// Panics if a URL is not a valid `http://` URL.
pub fn load(
    urls: &[&str],
    methods: &[Method],
    clients: std::ops::RangeInclusive<usize>,
) -> impl Strategy<Value = Vec<ScenarioClient>> + Clone {
    let parse = |url: &&str| HttpUrl::parse(url).unwrap_or_else(|why| panic!("`{url}`: {why}"));
    let urls: Vec<HttpUrl> = urls.iter().map(parse).collect();
    let client = (select(urls), select(methods.to_vec()), pace(), 1..=4_u32);
    vec(client, clients).prop_map(|values| {
        let numbered = values.into_iter().zip(1..);
        let client = |((url, method, pace, users), number)| ScenarioClient {
            users: match pace {
                RequestPace::Open { .. } => 1,
                RequestPace::Closed { .. } => users,
            },
            ..ScenarioClient::new(
                format!("load{number}").into(),
                FlowRequest::new(method, Located::from(url)),
                pace,
            )
        };
        numbered.map(client).collect()
    })
}

/// Generates a client's request rate. Shrinks towards one request per second.
pub fn pace() -> impl Strategy<Value = RequestPace> + Clone {
    let open =
        (1..=50_u32).prop_map(|per_s| RequestPace::Open { period: Duration::from_secs(1) / per_s });
    let closed =
        (20..=1000_u64).prop_map(|ms| RequestPace::Closed { pause: Duration::from_millis(ms) });
    prop_oneof![open, closed]
}

#[cfg(test)]
mod tests {
    use proptest::test_runner::{Config, TestError, TestRunner};

    use super::*;

    #[test]
    fn generated_client_load_shrinks_to_one_request_per_second() {
        let urls = ["http://a/", "http://b/"];
        let strategy = load(&urls, &[Method::GET, Method::PUT], 1..=3);
        let found = TestRunner::new(Config { failure_persistence: None, ..Config::default() })
            .run(&strategy, |_| Err(TestCaseError::fail("always")));
        let Err(TestError::Fail(_, clients)) = found else { panic!("{found:?}") };
        let [client] = clients.as_slice() else { panic!("{clients:?}") };
        let period = Duration::from_secs(1);
        assert_eq!(client.pace, RequestPace::Open { period });
        let request = client.requests().next().unwrap();
        assert_eq!((request.method.as_str(), request.url.host.as_str()), ("GET", "a"));
        assert_eq!(client.users, 1);
    }
}
