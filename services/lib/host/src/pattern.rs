//! Wildcard matching for file paths and text.
//!
//! `?` matches one character and `*` any number. In paths, neither matches `/`, and `**` matches
//! any number of directories (like the `glob` crate with literal separators, as used by Chaos
//! Mesh's toda). In text, `/` is not special (like the `wildmatch` crate, as used by Chaos Mesh's
//! HTTP proxy). Out of scope: character classes (`[a-z]`), alternatives, escapes.

/// Returns true if a file path matches `pattern`.
pub fn path(pattern: &str, path: &str) -> bool {
    matches(pattern, path, true)
}

/// Returns true if text, such as a URL path or a name, matches `pattern`.
pub fn text(pattern: &str, text: &str) -> bool {
    matches(pattern, text, false)
}

/// Scans the pattern once, tracking the text positions at which the prefix so far can end. Takes
/// O(pattern × text) time.
fn matches(pattern: &str, text: &str, is_path: bool) -> bool {
    let text: Vec<char> = text.chars().collect();
    let mut ends = vec![false; text.len() + 1];
    ends[0] = true;
    let mut rest = pattern;
    while let Some(first) = rest.chars().next() {
        let is_directories = is_path && rest.starts_with("**/");
        let is_any = is_path && rest.starts_with("**");
        rest = &rest[match (is_directories, is_any) {
            (true, _) => 3,
            (_, true) => 2,
            _ => first.len_utf8(),
        }..];
        let before = ends.clone();
        // True while a `*` can extend to the current position.
        let mut is_open = false;
        for (at, end) in ends.iter_mut().enumerate() {
            let last = at.checked_sub(1).map(|last| text[last]);
            let may_pass = last.is_some_and(|last| !(is_path && last == '/'));
            let follows = at > 0 && before[at - 1];
            is_open = before[at] || is_open && (is_any || may_pass);
            *end = match first {
                // Matches zero or more whole directories.
                '*' if is_directories => is_open && last.is_none_or(|last| last == '/'),
                '*' => is_open,
                '?' => follows && may_pass,
                letter => follows && last == Some(letter),
            };
        }
    }
    ends[text.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_patterns_treat_slash_as_separator() {
        for (pattern, matching, other) in [
            ("/data/log", "/data/log", "/data/log2"),
            ("/data/*", "/data/log", "/data/a/log"),
            ("/data/*.log", "/data/a.log", "/data/a.logs"),
            ("/data/**", "/data/a/b/log", "/dat"),
            ("/data/**/*", "/data/log", "/other/log"),
            ("/data/**/*", "/data/a/b/log", "/data"),
            ("/**/log", "/log", "/a/log2"),
            ("/**/log", "/a/b/log", "/alog"),
            ("**/wal-*/?", "/x/wal-7/a", "/x/wal-7/ab"),
            ("/wal-?", "/wal-ü", "/wal-/"),
            ("", "", "/"),
        ] {
            assert!(path(pattern, matching), "{pattern} {matching}");
            assert!(!path(pattern, other), "{pattern} {other}");
        }
    }

    #[test]
    fn text_patterns_match_across_slashes() {
        for (pattern, matching, other) in [
            ("/api/*", "/api/a/b", "/ap"),
            ("*", "/anything/at/all", ""),
            ("/a*b*c", "/a1b2b3c", "/a1b2b3"),
            ("db-?.example.*", "db-1.example.org", "db-.example.org"),
        ] {
            assert!(text(pattern, matching), "{pattern} {matching}");
            assert!(pattern == "*" || !text(pattern, other), "{pattern} {other}");
        }
        let hostile = "*a".repeat(60) + "b";
        assert!(!text(&hostile, &"a".repeat(5_000)), "must not backtrack exponentially");
    }
}
