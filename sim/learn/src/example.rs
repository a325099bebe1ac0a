//! A request that is known to work, from any source.

/// A request, and the response that it once received.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ExampleRequest {
    pub method: http::Method,
    /// The absolute path and the query. Like header values and the body, it may contain `${NAME}`.
    pub path: String,
    /// The names are in lower case. Includes `cookie` and `content-type`, but no header that depends
    /// on the connection or the encoding, such as `host` or `content-length`.
    pub headers: Vec<(String, String)>,
    pub body: String,
    /// `None` for a curl command.
    pub response: Option<ExampleResponse>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ExampleResponse {
    pub status: u16,
    /// The names are in lower case.
    pub headers: Vec<(String, String)>,
    /// Decoded. Empty if it is not text, or was not recorded.
    pub body: String,
}
