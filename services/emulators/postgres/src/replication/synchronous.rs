//! Selects the standbys that a commit waits for: `synchronous_standby_names` (PostgreSQL manual,
//! 20.6.2; syncrep.c).

use squall_postgres_sql::value::lsn::Lsn;

use super::sender::{SenderState, SenderStatus};

/// How synchronous standbys are selected: by priority (FIRST) or by quorum (ANY).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    First,
    Any,
}

/// A parsed `synchronous_standby_names` value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SynchronousStandbys {
    method: Method,
    count: usize,
    names: Vec<String>,
}

/// The standby acknowledgement that a commit waits for, as set by `synchronous_commit`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitWait {
    Write,
    /// `synchronous_commit = on`.
    Flush,
    Apply,
}

impl CommitWait {
    /// Converts a `synchronous_commit` value. Returns `None` if commits do not wait for standbys.
    pub fn from_setting(value: &str) -> Option<Self> {
        match value.to_ascii_lowercase().as_str() {
            "on" | "true" | "yes" | "1" => Some(Self::Flush),
            "remote_write" => Some(Self::Write),
            "remote_apply" => Some(Self::Apply),
            _ => None,
        }
    }

    fn acknowledged_lsn(self, standby: &SenderStatus) -> Lsn {
        match self {
            Self::Write => standby.write,
            Self::Flush => standby.flush,
            Self::Apply => standby.replay,
        }
    }
}

impl SynchronousStandbys {
    /// Parses `a, b`, `2 (a, b)`, `FIRST 2 (a, b)` or `ANY 1 (*)`. Returns `Ok(None)` for an empty
    /// value.
    pub fn parse(text: &str) -> Result<Option<Self>, String> {
        let text = text.trim();
        if text.is_empty() {
            return Ok(None);
        }
        let wrong =
            || format!("invalid value for parameter \"synchronous_standby_names\": \"{text}\"");
        let (head, list) = match text.split_once('(') {
            None => ("1", text),
            Some((head, rest)) => (head.trim(), rest.strip_suffix(')').ok_or_else(wrong)?),
        };
        let words: Vec<&str> = head.split_whitespace().collect();
        let (method, count) = match words.as_slice() {
            [count] => (Method::First, count),
            [word, count] if word.eq_ignore_ascii_case("first") => (Method::First, count),
            [word, count] if word.eq_ignore_ascii_case("any") => (Method::Any, count),
            _ => return Err(wrong()),
        };
        let count = count.parse().ok().filter(|count| *count > 0).ok_or_else(wrong)?;
        let mut names = Vec::new();
        for name in list.split(',').map(str::trim) {
            let quoted = name.strip_prefix('"').and_then(|name| name.strip_suffix('"'));
            let plain =
                |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '$' || !c.is_ascii();
            match quoted {
                Some(name) => names.push(name.replace("\"\"", "\"")),
                None if name == "*" => names.push(name.to_owned()),
                None if !name.is_empty() && name.chars().all(plain) => names.push(name.to_owned()),
                None => return Err(wrong()),
            }
        }
        Ok(Some(Self { method, count, names }))
    }

    /// Returns a standby's `sync_priority`, starting at 1, or 0 if it is not listed.
    pub fn priority(&self, application: &str) -> usize {
        let fits = |name: &String| name == "*" || name.eq_ignore_ascii_case(application);
        match (self.names.iter().position(fits), self.method) {
            (None, _) => 0,
            (Some(place), Method::First) => place + 1,
            (Some(_), Method::Any) => 1,
        }
    }

    /// Returns the listed standbys that are streaming, in priority order.
    fn candidates<'a>(&self, all: &'a [(i32, SenderStatus)]) -> Vec<&'a (i32, SenderStatus)> {
        let counts = |(_, s): &&(i32, SenderStatus)| {
            s.state == SenderState::Streaming
                && s.flush > Lsn(0)
                && self.priority(&s.application) > 0
        };
        let mut list: Vec<_> = all.iter().filter(counts).collect();
        // The sort is stable, so among standbys with equal priority the earliest connection comes
        // first.
        list.sort_by_key(|(_, standby)| self.priority(&standby.application));
        list
    }

    /// Returns the LSN that enough standbys have acknowledged, or `None` if too few are streaming.
    pub fn reached(&self, all: &[(i32, SenderStatus)], wait: CommitWait) -> Option<Lsn> {
        let list = self.candidates(all);
        if list.len() < self.count {
            return None;
        }
        let mut places: Vec<Lsn> =
            list.iter().map(|(_, standby)| wait.acknowledged_lsn(standby)).collect();
        match self.method {
            Method::First => places[..self.count].iter().min().copied(),
            Method::Any => {
                places.sort_by(|a, b| b.cmp(a));
                places.get(self.count - 1).copied()
            }
        }
    }

    /// Returns a standby's `sync_state`.
    pub fn state(&self, all: &[(i32, SenderStatus)], pid: i32, application: &str) -> &'static str {
        if self.priority(application) == 0 {
            return "async";
        }
        if self.method == Method::Any {
            return "quorum";
        }
        let list = self.candidates(all);
        if list.iter().take(self.count).any(|(known, _)| *known == pid) {
            "sync"
        } else {
            "potential"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn standby(name: &str, flush: u64) -> SenderStatus {
        SenderStatus {
            application: name.to_owned(),
            state: SenderState::Streaming,
            flush: Lsn(flush),
            ..SenderStatus::default()
        }
    }

    #[test]
    fn standby_names_grammar_matches_postgresql() {
        let parse = |text| SynchronousStandbys::parse(text).unwrap().unwrap();
        assert_eq!(parse("a,b"), parse("FIRST 1 (a, b)"));
        assert_eq!(parse("2 (a, b)"), parse("first 2 (a,b)"));
        assert_eq!(parse("ANY 1 (\"a b\", *)").priority("a b"), 1);
        assert_eq!(SynchronousStandbys::parse(" "), Ok(None));
        for wrong in ["a b", "FIRST (a)", "0 (a)", "ANY 1 (a", "a,,b", "FIRST x (a)", "a-b"] {
            assert!(SynchronousStandbys::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn confirmed_lsn_follows_the_first_or_any_rule_of_synchronous_standby_names() {
        let all = vec![
            (1, standby("b", 30)),
            (2, standby("A", 10)),
            (3, standby("c", 20)),
            (4, standby("x", 99)),
        ];
        let reached = |text| {
            SynchronousStandbys::parse(text).unwrap().unwrap().reached(&all, CommitWait::Flush)
        };
        assert_eq!(reached("a, b, c"), Some(Lsn(10)));
        assert_eq!(reached("FIRST 2 (b, c, a)"), Some(Lsn(20)));
        assert_eq!(reached("ANY 1 (a, b, c)"), Some(Lsn(30)));
        assert_eq!(reached("ANY 2 (a, b, c)"), Some(Lsn(20)));
        assert_eq!(reached("2 (a, absent)"), None);
        let first = SynchronousStandbys::parse("b, a").unwrap().unwrap();
        let state = |pid, name| first.state(&all, pid, name);
        assert_eq!([state(1, "b"), state(2, "A"), state(4, "x")], ["sync", "potential", "async"]);
    }
}
