//! Reads process information from /proc (proc(5)).

use std::fmt::Display;
use std::fs;

/// Reads a file under /proc, or returns `None` if the process is gone. Decoding is lossy, because a
/// truncated process name may be invalid UTF-8.
pub(crate) fn read(path: impl Display) -> Option<String> {
    let text = fs::read(format!("/proc/{path}")).ok()?;
    Some(String::from_utf8_lossy(&text).into_owned())
}

/// Returns the value on the line that starts with `name`.
pub(crate) fn field<'t>(text: &'t str, name: &str) -> Option<&'t str> {
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    Some(value.trim())
}

/// Reads /proc/[pid]/fdinfo for an fd. `process` may be `self`.
pub(crate) fn fdinfo(process: impl Display, descriptor: impl Display) -> String {
    read(format_args!("{process}/fdinfo/{descriptor}")).unwrap_or_default()
}

/// Returns a thread's state: `R` for running, `S` for sleeping, `t` for a ptrace stop.
pub(crate) fn state(tid: i32) -> Option<char> {
    let stat = read(format_args!("{tid}/stat"))?;
    stat.rsplit_once(") ")?.1.chars().next()
}

/// Returns a process's resident memory in bytes, as (private, shared or file-backed).
pub(crate) fn memory(pid: i32) -> (u64, u64) {
    const PAGE_BYTES: u64 = 4_096; // on x86-64
    let text = read(format_args!("{pid}/statm")).unwrap_or_default();
    let mut pages = text.split(' ').skip(1).map(|pages| pages.parse().unwrap_or(0));
    let (all, shared): (u64, u64) = (pages.next().unwrap_or(0), pages.next().unwrap_or(0));
    (all.saturating_sub(shared) * PAGE_BYTES, shared * PAGE_BYTES)
}

/// Returns a process's anonymous and shmem resident memory in bytes. Slower than [`memory`], but
/// excludes the page cache.
pub(crate) fn memory_without_files(pid: i32) -> (u64, u64) {
    let status = read(format_args!("{pid}/status")).unwrap_or_default();
    let bytes = |name| {
        let value = field(&status, name)?.strip_suffix(" kB")?;
        Some(value.parse::<u64>().ok()? * 1024)
    };
    let [own, shared] = ["RssAnon:", "RssShmem:"].map(|name| bytes(name).unwrap_or(0));
    (own, shared)
}

pub(crate) struct Mapping {
    pub(crate) start: u64,
    pub(crate) end: u64,
    /// Permissions such as `rw-s`. The last character is `s` for shared or `p` for private.
    pub(crate) permissions: String,
    pub(crate) offset: u64,
    pub(crate) inode: u64,
    /// Path of the mapped file, or empty for an anonymous mapping.
    pub(crate) path: String,
}

/// Returns a process's memory mappings, in address order.
pub(crate) fn mappings(pid: i32) -> Vec<Mapping> {
    let number = |text: &str| u64::from_str_radix(text, 16).ok();
    let mapping = |line: &str| {
        let mut fields = line.split_whitespace();
        let (start, end) = fields.next()?.split_once('-')?;
        Some(Mapping {
            start: number(start)?,
            end: number(end)?,
            permissions: fields.next()?.to_owned(),
            offset: number(fields.next()?)?,
            inode: fields.nth(1)?.parse().ok()?,
            path: fields.next().unwrap_or_default().to_owned(),
        })
    };
    let maps = read(format_args!("{pid}/maps")).unwrap_or_default();
    maps.lines().filter_map(mapping).collect()
}
