//! A request that is known to work, from any source.

use squall_scenario::file::client::GraphqlOperation;

use crate::url::path_only;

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
    /// `None` for a curl command or a Postman request.
    pub response: Option<ExampleResponse>,
}

impl ExampleRequest {
    /// Returns the GraphQL operation, or else the method and the path, for messages.
    pub fn name(&self) -> String {
        match self.graphql() {
            Some(operation) => operation.to_string(),
            None => format!("{} {}", self.method, path_only(&self.path)),
        }
    }

    /// Returns true if the request has a safe method, or is a GraphQL query.
    pub fn is_read(&self) -> bool {
        self.method.is_safe() || self.graphql().is_some_and(|it| it.is_query())
    }

    fn graphql(&self) -> Option<GraphqlOperation> {
        GraphqlOperation::of_text(&self.path, &self.body)
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ExampleResponse {
    pub status: u16,
    /// The names are in lower case.
    pub headers: Vec<(String, String)>,
    /// Decoded. Empty if it is not text, or was not recorded.
    pub body: String,
}
