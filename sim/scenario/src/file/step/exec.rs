//! The `exec` step: runs a command in a container, like `docker exec`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{InvalidValue, scalar};

use crate::file::Located;
use crate::file::values::{As, CommandLine};

/// A command to run in a container.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
pub struct ExecStep {
    /// The service, container or role in which to run the command. Its first running container is
    /// used.
    pub target: Located<String>,
    /// The program and its arguments: a list, or a string that is split as in Compose. No shell is
    /// involved.
    #[serde(with = "As::<CommandLine>")]
    pub command: Vec<String>,
    /// Required exit status, or `any`. Default: 0.
    #[serde(default = "success", skip_serializing_if = "is_success", with = "As::<Status>")]
    pub status: Option<i32>,
}

fn success() -> Option<i32> {
    Some(0)
}

fn is_success(status: &Option<i32>) -> bool {
    *status == success()
}

impl ExecStep {
    /// Returns the arguments joined by spaces, without quoting.
    pub fn command_line(&self) -> String {
        self.command.join(" ")
    }
}

/// A required exit status; `None` accepts any.
struct Status(Option<i32>);

scalar!(
    Status,
    "an exit status",
    ["1", "any"],
    |text| match (text, text.parse()) {
        ("any", _) => Ok(Self(None)),
        (_, Ok(status)) => Ok(Self(Some(status))),
        _ => Err(InvalidValue::default()),
    },
    |status| status.0.map_or("any".to_owned(), |status| status.to_string())
);

impl From<Status> for Option<i32> {
    fn from(status: Status) -> Self {
        status.0
    }
}

impl From<Option<i32>> for Status {
    fn from(status: Option<i32>) -> Self {
        Self(status)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exec_command_parses_from_list_or_string() {
        let read = |command: &str| {
            let text = format!("{{target: etcd, command: {command}}}");
            squall_yaml::read::<ExecStep>("", &text).map(|step| step.command)
        };
        let words = ["etcdctl", "--endpoints=http://etcd:2379", "endpoint", "status"];
        let line = words.join(" ");
        assert_eq!(read(&line).unwrap(), words);
        assert_eq!(read(&format!("[{}]", words.join(", "))).unwrap(), words);
        assert_eq!(read("[date, '+%H %M']").unwrap(), ["date", "+%H %M"]);
        assert!(read("\"\"").is_err() && read("[]").is_err() && read("\"it's\"").is_err());
    }
}
