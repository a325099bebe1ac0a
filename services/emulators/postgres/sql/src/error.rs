//! Errors and notices in PostgreSQL's format.

use squall_host::Diagnostic;

/// The severity of an error or notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The statement failed; the session continues.
    Error,
    Fatal,
    /// The statement continues, and the client receives a warning.
    Warning,
    Notice,
}

impl Severity {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Error => "ERROR",
            Self::Fatal => "FATAL",
            Self::Warning => "WARNING",
            Self::Notice => "NOTICE",
        }
    }
}

/// One error or notice with its SQLSTATE (PostgreSQL manual, appendix A).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: {message} (SQLSTATE {code})", severity.as_str())]
pub struct PgError {
    pub severity: Severity,
    /// The five-character SQLSTATE.
    pub code: &'static str,
    pub message: String,
    pub detail: Option<String>,
    pub hint: Option<String>,
    /// Position in the statement text, in characters, starting at 1.
    pub position: Option<usize>,
    /// The table, column and constraint of a constraint violation.
    pub subject: Option<Box<Subject>>,
    /// Whether the error is about a feature that PostgreSQL supports but the emulator does not.
    pub is_unsupported: bool,
}

/// The database objects that a constraint violation refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subject {
    pub table: String,
    pub column: Option<String>,
    pub constraint: Option<String>,
}

/// A result whose error defaults to [`PgError`].
pub type Result<T, E = PgError> = std::result::Result<T, E>;

/// Builds an error with severity ERROR: `pg_error!("42703": "column {name} does not exist")`. For a
/// PostgreSQL feature that the emulator lacks, write `pg_error!(unsupported: "the type {name}")`.
#[macro_export]
macro_rules! pg_error {
    (unsupported: $($construct:tt)+) => {
        $crate::error::PgError::unsupported(format_args!($($construct)+))
    };
    ($code:tt: $($message:tt)+) => {
        $crate::error::PgError::new($code, format!($($message)+))
    };
}

/// Returns early with a [`pg_error`].
#[macro_export]
macro_rules! bail {
    ($($error:tt)+) => { return Err($crate::pg_error!($($error)+)) };
}

pub use crate::{bail, pg_error};

impl PgError {
    fn with_severity(severity: Severity, code: &'static str, message: impl Into<String>) -> Self {
        Self {
            severity,
            code,
            message: message.into(),
            detail: None,
            hint: None,
            position: None,
            subject: None,
            is_unsupported: false,
        }
    }

    /// Creates an error with severity ERROR, after which the session continues.
    pub fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self::with_severity(Severity::Error, code, message)
    }

    /// Creates an error with severity FATAL, which terminates the session.
    pub fn fatal(code: &'static str, message: impl Into<String>) -> Self {
        Self::with_severity(Severity::Fatal, code, message)
    }

    pub fn warning(code: &'static str, message: impl Into<String>) -> Self {
        Self::with_severity(Severity::Warning, code, message)
    }

    pub fn notice(code: &'static str, message: impl Into<String>) -> Self {
        Self::with_severity(Severity::Notice, code, message)
    }

    /// Creates a "does not exist" error for an object of this kind and name.
    pub fn missing(kind: &str, name: &str) -> Self {
        let code = match kind {
            "column" => "42703",
            "database" => "3D000",
            "portal" => "34000",
            "relation" => "42P01",
            "savepoint" => "3B001",
            _ => "42704",
        };
        pg_error!(code: "{kind} \"{name}\" does not exist")
    }

    /// Creates an "already exists" error for an object of this kind and name.
    pub fn exists(kind: &str, name: &str) -> Self {
        let code = match kind {
            "database" => "42P04",
            "portal" => "42P03",
            "prepared statement" => "42P05",
            "relation" => "42P07",
            _ => "42710",
        };
        pg_error!(code: "{kind} \"{name}\" already exists")
    }

    /// Creates a 0A000 error for `construct`, a PostgreSQL feature that the emulator lacks.
    pub fn unsupported(construct: impl std::fmt::Display) -> Self {
        pg_error!("0A000": "{construct} is not supported by Squall's PostgreSQL").mark_unsupported()
    }

    /// Marks the error as caused by a PostgreSQL feature that the emulator lacks.
    #[must_use]
    pub fn mark_unsupported(mut self) -> Self {
        self.is_unsupported = true;
        self
    }

    /// Returns the message for reports. Clients get a syntax error if parsing fails, although the
    /// statement may be valid.
    pub fn report_message(&self) -> String {
        match self.message.strip_prefix("syntax error") {
            Some(location) if self.is_unsupported => {
                format!("Squall's PostgreSQL cannot parse this statement{location}")
            }
            _ => self.message.clone(),
        }
    }

    /// Creates an error for a disk failure or corrupt data.
    pub fn io(error: impl std::fmt::Display) -> Self {
        Self::new("58030", error.to_string())
    }

    /// Creates a fatal error for a protocol violation.
    pub fn protocol(message: impl Into<String>) -> Self {
        Self::fatal("08P01", message)
    }

    #[must_use]
    pub fn detail(mut self, detail: impl Into<String>) -> Self {
        self.detail = Some(detail.into());
        self
    }

    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Sets the error's position in the statement text, unless one is already set. Data exceptions
    /// (class 22) get no position, because PostgreSQL raises them at execution time, when positions
    /// are unavailable.
    #[must_use]
    pub fn at(mut self, position: Option<usize>) -> Self {
        if self.position.is_none() && !self.code.starts_with("22") {
            self.position = position;
        }
        self
    }

    /// Sets the position of a literal that is not a valid value of the required type.
    #[must_use]
    pub fn at_literal(mut self, position: Option<usize>) -> Self {
        self.position = position;
        self
    }

    /// Sets the table, and optionally the column and constraint, that the error refers to.
    #[must_use]
    pub fn with_subject(
        mut self,
        table: &str,
        column: Option<&str>,
        constraint: Option<&str>,
    ) -> Self {
        self.subject = Some(Box::new(Subject {
            table: table.to_owned(),
            column: column.map(str::to_owned),
            constraint: constraint.map(str::to_owned),
        }));
        self
    }

    /// Returns true if the error terminates the session.
    pub fn is_fatal(&self) -> bool {
        self.severity == Severity::Fatal
    }

    /// Returns the fields of an ErrorResponse or NoticeResponse (PostgreSQL manual, 55.8).
    pub fn fields(&self) -> Vec<(u8, String)> {
        let mut fields = vec![
            (b'S', self.severity.as_str().to_owned()),
            (b'V', self.severity.as_str().to_owned()),
            (b'C', self.code.to_owned()),
            (b'M', strip_nul(&self.message)),
        ];
        let mut add = |tag, value: Option<&str>| {
            if let Some(value) = value {
                fields.push((tag, strip_nul(value)));
            }
        };
        add(b'D', self.detail.as_deref());
        add(b'H', self.hint.as_deref());
        add(b'P', self.position.map(|p| p.to_string()).as_deref());
        if let Some(subject) = &self.subject {
            add(b's', Some("public"));
            add(b't', Some(&subject.table));
            add(b'c', subject.column.as_deref());
            add(b'n', subject.constraint.as_deref());
        }
        fields
    }
}

impl From<PgError> for Diagnostic {
    /// Converts the error into a configuration diagnostic without a source location.
    fn from(error: PgError) -> Self {
        let diagnostic = Self::new(error.report_message());
        let diagnostic = Self { help: error.hint, ..diagnostic };
        if error.is_unsupported { diagnostic.unsupported() } else { diagnostic }
    }
}

/// Removes NUL characters, which would terminate a string in the wire protocol.
fn strip_nul(text: &str) -> String {
    text.replace('\0', "")
}
