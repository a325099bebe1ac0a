//! The headers and bodies of one request and its response.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a client sent and received. Long text is truncated and ends with an ellipsis.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HttpExchange {
    pub method: String,
    pub url: String,
    pub request: HttpContent,
    /// The URL of the final response, if the client followed redirects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redirected_to: Option<String>,
    /// The status and content of the final response, if there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub response: Option<(u16, HttpContent)>,
    /// Why the request failed, or why the client rejected the response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The headers and body of a request or response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HttpContent {
    /// Names and values.
    pub headers: Vec<(String, String)>,
    /// The start of the body. Empty if the body is not UTF-8.
    pub body: String,
    /// The size of the whole body.
    pub body_bytes: u64,
}

impl HttpExchange {
    /// Returns the content of the request, followed by that of the response.
    pub fn contents_mut(&mut self) -> impl Iterator<Item = &mut HttpContent> {
        let response = self.response.iter_mut().map(|(_, content)| content);
        [&mut self.request].into_iter().chain(response)
    }

    /// Returns every string.
    pub fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let Self { method, url, request, redirected_to, response, error } = self;
        let contents = [request].into_iter().chain(response.iter_mut().map(|(_, content)| content));
        let contents = contents.flat_map(|HttpContent { headers, body, body_bytes: _ }| {
            headers.iter_mut().flat_map(|(name, value)| [name, value]).chain([body])
        });
        [method, url].into_iter().chain(redirected_to).chain(error).chain(contents)
    }
}
