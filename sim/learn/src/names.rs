//! Splits and classifies the names of fields, headers and paths.

/// Words in the paths of GET operations that have side effects or do not end.
const UNSAFE_WORDS: &str = "logout signout out delete remove reset clear flush shutdown restart \
    kill crash stop seed send trigger run refresh stream sse ws callback authorize";

pub(crate) use squall_scenario::file::client::words;

/// Returns true if the space-separated `list` contains `word`.
pub(crate) fn is_in(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|other| other == word)
}

pub(crate) fn is_password(name: &str) -> bool {
    words(name).iter().any(|word| word.starts_with("password") || is_in("pass passwd pwd", word))
}

pub(crate) fn is_idempotency_key(name: &str) -> bool {
    words(name).concat().ends_with("idempotencykey")
}

/// Returns true if a request for `path` may end the session, remove data or never finish.
pub(crate) fn is_unsafe(path: &str) -> bool {
    words(path).iter().any(|word| is_in(UNSAFE_WORDS, word))
}
