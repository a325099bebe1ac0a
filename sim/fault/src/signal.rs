//! The signals that a scenario can send to a container's main process.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// A Linux signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, schemars::JsonSchema)]
#[schemars(with = "String")]
pub struct ProcessSignal {
    name: &'static str,
    number: i32,
}

impl ProcessSignal {
    pub const KILL: Self = Self::new("SIGKILL", 9);

    /// The supported signals, with their numbers on x86-64 and ARM (signal(7)).
    pub const ALL: [Self; 13] = [
        Self::new("SIGHUP", 1),
        Self::new("SIGINT", 2),
        Self::new("SIGQUIT", 3),
        Self::KILL,
        Self::new("SIGUSR1", 10),
        Self::new("SIGUSR2", 12),
        Self::new("SIGPIPE", 13),
        Self::new("SIGALRM", 14),
        Self::new("SIGTERM", 15),
        Self::new("SIGTTIN", 21),
        Self::new("SIGTTOU", 22),
        Self::new("SIGWINCH", 28),
        Self::new("SIGPWR", 30),
    ];

    /// Parses `SIGHUP`, `HUP`, `hup` or `1`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.to_ascii_uppercase();
        let name = format!("SIG{}", text.trim_prefix("SIG"));
        Self::ALL
            .into_iter()
            .find(|signal| signal.name == name || text.parse() == Ok(signal.number))
    }

    /// Returns the name of the signal with this number, if termination by it indicates a bug.
    pub fn crash_name(number: i32) -> Option<&'static str> {
        match number {
            4 => Some("SIGILL"),
            5 => Some("SIGTRAP"),
            6 => Some("SIGABRT"),
            7 => Some("SIGBUS"),
            8 => Some("SIGFPE"),
            11 => Some("SIGSEGV"),
            _ => None,
        }
    }

    pub fn number(self) -> i32 {
        self.number
    }

    /// Returns true if the signal conventionally terminates a server. Others reload or reconfigure
    /// it.
    pub fn is_termination(self) -> bool {
        matches!(self.name, "SIGINT" | "SIGKILL" | "SIGQUIT" | "SIGTERM")
    }

    const fn new(name: &'static str, number: i32) -> Self {
        Self { name, number }
    }
}

impl fmt::Display for ProcessSignal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl Serialize for ProcessSignal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name)
    }
}

impl<'de> Deserialize<'de> for ProcessSignal {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        Self::parse(&name).ok_or_else(|| de::Error::custom(format!("unsupported signal `{name}`")))
    }
}
