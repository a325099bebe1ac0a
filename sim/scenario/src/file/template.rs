//! String templates with placeholders for generated values: `{"sender":"u${a}"}`.
//!
//! There is no escape syntax. To send a literal `${`, generate the dollar sign: `generate: {dollar:
//! ['$']}`.

use super::generate::is_name;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TemplatePiece<'a> {
    Text(&'a str),
    Name(&'a str),
}

/// Splits a template into literal text and placeholders. The error is the malformed placeholder.
pub fn pieces(text: &str) -> Result<Vec<TemplatePiece<'_>>, &str> {
    let mut pieces = Vec::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("${") {
        let at = before.len();
        let end = after.find('}').ok_or(&rest[at..])?;
        let name = &after[..end];
        if !is_name(name) {
            return Err(&rest[at..at + 2 + end + 1]);
        }
        if !before.is_empty() {
            pieces.push(TemplatePiece::Text(before));
        }
        pieces.push(TemplatePiece::Name(name));
        rest = &after[end + 1..];
    }
    if !rest.is_empty() {
        pieces.push(TemplatePiece::Text(rest));
    }
    Ok(pieces)
}

/// Substitutes each placeholder in a single pass, so `${` in a value is not expanded. Malformed
/// templates and unknown names are left unchanged; the parser has already rejected both.
pub fn fill<T: AsRef<str>>(text: &str, value_of: impl Fn(&str) -> Option<T>) -> String {
    let Ok(pieces) = pieces(text) else {
        return text.to_owned();
    };
    let mut filled = String::with_capacity(text.len());
    for piece in pieces {
        match piece {
            TemplatePiece::Text(text) => filled.push_str(text),
            TemplatePiece::Name(name) => match value_of(name) {
                Some(value) => filled.push_str(value.as_ref()),
                None => filled.extend(["${", name, "}"]),
            },
        }
    }
    filled
}

#[cfg(test)]
mod tests {
    use super::TemplatePiece::{Name, Text};
    use super::*;

    #[test]
    fn template_splits_into_text_and_placeholders() {
        let parts = pieces("u${a}-${b_2}$ {}").unwrap();
        assert_eq!(parts, [Text("u"), Name("a"), Text("-"), Name("b_2"), Text("$ {}")]);
        assert_eq!(pieces("").unwrap(), []);
        for (bad, reference) in [
            ("x${}y", "${}"),
            ("${a", "${a"),
            ("a${1}", "${1}"),
            ("${a b}", "${a b}"),
            ("${${a}}", "${${a}"),
        ] {
            assert_eq!(pieces(bad), Err(reference), "{bad}");
        }
    }

    #[test]
    fn substitution_is_not_recursive() {
        let value = |name: &str| match name {
            "a" => Some("${b}"),
            "dollar" => Some("$"),
            _ => None,
        };
        assert_eq!(fill("<${a}>", value), "<${b}>");
        assert_eq!(fill("${dollar}{b}", value), "${b}");
        assert_eq!(fill("${c}", value), "${c}");
    }
}
