//! How the derived clients authenticate.

use crate::step::RequestStep;

/// How a client authenticates. The default sends no credentials.
#[derive(Clone, Default)]
pub(crate) struct ApiAccess {
    pub(crate) login: Vec<RequestStep>,
    /// Whether the first step of `login` registers a user.
    pub(crate) registers: bool,
    /// The status of a repeated registration.
    pub(crate) conflict_status: Option<u16>,
    /// Whether a login ends the user's other sessions.
    pub(crate) is_exclusive: bool,
    /// The template of the user name.
    pub(crate) user: Option<String>,
    /// A read that succeeds only with the credentials.
    pub(crate) protected_read: Option<RequestStep>,
    pub(crate) placement: Placement,
}

/// Where a request has its credentials.
#[derive(Clone, Default)]
pub(crate) enum Placement {
    /// In cookies, or nowhere.
    #[default]
    Cookies,
    Header(String, String),
    Query(String, String),
    Basic(String, String),
}

impl ApiAccess {
    /// Adds the credentials to a request.
    pub(crate) fn apply(&self, mut step: RequestStep) -> RequestStep {
        match self.placement.clone() {
            Placement::Cookies => {}
            Placement::Header(name, value) => {
                step.headers.retain(|(other, _)| !other.eq_ignore_ascii_case(&name));
                step.headers.push((name, value));
            }
            Placement::Query(name, value) => return step.with_query(&name, &value),
            Placement::Basic(user, password) => step.basic_auth = Some((user, password)),
        }
        step
    }

    pub(crate) fn describe(&self) -> String {
        let user = self.user.as_deref().unwrap_or_default();
        match (&self.login[..], &self.placement) {
            ([register, login], _) => {
                format!(
                    "registers a user with {} and logs in with {}",
                    register.name(),
                    login.name()
                )
            }
            ([login], _) if !self.registers => format!("logs in as {user} with {}", login.name()),
            (_, Placement::Header(name, value) | Placement::Query(name, value)) => {
                format!("sends `{value}` in `{name}`")
            }
            _ => format!("uses HTTP basic authentication as {user}"),
        }
    }
}
