//! A derived client, and its conversion to the client of a scenario.

#[cfg(test)]
mod tests;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_scenario::file::client::{
    self, BodyTemplate, FlowRequest, FlowStep, OperationTemplate, OperationValue, Pagination,
    ResponseCapture, StatusRange,
};
use squall_scenario::file::{
    GeneratedVariable, HttpUrl, RequestPace, ResponseExtractor, ScenarioClient, VariableValues,
};
use squall_yaml::InvalidValue;

use crate::json::to_text;
use crate::probe::digits_range;
use crate::read_back::{MarkerPath, Paging};
use crate::step::{BodyEncoding, CaptureSource, RequestStep};

/// A request to a host that loses power gets no response. It must end before the recovery does.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The think time of the clients that only read, or that read back.
const READ_THINK_TIME: Duration = Duration::from_secs(1);

const CONCURRENT_USERS: u32 = 4;

/// A client whose requests worked against the system. Unlike a [`ScenarioClient`], it can be
/// serialized.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub struct DerivedClient {
    pub(crate) name: String,
    pub(crate) origin: String,
    /// Whether every error has a status of 400 or above.
    pub(crate) is_strict: bool,
    /// The inclusive ranges of the statuses that are not a sign of an outage.
    pub(crate) ignored_statuses: Vec<(u16, u16)>,
    pub(crate) login: Vec<RequestStep>,
    pub(crate) role: ClientRole,
}

/// What a client sends in each iteration.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub(crate) enum ClientRole {
    /// Sends a read that needs the credentials.
    User(RequestStep),
    Writer {
        add: MarkedWrite,
        think_time: Duration,
    },
    /// Sends these requests only to check the effects of the writes among them.
    Effects(Vec<RequestStep>),
    /// Writes with several users at the same time.
    ConcurrentWriter(MarkedWrite),
    /// Reads the values at `path` of all items. It adds an item first, because its read may need the
    /// variables of that write.
    Reader {
        add: MarkedWrite,
        pause: Duration,
        read: Box<RequestStep>,
        paging: Paging,
        path: MarkerPath,
    },
}

/// A request that adds an item to a collection.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub(crate) struct MarkedWrite {
    pub(crate) step: RequestStep,
    /// The template of the item's marker.
    pub(crate) marker: String,
    /// Text that the body of a successful write contains.
    pub(crate) confirmation: Option<String>,
    /// The variable that collects the ids for a read by id, and where the response has its value.
    pub(crate) collected: Option<(String, CaptureSource)>,
}

impl DerivedClient {
    /// Fails if a URL, a header or a form is invalid. [`client::check_all`] validates the rest.
    pub(crate) fn to_scenario(&self) -> Result<ScenarioClient, InvalidValue> {
        let origin: HttpUrl = self.origin.parse()?;
        let mut login = Vec::new();
        for step in &self.login {
            push_step(&mut login, &origin, step)?;
        }

        let pause = match self.role {
            ClientRole::User(_) | ClientRole::Reader { .. } | ClientRole::Effects(_) => {
                READ_THINK_TIME
            }
            ClientRole::Writer { think_time, .. } => think_time,
            ClientRole::ConcurrentWriter(_) => client::PAUSE_MIN,
        };
        let flow = self.role.flow(&origin)?;
        let mut client = ScenarioClient::with_flow(
            self.name.clone().into(),
            flow,
            RequestPace::Closed { pause },
        );
        client.login = login;
        client.timeout = TIMEOUT;
        client.strict = self.is_strict;
        client.ignore_status = self.ignored_statuses.iter().copied().map(status_range).collect();

        if !matches!(self.role, ClientRole::User(_) | ClientRole::Effects(_)) {
            // Some servers respond with 400 or 404 to an error that follows the commit.
            client.no_effect = vec![StatusRange(429, 429)];
        }
        match self.role {
            ClientRole::User(_) => {}
            ClientRole::Writer { .. } => client.retries = 1,
            ClientRole::ConcurrentWriter(_) => {
                client.retries = 1;
                client.idle = true;
                client.users = CONCURRENT_USERS;
                // One login gives all users the same account and parent item.
                client.share_login = true;
            }
            ClientRole::Reader { .. } => client.idle = true,
            ClientRole::Effects(_) => {
                client.idle = true;
                client.effects = Some(client::EffectSettings::default());
            }
        }

        for name in client.placeholder_names() {
            if let Some((min, max)) = digits_range(&name) {
                let values = VariableValues::Range(min.cast_signed(), max.cast_signed());
                client.generated.variables.push(GeneratedVariable { name, values });
            }
        }
        Ok(client)
    }
}

impl ClientRole {
    fn flow(&self, origin: &HttpUrl) -> Result<Vec<FlowStep>, InvalidValue> {
        let mut flow = Vec::new();
        match self {
            Self::User(read) => _ = push_step(&mut flow, origin, read)?,
            Self::Effects(steps) => {
                steps.iter().try_for_each(|step| push_step(&mut flow, origin, step).map(drop))?;
            }
            Self::Writer { add, .. } | Self::ConcurrentWriter(add) => {
                push_write(&mut flow, origin, add)?;
            }
            Self::Reader { add, pause, read, paging, path } => {
                push_write(&mut flow, origin, add)?;
                flow.push(FlowStep::Think(*pause));
                let request = push_step(&mut flow, origin, read)?;
                let extractor = match path {
                    MarkerPath::Json(path) => ResponseExtractor::Json(path.0.clone()),
                    MarkerPath::Pattern(_, pattern) => {
                        ResponseExtractor::AllMatches(pattern.clone())
                    }
                };
                request.operation =
                    Some(operation("read", OperationValue::Output(extractor), None));
                request.paginate = pagination(paging);
            }
        }
        Ok(flow)
    }
}

fn push_write(
    steps: &mut Vec<FlowStep>,
    origin: &HttpUrl,
    add: &MarkedWrite,
) -> Result<(), InvalidValue> {
    let request = push_step(steps, origin, &add.step)?;
    let marker = OperationValue::Input(add.marker.as_str().into());
    request.operation = Some(operation("add", marker, add.confirmation.clone()));
    if let Some((variable, source)) = &add.collected {
        request.capture.push(ResponseCapture { collect: true, ..capture(variable, source)? });
    }
    Ok(())
}

/// Appends the steps that precede `step`, and then `step`. Returns the request of `step`.
fn push_step<'a>(
    steps: &'a mut Vec<FlowStep>,
    origin: &HttpUrl,
    step: &RequestStep,
) -> Result<&'a mut FlowRequest, InvalidValue> {
    for preceding in &step.preceding {
        push_step(steps, origin, preceding)?;
    }
    match steps.push_mut(FlowStep::Request(Box::new(request(origin, step)?))) {
        FlowStep::Request(request) => Ok(request),
        FlowStep::Think(_) => unreachable!("a request was pushed"),
    }
}

fn request(origin: &HttpUrl, step: &RequestStep) -> Result<FlowRequest, InvalidValue> {
    let other = step.origin.as_deref().map(str::parse).transpose()?;
    let url = client::absolute_url(&step.url, Some(other.as_ref().unwrap_or(origin)))?;
    let mut request = FlowRequest::new(step.method.clone(), url.into());
    for (name, value) in &step.headers {
        request.headers.push(client::header(name, value)?);
    }
    for (variable, source) in &step.captures {
        request.capture.push(capture(variable, source)?);
    }
    request.body = body(step)?;
    request.auth = step.basic_auth.clone();
    request.expect.status.extend(step.statuses.map(status_range));
    request.expect.url = step.final_url.clone();
    Ok(request)
}

fn body(step: &RequestStep) -> Result<BodyTemplate, InvalidValue> {
    Ok(match (step.encoding, step.encoded_body()) {
        (_, Value::Null) => BodyTemplate::Text(String::new()),
        (BodyEncoding::Json, mut json) => {
            normalize_numbers(&mut json);
            BodyTemplate::Json(json)
        }
        (BodyEncoding::Form, Value::Object(fields)) => BodyTemplate::Form(
            fields.into_iter().map(|(name, value)| (name, to_text(&value))).collect(),
        ),
        (BodyEncoding::Form, _) => {
            return Err(format!("the form of {} has no named fields", step.name()).into());
        }
        (BodyEncoding::Multipart | BodyEncoding::Text, text) => BodyTemplate::Text(to_text(&text)),
    })
}

/// Replaces `1.0` with `1`, as the parser of scenario files does. Otherwise a saved scenario would send
/// other bytes than the run that it was saved from.
fn normalize_numbers(json: &mut Value) {
    match json {
        Value::Number(number) if number.is_f64() => {
            if let Ok(normalized) = to_text(json).parse() {
                *json = Value::Number(normalized);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(normalize_numbers),
        Value::Object(fields) => fields.values_mut().for_each(normalize_numbers),
        _ => {}
    }
}

fn capture(variable: &str, source: &CaptureSource) -> Result<ResponseCapture, InvalidValue> {
    use client::CaptureSource::{Cookie, HeaderMatch, Response, Value};

    let from = match source.clone() {
        CaptureSource::Json(path) => Response(ResponseExtractor::Json(path.0)),
        CaptureSource::Header(name, None) => {
            Response(ResponseExtractor::Header(client::header_name(&name)?))
        }
        CaptureSource::Header(name, Some(part)) => HeaderMatch(client::header_name(&name)?, part),
        CaptureSource::Body(pattern) => Response(ResponseExtractor::Text(pattern)),
        CaptureSource::Cookie(name) => Cookie(name),
        CaptureSource::Value(template) => Value(template),
    };
    Ok(ResponseCapture { name: variable.to_owned(), from, collect: false })
}

fn operation(f: &str, value: OperationValue, confirmed_by: Option<String>) -> OperationTemplate {
    OperationTemplate { f: f.to_owned(), value, key: Value::Null, node: None, confirmed_by }
}

fn pagination(paging: &Paging) -> Option<Pagination> {
    Some(match paging.clone() {
        Paging::None => return None,
        Paging::Page(parameter, first) => Pagination::Page { parameter, first: first as u32 },
        Paging::Offset(parameter) => Pagination::Offset { parameter },
        Paging::Cursor(parameter, next) => Pagination::Cursor { parameter, next: next.0 },
        Paging::ById(variable, _) => Pagination::Each { variable },
    })
}

fn status_range((min, max): (u16, u16)) -> StatusRange {
    StatusRange(min, max)
}
