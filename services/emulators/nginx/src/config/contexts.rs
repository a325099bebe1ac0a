//! The contexts in which a directive can appear.

/// Bit set of the contexts in which a directive is allowed, plus flags for ignored directives.
pub(super) type DirectiveContexts = u16;

pub(super) const MAIN: DirectiveContexts = 1;
pub(super) const EVENTS: DirectiveContexts = 2;
pub(super) const HTTP: DirectiveContexts = 4;
pub(super) const SERVER: DirectiveContexts = 8;
pub(super) const LOCATION: DirectiveContexts = 16;
pub(super) const UPSTREAM: DirectiveContexts = 32;
/// The context of an `if` block in a `location`.
pub(super) const IF: DirectiveContexts = 64;
/// The context of an `if` block in a `server`.
pub(super) const SERVER_IF: DirectiveContexts = 128;
/// Flag: the directive cannot hide a failure, so it is ignored without a note.
pub(super) const NO_VISIBLE_EFFECT: DirectiveContexts = 256;
/// Flag: the directive may appear more than once in a block.
pub(super) const REPEATABLE: DirectiveContexts = 512;

pub(super) const HSL: DirectiveContexts = HTTP | SERVER | LOCATION;
pub(super) const HSLI: DirectiveContexts = HSL | IF;
pub(super) const HS: DirectiveContexts = HTTP | SERVER;
pub(super) const REWRITE: DirectiveContexts = SERVER | LOCATION | IF | SERVER_IF;

/// Returns the names of the contexts in `contexts`, for an error message.
pub(super) fn describe(contexts: DirectiveContexts) -> String {
    let names = [
        (MAIN, "main"),
        (EVENTS, "events"),
        (HTTP, "http"),
        (SERVER, "server"),
        (LOCATION, "location"),
        (UPSTREAM, "upstream"),
        (IF, "if in location"),
        (SERVER_IF, "if in server"),
    ];
    let within = names.iter().filter(|(bit, _)| contexts & bit != 0);
    within.map(|(_, name)| *name).collect::<Vec<_>>().join(", ")
}
