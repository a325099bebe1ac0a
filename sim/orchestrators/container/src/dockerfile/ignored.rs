//! `.dockerignore` matching.

use squall_host::pattern;

/// Returns the `.dockerignore` line that excludes `path`, or `None` if it is included. Paths are
/// relative to the build context. The last matching line wins.
pub fn excluding_line<'a>(lines: &'a str, path: &str) -> Option<&'a str> {
    let plain = |path: &'a str| path.trim().trim_start_matches("./").trim_matches('/');
    let path = path.trim_start_matches("./").trim_matches('/');
    let mut ignored = None;
    for line in
        lines.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let exception = line.strip_prefix('!').map(plain);
        let wanted = exception.unwrap_or_else(|| plain(line));
        let ends = path.match_indices('/').map(|(end, _)| end).chain([path.len()]);
        let mut directories = ends.map(|end| &path[..end]);
        // A directory is included if anything inside it is.
        let is_above = || exception.is_some() && wanted.starts_with(&format!("{path}/"));
        if directories.any(|directory| pattern::path(wanted, directory)) || is_above() {
            ignored = exception.is_none().then_some(line);
        }
    }
    ignored.filter(|_| !path.is_empty() && path != ".")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_matching_dockerignore_line_wins() {
        let lines = "# built here\n*.md\n**/target\n/data/\n\n!README.md\nsrc\n!src/main.py";
        for (path, line) in [
            ("NEWS.md", Some("*.md")),
            ("docs/NEWS.md", None),
            ("README.md", None),
            ("a/b/target/x", Some("**/target")),
            ("./data/dump.sql", Some("/data/")),
            ("src", None),
            ("src/other.py", Some("src")),
            ("src/main.py", None),
            (".", None),
        ] {
            assert_eq!(excluding_line(lines, path), line, "{path}");
        }
        assert_eq!(excluding_line("*\n!app", "app/x"), None);
        assert_eq!(excluding_line("*\n!app", "lib"), Some("*"));
    }
}
