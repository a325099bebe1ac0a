//! A client's `flow` and `login` keys: sequences of requests and pauses, written as in Artillery.

use std::time::Duration;

use http::{HeaderName, HeaderValue, Method};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_yaml::{Either, FileProblems, InvalidValue, Located, OrderedMap, YamlNode};

use super::operation::{OperationTemplate, OperationValue, RawOperation};
use super::pagination::{Pagination, RawPagination};
use super::response::{RawCapture, RawResponseCheck, ResponseCapture, ResponseCheck};
use super::{GraphqlOperation, HttpUrl, ResponseExtractor, header_name};
use crate::file::generate::{TemplateScope, TemplateSource};
use crate::file::values::{self, NonEmptyList, is_default, non_default};
use crate::units::Time;

/// One step of a flow.
#[derive(Clone, Debug, PartialEq)]
pub enum FlowStep {
    Request(Box<FlowRequest>),
    Think(Duration),
}

/// A request template, and what the client does with the response.
#[derive(Clone, Debug, PartialEq)]
pub struct FlowRequest {
    pub method: Method,
    pub url: Located<HttpUrl>,
    /// Request headers in addition to `host` and `user-agent`.
    pub headers: Vec<(HeaderName, HeaderValue)>,
    pub body: BodyTemplate,
    pub capture: Vec<ResponseCapture>,
    pub expect: ResponseCheck,
    pub operation: Option<OperationTemplate>,
    /// The user name and password for HTTP basic authentication. Both may contain `${NAME}`.
    pub auth: Option<(String, String)>,
    pub paginate: Option<Pagination>,
    /// Whether one of the scripts and stylesheets of the response is requested next.
    pub assets: bool,
}

/// A request body whose strings may contain `${NAME}`.
#[derive(Clone, Debug, PartialEq)]
pub enum BodyTemplate {
    /// Sent without encoding. May be empty.
    Text(String),
    Json(Value),
    /// Sent as `application/x-www-form-urlencoded`.
    Form(Vec<(String, String)>),
}

impl FlowRequest {
    /// Returns the GraphQL operation, as in `mutation addUser`, or else the method and the path with its
    /// placeholders: `GET /orders/${order}`. The URL's query may have a credential.
    pub fn name(&self) -> String {
        match self.graphql() {
            Some(operation) => operation.to_string(),
            None => format!("{} {}", self.method, self.url.value.path_only()),
        }
    }

    /// Returns true if the request has a safe method, or is a GraphQL query.
    pub fn is_read(&self) -> bool {
        self.method.is_safe() || self.graphql().is_some_and(|it| it.is_query())
    }

    fn graphql(&self) -> Option<GraphqlOperation> {
        let url = &self.url.value.path;
        match &self.body {
            BodyTemplate::Text(text) => GraphqlOperation::of_text(url, text),
            BodyTemplate::Json(json) => GraphqlOperation::of_request(url, json),
            BodyTemplate::Form(fields) => {
                GraphqlOperation::of_request(url, &Value::from_iter(fields.iter().cloned()))
            }
        }
    }

    /// Creates a request without headers, body or checks.
    pub fn new(method: Method, url: Located<HttpUrl>) -> Self {
        Self {
            method,
            url,
            headers: Vec::new(),
            body: BodyTemplate::Text(String::new()),
            capture: Vec::new(),
            expect: ResponseCheck::default(),
            operation: None,
            auth: None,
            paginate: None,
            assets: false,
        }
    }
}

/// A step is a request, given as a URL or as a mapping, or a pause.
#[derive(Clone, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "FlowStep")]
pub(super) enum RawFlowStep {
    /// Sends a GET request. The value is a URL, or a mapping with `url`.
    Get(UrlOrRequest),
    /// Sends a POST request. Takes the same keys as `get`.
    Post(UrlOrRequest),
    /// Sends a PUT request. Takes the same keys as `get`.
    Put(UrlOrRequest),
    /// Sends a DELETE request. Takes the same keys as `get`.
    Delete(UrlOrRequest),
    /// Sends a PATCH request. Takes the same keys as `get`.
    Patch(UrlOrRequest),
    /// Sends a HEAD request. Takes the same keys as `get`.
    Head(UrlOrRequest),
    /// Pauses for this duration.
    Think(Time),
}

type UrlOrRequest = Either<Located<String>, Box<RawRequest>>;

pub(super) type RawTexts = OrderedMap<Located<String>, Located<String>>;

/// One request of a flow.
#[derive(Clone, Default, Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "FlowRequest")]
pub(super) struct RawRequest {
    /// An absolute URL, or a path that is appended to the client's `base_url`.
    pub(super) url: Located<String>,
    /// Request headers. They override the client's `headers`. Default: none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) headers: RawTexts,
    /// Request body, sent without encoding. Default: empty.
    pub(super) body: Option<Located<String>>,
    /// Request body, sent as JSON. Alternative to `body`.
    pub(super) json: Option<YamlNode>,
    /// Request body, sent as a URL-encoded form. Alternative to `body`.
    pub(super) form: Option<RawTexts>,
    /// Values to extract from the response for later steps: `{json: $.id, as: order}`. Default:
    /// none.
    pub(super) capture: Option<NonEmptyList<RawCapture>>,
    /// Checks on the response. Default: the status is 2xx or 304, and the request is not redirected
    /// to another resource.
    pub(super) expect: Option<RawResponseCheck>,
    /// Records the request and its retries as one operation for the history checkers. Default:
    /// none.
    pub(super) operation: Option<RawOperation>,
    /// Credentials for HTTP basic authentication: `{user: admin, pass: '${PASSWORD}'}`. Default:
    /// none.
    pub(super) auth: Option<RawBasicAuth>,
    /// Repeats the request for each page, without retries, and records all pages as one
    /// `operation`: `{page: page}`. Default: one request.
    pub(super) paginate: Option<RawPagination>,
    /// After each HTML response, requests one of its scripts and stylesheets with the same origin, in turn.
    /// Another content type is an unexpected response. Default: false.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) assets: bool,
}

/// Credentials for HTTP basic authentication.
#[derive(Clone, Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "BasicAuth")]
pub(super) struct RawBasicAuth {
    /// The user name. May contain `${NAME}`.
    user: Located<String>,
    /// The password. May contain `${NAME}`.
    pass: Located<String>,
}

impl RawFlowStep {
    /// Returns the method and the request, or the duration of a pause.
    pub(super) fn split(self) -> Either<(Method, RawRequest), Duration> {
        let (method, request) = match self {
            Self::Get(request) => (Method::GET, request),
            Self::Post(request) => (Method::POST, request),
            Self::Put(request) => (Method::PUT, request),
            Self::Delete(request) => (Method::DELETE, request),
            Self::Patch(request) => (Method::PATCH, request),
            Self::Head(request) => (Method::HEAD, request),
            Self::Think(Time(pause)) => return Either::Right(pause),
        };
        let request = match request {
            Either::Left(url) => RawRequest { url, ..RawRequest::default() },
            Either::Right(request) => *request,
        };
        Either::Left((method, request))
    }
}

impl From<&FlowStep> for RawFlowStep {
    fn from(step: &FlowStep) -> Self {
        let request = match step {
            FlowStep::Request(request) => request,
            FlowStep::Think(pause) => return Self::Think(Time(*pause)),
        };
        let raw = Either::Right(Box::new(RawRequest::from(&**request)));
        match request.method {
            Method::POST => Self::Post(raw),
            Method::PUT => Self::Put(raw),
            Method::DELETE => Self::Delete(raw),
            Method::PATCH => Self::Patch(raw),
            Method::HEAD => Self::Head(raw),
            _ => Self::Get(raw),
        }
    }
}

impl RawRequest {
    pub(super) fn read(
        self,
        method: Method,
        base_url: Option<&HttpUrl>,
        problems: &mut FileProblems,
    ) -> Option<FlowRequest> {
        let line = self.url.line;
        let url = problems.check(line, absolute_url(&self.url, base_url));
        let headers = self.headers.0.iter();
        let headers =
            headers.filter_map(|(name, value)| problems.check(name.line, header(name, value)));
        let headers = headers.collect();

        let body = match (self.body, self.json, self.form) {
            (body, None, None) => BodyTemplate::Text(body.unwrap_or_default().value),
            (None, Some(json), None) => BodyTemplate::Json(Value::from(&json)),
            (None, None, Some(OrderedMap(fields))) => BodyTemplate::Form(
                fields.into_iter().map(|(name, value)| (name.value, value.value)).collect(),
            ),
            _ => {
                let help = "keep one of `body`, `json` and `form`";
                problems.add_with_help(line, "the request has more than one body", help);
                return None;
            }
        };

        let capture = values::all(self.capture).into_iter();
        let capture = capture.filter_map(|capture| capture.read(problems)).collect();
        let expect = self.expect.map(|expect| expect.read(problems)).unwrap_or_default();
        let operation = self.operation.and_then(|operation| operation.read(problems));
        let auth = self.auth.map(|auth| (auth.user.value, auth.pass.value));

        let paginate = self.paginate.and_then(|paginate| problems.check(line, paginate.read()));
        problems.check(line, check_pagination(paginate.as_ref(), operation.as_ref()));

        let url = Located { line, value: url? };
        Some(FlowRequest {
            method,
            url,
            headers,
            body,
            capture,
            expect,
            operation,
            auth,
            paginate,
            assets: self.assets,
        })
    }

    /// Returns the strings that may contain `${NAME}`. `captured` lists the variables that earlier
    /// steps capture.
    pub(super) fn templates(&self, captured: &[String]) -> Vec<TemplateSource> {
        let mut bodies: Vec<Located<String>> = self.body.iter().cloned().collect();
        bodies.extend(self.form.iter().flat_map(|form| &form.0).map(|(_, value)| value.clone()));
        let mut nodes: Vec<&YamlNode> = self.json.iter().collect();
        if let Some(expect) = &self.expect {
            bodies.extend(expect.url.iter().chain(&expect.body).cloned());
            nodes.extend(expect.json.0.iter().map(|(_, value)| value));
        }
        let captures = self.capture.iter().flat_map(|list| &list.0);
        bodies.extend(captures.filter_map(|capture| capture.value.clone()));
        bodies.extend(self.auth.iter().flat_map(|auth| [auth.user.clone(), auth.pass.clone()]));
        bodies.extend(self.operation.iter().filter_map(|operation| operation.confirmed_by.clone()));
        nodes.extend(self.operation.iter().flat_map(RawOperation::templates));
        nodes.into_iter().for_each(|node| collect_strings(node, &mut bodies));
        let headers = self.headers.0.iter().map(|(_, text)| (TemplateScope::Header, text.clone()));
        let bodies = bodies.into_iter().map(|text| (TemplateScope::Body, text));
        let all =
            [(TemplateScope::Path, self.url.clone())].into_iter().chain(headers).chain(bodies);
        let source = |(part, Located { line, value: text })| TemplateSource {
            line,
            part,
            text,
            captured: captured.to_vec(),
        };
        all.map(source).collect()
    }
}

impl From<&FlowRequest> for RawRequest {
    fn from(request: &FlowRequest) -> Self {
        let headers = request.headers.iter().map(|(name, value)| {
            let value = String::from_utf8_lossy(value.as_bytes()).into_owned();
            (name.to_string().into(), value.into())
        });
        let mut raw = Self {
            url: Located { line: request.url.line, value: request.url.to_string() },
            headers: OrderedMap(headers.collect()),
            capture: NonEmptyList::new(request.capture.iter().map(RawCapture::from)),
            expect: non_default(&ResponseCheck::default(), &request.expect, Into::into),
            operation: request.operation.as_ref().map(RawOperation::from),
            auth: (request.auth.clone())
                .map(|(user, pass)| RawBasicAuth { user: user.into(), pass: pass.into() }),
            paginate: request.paginate.as_ref().map(RawPagination::from),
            assets: request.assets,
            ..Self::default()
        };
        match &request.body {
            BodyTemplate::Text(text) => raw.body = (!text.is_empty()).then(|| text.clone().into()),
            BodyTemplate::Json(json) => raw.json = Some(to_yaml(json)),
            BodyTemplate::Form(fields) => {
                let fields = fields.iter().cloned().map(|(name, text)| (name.into(), text.into()));
                raw.form = Some(OrderedMap(fields.collect()));
            }
        }
        raw
    }
}

/// Fails if a paginated request has no operation that reads the items of a page.
pub(super) fn check_pagination(
    paginate: Option<&Pagination>,
    operation: Option<&OperationTemplate>,
) -> Result<(), InvalidValue> {
    match (paginate, operation.map(|operation| &operation.value)) {
        (None, _) | (Some(Pagination::Each { .. }), Some(OperationValue::Output(_))) => Ok(()),
        (_, Some(OperationValue::Output(ResponseExtractor::AllMatches(_)))) => Ok(()),
        (_, Some(OperationValue::Output(ResponseExtractor::Json(path))))
            if path.iter().any(|step| step == "*") =>
        {
            Ok(())
        }
        _ => Err(InvalidValue::new(
            "`paginate` needs an `operation` that reads the items of a page",
            "write for example `operation: {f: read, value: '$.items[*].name'}`",
        )),
    }
}

pub(super) fn to_yaml(json: &Value) -> YamlNode {
    squall_yaml::tree(json).unwrap_or_else(|error| unreachable!("JSON is valid YAML: {error}"))
}

fn collect_strings(node: &YamlNode, strings: &mut Vec<Located<String>>) {
    use squall_yaml::YamlValue::{List, Map, Text};
    match &node.value {
        Text(text) => strings.push(Located { line: node.line, value: text.clone() }),
        List(items) => items.iter().for_each(|item| collect_strings(item, strings)),
        Map(entries) => entries.iter().for_each(|(_, item)| collect_strings(item, strings)),
        _ => {}
    }
}

/// Parses an absolute URL, or appends a path to `base_url`.
pub fn absolute_url(text: &str, base_url: Option<&HttpUrl>) -> Result<HttpUrl, InvalidValue> {
    match base_url {
        _ if !text.starts_with('/') => text.parse(),
        Some(base) => format!("{}{text}", base.to_string().trim_end_matches('/')).parse(),
        None => Err(InvalidValue::new(
            format!("`{text}` is a path, but the client has no `base_url`"),
            "add `base_url: http://localhost:8080` to the client, or write an absolute URL",
        )),
    }
}

/// Parses the name and the value of a header.
pub fn header(name: &str, value: &str) -> Result<(HeaderName, HeaderValue), InvalidValue> {
    let name = header_name(name)?;
    HeaderValue::try_from(value).map(|value| (name.clone(), value)).map_err(|_| {
        let help = "a header value must be one line of visible characters";
        InvalidValue::new(format!("invalid value for header `{name}`"), help)
    })
}
