//! Recognizes GraphQL requests, and finds the literals in their documents.
//!
//! All operations of an API share a method and a path, so only the document shows whether a request
//! writes. This module does not validate a document, which may contain `${NAME}` and `<name>`.

use std::fmt;
use std::ops::Range;

use percent_encoding::percent_decode_str;
use serde_json::Value;

/// The parameters of a GraphQL request. A body with any other belongs to another kind of API.
const PARAMETERS: [&str; 4] = ["query", "operationName", "variables", "extensions"];

/// The operation that a GraphQL request executes. Displayed as `mutation addUser`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GraphqlOperation {
    /// `query`, `mutation` or `subscription`.
    pub keyword: &'static str,
    /// The name of the operation or, if it has none, of its first field.
    pub name: String,
    /// The names of the selected fields and fragments at any depth, without aliases.
    pub selections: Vec<String>,
}

/// A string, a number or a placeholder in a document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GraphqlLiteral {
    /// The name of its argument, or of its field in an input object.
    pub argument: String,
    /// Without quotes and escapes.
    pub value: String,
    pub is_string: bool,
    /// Its bytes in the document, including quotes.
    pub range: Range<usize>,
}

impl GraphqlOperation {
    /// Returns the operation of a request, from its body or else from the query of its URL.
    ///
    /// `body` is JSON, the fields of a form as an object, or text as a string.
    pub fn of_request(url: &str, body: &Value) -> Option<Self> {
        match body {
            Value::Null => Self::of_url(url),
            Value::String(text) => Self::of_text(url, text),
            _ => Self::of_parameters(body),
        }
    }

    /// Returns true if the operation only reads.
    pub fn is_query(&self) -> bool {
        self.keyword == "query"
    }

    /// Like [`Self::of_request`], for a body that is JSON, a URL-encoded form, a document or empty.
    pub fn of_text(url: &str, text: &str) -> Option<Self> {
        if text.is_empty() {
            return Self::of_url(url);
        }
        match serde_json::from_str(text) {
            Ok(json) => Self::of_parameters(&json),
            Err(_) => Self::parse(text, None).or_else(|| Self::of_parameters(&decode_form(text))),
        }
    }

    fn of_url(url: &str) -> Option<Self> {
        Self::of_parameters(&decode_form(url.split_once('?')?.1))
    }

    fn of_parameters(parameters: &Value) -> Option<Self> {
        let document = parameters["query"].as_str()?;
        if !parameters.as_object()?.keys().all(|key| PARAMETERS.contains(&key.as_str())) {
            return None;
        }
        Self::parse(document, parameters["operationName"].as_str().filter(|it| !it.is_empty()))
    }

    /// Returns the operation with the `selected` name, or else the first.
    fn parse(document: &str, selected: Option<&str>) -> Option<Self> {
        let tokens = tokenize(document)?;
        let words = without_arguments(tokens.iter().map(|range| &document[range.clone()]))?;

        let mut operations = Vec::new();
        let mut rest = &words[..];
        while !rest.is_empty() {
            let (head, body) = rest.split_at(rest.iter().position(|word| *word == "{")?);
            let (selections, length) = selection_set(body)?;
            rest = &body[length..];

            let keyword = match head.first().copied() {
                None | Some("query") => "query",
                Some("mutation") => "mutation",
                Some("subscription") => "subscription",
                Some("fragment") => continue,
                Some(_) => return None,
            };
            let own_name = head.get(1).copied().filter(|word| is_name(word));
            let name = own_name.or(selected).unwrap_or(&selections[0]).to_owned();
            operations.push(Self { keyword, name, selections });
        }
        let index = operations.iter().position(|it| Some(it.name.as_str()) == selected);
        operations.into_iter().nth(index.unwrap_or(0))
    }
}

impl fmt::Display for GraphqlOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.keyword, self.name)
    }
}

impl GraphqlLiteral {
    /// Returns the literals of a document, in order.
    pub fn all(document: &str) -> Vec<Self> {
        let mut literals = Vec::new();
        let mut argument = "";
        let mut previous = "";
        for range in tokenize(document).unwrap_or_default() {
            let token = &document[range.clone()];
            let is_string = token.starts_with('"');
            if token == ":" {
                argument = previous;
            } else if is_string || is_number_or_placeholder(token) {
                let value = if is_string { unquote(token) } else { token.to_owned() };
                literals.push(Self { argument: argument.to_owned(), value, is_string, range });
            }
            previous = token;
        }
        literals
    }

    /// Returns the text of a literal of the same type with another value.
    pub fn encode(&self, value: &str) -> String {
        // Every JSON string is a GraphQL string.
        if self.is_string { Value::from(value).to_string() } else { value.to_owned() }
    }
}

fn decode_form(text: &str) -> Value {
    let decode = |it: &str| percent_decode_str(&it.replace('+', " ")).decode_utf8_lossy().into();
    let pairs = text.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    Value::from_iter(
        pairs.map(|(name, value)| -> (String, String) { (decode(name), decode(value)) }),
    )
}

/// Returns the tokens without comments and commas, or `None` if `document` has anything else.
fn tokenize(document: &str) -> Option<Vec<Range<usize>>> {
    let mut tokens = Vec::new();
    let mut start = 0;
    while let Some(first) = document[start..].chars().next() {
        let rest = &document[start..];
        let length = match first {
            ' ' | '\t' | '\r' | '\n' | ',' | '\u{feff}' => {
                start += first.len_utf8();
                continue;
            }
            '#' => {
                start += rest.find(['\r', '\n']).unwrap_or(rest.len());
                continue;
            }
            '"' => string_length(rest)?,
            '<' => rest.find('>')? + 1,
            '.' if rest.starts_with("...") => 3,
            '{' | '}' | '(' | ')' | '[' | ']' | ':' | '=' | '!' | '@' => 1,
            '$' if !rest.starts_with("${") => 1,
            _ => word_length(rest)?,
        };
        tokens.push(start..start + length);
        start += length;
    }
    Some(tokens)
}

/// Returns the length of the string or block string at the start of `text`.
fn string_length(text: &str) -> Option<usize> {
    let quote = if text.starts_with(r#"""""#) { r#"""""# } else { "\"" };
    let mut rest = &text[quote.len()..];
    while !rest.starts_with(quote) {
        let mut chars = rest.chars();
        let is_escape = chars.next()? == '\\';
        rest = chars.as_str();
        if is_escape {
            // In a block string, only its delimiter can be escaped.
            let backslash = rest.strip_prefix('\\').filter(|_| quote.len() == 1);
            rest = rest.strip_prefix(quote).or(backslash).unwrap_or(rest);
        }
    }
    Some(text.len() - rest.len() + quote.len())
}

/// Returns the length of the name or number at the start of `text`, with its placeholders.
fn word_length(text: &str) -> Option<usize> {
    let is_number = text.starts_with(|c: char| c.is_ascii_digit() || c == '-');
    let is_part =
        |c: char| c.is_ascii_alphanumeric() || c == '_' || (is_number && "+-.".contains(c));
    let mut rest = text.trim_start_matches(is_part);
    while rest.starts_with("${") {
        rest = rest.split_once('}')?.1.trim_start_matches(is_part);
    }
    Some(text.len() - rest.len()).filter(|length| *length > 0)
}

fn unquote(token: &str) -> String {
    match token.strip_prefix(r#"""""#).and_then(|it| it.strip_suffix(r#"""""#)) {
        Some(block) => block.replace(r#"\""""#, r#"""""#),
        None => serde_json::from_str(token).unwrap_or_else(|_| token[1..token.len() - 1].into()),
    }
}

/// Removes everything in parentheses. Returns `None` if they are not balanced.
fn without_arguments<'a>(tokens: impl Iterator<Item = &'a str>) -> Option<Vec<&'a str>> {
    let mut words = Vec::new();
    let mut depth = 0_usize;
    for token in tokens {
        match token {
            "(" => depth += 1,
            ")" => depth = depth.checked_sub(1)?,
            _ if depth == 0 => words.push(token),
            _ => {}
        }
    }
    (depth == 0).then_some(words)
}

/// Returns the names in the selection set at the start of `words`, of which there is at least one,
/// and its length. Returns `None` for other text in braces, such as JSON or a PromQL selector.
fn selection_set(words: &[&str]) -> Option<(Vec<String>, usize)> {
    let mut names = Vec::new();
    let mut depth = 0;
    for (index, &word) in words.iter().enumerate() {
        match word {
            "{" => depth += 1,
            "}" if depth == 1 => return (!names.is_empty()).then_some((names, index + 1)),
            "}" => depth -= 1,
            // The previous name was an alias.
            ":" => drop(names.pop()?),
            "..." | "@" => {}
            "on" if words[index - 1] == "..." => {}
            _ if is_name(word) => names.push(word.to_owned()),
            _ => return None,
        }
    }
    None
}

fn is_name(token: &str) -> bool {
    token.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
}

fn is_number_or_placeholder(token: &str) -> bool {
    token.starts_with(|c: char| c.is_ascii_digit() || "-<".contains(c)) || token.contains("${")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;
    use crate::file::client::{BodyTemplate, FlowRequest, HttpUrl};

    fn name(body: &Value) -> Option<String> {
        GraphqlOperation::of_request("/graphql", body).map(|it| it.to_string())
    }

    #[test]
    fn operation_has_its_own_name_or_that_of_its_first_field() {
        for (document, expected) in [
            ("{ users { id } }", "query users"),
            (r#"mutation { new: addUser(name: "a) {") { id } }"#, "mutation addUser"),
            ("mutation($a: In = {b: 1}) { add(a: $a) }", "mutation add"),
            ("# query\r\nmutation Save @log { add(id: ${id3}, n: <n>) }", "mutation Save"),
            ("fragment F on User { id } query { me { ...F ... on Admin { key } } }", "query me"),
            ("subscription { added { id } }", "subscription added"),
        ] {
            assert_eq!(name(&json!({"query": document})).as_deref(), Some(expected));
            assert_eq!(name(&json!(document)).as_deref(), Some(expected));
        }
    }

    #[test]
    fn operation_name_selects_one_of_several_operations() {
        let query = "query List { users { id } } mutation Add { addUser { id } }";
        assert_eq!(name(&json!({"query": query, "operationName": "Add"})).unwrap(), "mutation Add");
        assert_eq!(name(&json!({"query": query, "operationName": null})).unwrap(), "query List");
    }

    #[test]
    fn other_query_languages_are_not_graphql() {
        for query in
            ["", "tea", "query tea", "{}", r#"{"a": 1}"#, r#"{job="api"}"#, "a { b }", "{ a"]
        {
            assert_eq!(name(&json!({"query": query})), None, "{query}");
        }
        assert_eq!(name(&json!({"query": "{ a }", "title": "saved search"})), None);
        assert_eq!(name(&json!({"query": {"match": "a"}})), None);
    }

    #[test]
    fn query_is_a_read_in_every_encoding() {
        let request = |method: &str, url: &str, body| {
            let url = HttpUrl::parse(&format!("http://api{url}")).unwrap();
            let request = FlowRequest::new(method.parse().unwrap(), url.into());
            let request = FlowRequest { body, ..request };
            (request.name(), request.is_read())
        };
        let text = |text: &str| BodyTemplate::Text(text.to_owned());
        let read = ("query users".to_owned(), true);
        for body in [
            BodyTemplate::Json(json!({"query": "{users}"})),
            BodyTemplate::Form(vec![("query".to_owned(), "{users}".to_owned())]),
            text(r#"{"query": "{users}"}"#),
            text("query=%7B+users+%7D"),
        ] {
            assert_eq!(request("POST", "/", body), read);
        }
        assert_eq!(request("GET", "/?query=%7Busers%7D", text("")), read);
        assert_eq!(request("POST", "/", text("mutation { a }")), ("mutation a".to_owned(), false));
        assert_eq!(request("POST", "/a?b=c", text("")), ("POST /a".to_owned(), false));
        assert_eq!(request("GET", "/a", text("")), ("GET /a".to_owned(), true));
    }

    #[test]
    fn literals_are_named_after_their_arguments() {
        let document = r#"mutation { a: add(in: {name: "x\"\\", tags: ["", """b"c\"""d"""]}, # "no"
            n: -1.5e3, id: 7000${id}, kind: BOOK, is: true, v: $v) { id } }"#;
        let literals = GraphqlLiteral::all(document);
        assert_eq!(
            Vec::from_iter(literals.iter().map(|it| (&*it.argument, &*it.value))),
            [
                ("name", r#"x"\"#),
                ("tags", ""),
                ("tags", r#"b"c"""d"#),
                ("n", "-1.5e3"),
                ("id", "7000${id}")
            ]
        );
        assert_eq!(literals[0].encode(&literals[0].value), document[literals[0].range.clone()]);
    }

    proptest! {
        #[test]
        fn any_text_is_parsed_without_a_panic(
            text in r#"(query|on| |\.\.\.|"""|\$\{|[{}():"\\<>#é1a$]){0,16}"#,
        ) {
            drop(GraphqlOperation::of_text("/", &text));
            drop(GraphqlLiteral::all(&text));
        }
    }
}
