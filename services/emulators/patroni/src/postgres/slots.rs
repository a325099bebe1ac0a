//! Manages replication slots, which retain WAL for each replicating member.

use std::collections::BTreeSet;
use std::time::Duration;

use super::sql::literal;
use super::{ManagedPostgres, PostgresError};

const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum length of a slot name in bytes (PostgreSQL's `NAMEDATALEN`).
const NAME_MAX: usize = 63;

/// Returns a member's slot name (Patroni's `slot_name_from_member_name`).
pub fn slot_name(member: &str) -> String {
    let mut name = String::new();
    for letter in member.to_lowercase().chars() {
        match letter {
            'a'..='z' | '0'..='9' | '_' => name.push(letter),
            '-' | '.' => name.push('_'),
            other => name.push_str(&format!("u{:04}", u32::from(other))),
        }
    }
    name.truncate(NAME_MAX);
    name
}

impl ManagedPostgres {
    /// Creates and drops physical replication slots to match `members` (`use_slots`). Active slots
    /// are never dropped.
    pub async fn sync_slots(&self, members: &[String]) -> Result<(), PostgresError> {
        let wanted: BTreeSet<String> = members.iter().map(|member| slot_name(member)).collect();
        let query = "SELECT slot_name, active FROM pg_replication_slots \
             WHERE slot_type = 'physical' AND NOT temporary ORDER BY slot_name";
        let mut there = BTreeSet::new();
        for row in self.sql.query(query, QUERY_TIMEOUT).await?.concat() {
            let [Some(name), active] = &row[..] else {
                continue;
            };
            there.insert(name.clone());
            if !wanted.contains(name) && active.as_deref() == Some("f") {
                let drop = format!("SELECT pg_drop_replication_slot({})", literal(name));
                self.sql.query(&drop, QUERY_TIMEOUT).await?;
                let message = format!("Dropped unknown replication slot '{name}'");
                self.log.info(message);
            }
        }
        for name in wanted.difference(&there) {
            // Reserve WAL immediately.
            let name = literal(name);
            let make = format!("SELECT pg_create_physical_replication_slot({name}, true)");
            self.sql.query(&make, QUERY_TIMEOUT).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::slot_name;

    #[test]
    fn slot_names_match_patroni() {
        for (member, slot) in
            [("pg-0", "pg_0"), ("Pg.Node_1", "pg_node_1"), ("a b", "au0032b"), ("ü", "u0252")]
        {
            assert_eq!(slot_name(member), slot);
        }
        assert_eq!(slot_name(&"x".repeat(100)).len(), 63);
    }
}
