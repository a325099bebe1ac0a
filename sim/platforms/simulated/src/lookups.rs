//! Collects the failed DNS lookups of a host, to find the names that never existed.

use std::collections::BTreeSet;

use squall_container::dns::canonical;

/// Maximum number of names that are kept for one host.
const NAMES_MAX: usize = 256;

#[derive(Default)]
pub(crate) struct FailedLookups {
    /// The resolver's search domains.
    search: Vec<String>,
    /// The names without their search domain. They keep their case, so that secrets can be masked.
    names: BTreeSet<String>,
}

impl FailedLookups {
    pub(crate) fn new(search: Vec<String>) -> Self {
        Self { search, names: BTreeSet::new() }
    }

    /// Adds the name of an NXDOMAIN response, unless it is that of a reverse lookup. Returns true
    /// for a name without a search domain. Otherwise the resolver tries the next domain.
    pub(crate) fn add(&mut self, name: &str) -> bool {
        let relative =
            self.search.iter().find_map(|it| name.strip_suffix(it.as_str())?.strip_suffix('.'));
        let is_forward = !name.ends_with(".arpa");
        if self.names.len() < NAMES_MAX && is_forward {
            self.names.insert(relative.unwrap_or(name).to_owned());
        }
        is_forward && relative.is_none()
    }

    /// Returns the names that do not exist in any search domain. `exists` takes a canonical name.
    pub(crate) fn unknown(&self, exists: impl Fn(&str) -> bool) -> Vec<String> {
        let is_known = |name: &String| {
            let qualified = self.search.iter().map(|domain| format!("{name}.{domain}"));
            qualified.chain([name.clone()]).any(|name| exists(&canonical(&name)))
        };
        self.names.iter().filter(|name| !is_known(name)).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_unknown_only_if_it_exists_in_no_search_domain() {
        let mut lookups = FailedLookups::new(vec!["shop.svc".into(), "svc".into()]);
        for name in ["DB", "db.shop", "db.other", "Dbb"] {
            for suffix in [".shop.svc", ".svc", ""] {
                assert_eq!(lookups.add(&format!("{name}{suffix}")), suffix.is_empty());
            }
        }
        lookups.add("1.0.0.10.in-addr.arpa");
        assert_eq!(lookups.unknown(|name| name == "db.shop.svc"), ["Dbb", "db.other"]);
    }
}
