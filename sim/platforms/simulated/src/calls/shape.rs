//! Removes the values from paths, keys and SQL. The results are printable ASCII.

/// Replaces a value in a path or a key.
const PLACEHOLDER: &str = "{id}";

/// Maximum length of a shape or an identifier, in bytes.
const BYTES_MAX: usize = 80;

const PART_SEPARATORS: [char; 3] = ['-', '_', '.'];

/// Returns a URL path or a key with `{id}` in place of its numbers, ids and tokens.
pub(super) fn path(text: &str) -> String {
    let mut shape = String::new();
    for segment in text.split_inclusive(['/', ':']) {
        let word = segment.trim_end_matches(['/', ':']);
        let parts = word.split_inclusive(PART_SEPARATORS);
        let parts = parts.take_while(|part| is_constant(part.trim_end_matches(PART_SEPARATORS)));
        let prefix = &word[..parts.map(str::len).sum::<usize>()];
        if prefix == word {
            shape.push_str(word);
        } else {
            // `order-` is a constant, but `Xq3-` is the start of a token.
            let is_token =
                prefix.contains(|it: char| it.is_ascii_uppercase() || it.is_ascii_digit());
            shape.extend([if is_token { "" } else { prefix }, PLACEHOLDER]);
        }
        shape.push_str(&segment[word.len()..]);
    }
    shape.truncate(BYTES_MAX);
    shape
}

/// Returns the verb and the table of each statement: `INSERT INTO orders`, `UPDATE stock SET count`.
pub(super) fn sql(text: &str) -> Vec<String> {
    let code =
        without_literals(&text.replace("\\\\", "").replace("\\'", "")).replace(['"', '`'], "");
    code.split(';').filter_map(statement).collect()
}

/// Returns true for a word, which may end in a short number as `v2` does.
fn is_constant(part: &str) -> bool {
    let letters = part.trim_end_matches(|it: char| it.is_ascii_digit()).as_bytes();
    let is_mixed =
        letters.iter().any(u8::is_ascii_lowercase) && letters.iter().any(u8::is_ascii_uppercase);
    let has_capitals = letters.windows(2).any(|pair| pair.iter().all(u8::is_ascii_uppercase));
    let is_random = part.bytes().all(|it| it.is_ascii_hexdigit()) || (is_mixed && has_capitals);
    let digits_max = if letters.is_empty() { 0 } else { 2 };
    letters.iter().all(u8::is_ascii_alphabetic)
        && part.len() - letters.len() <= digits_max
        && part.len() <= (if is_mixed { 40 } else { 20 })
        && (part.len() < 8 || !is_random)
}

/// Replaces string literals and comments with spaces.
fn without_literals(mut text: &str) -> String {
    let mut code = String::new();
    while let Some(first) = text.chars().next() {
        let delimiters = [("'", "'"), ("$$", "$$"), ("--", "\n"), ("/*", "*/")];
        let after = delimiters.into_iter().find_map(|(open, close)| {
            Some(text.strip_prefix(open)?.split_once(close).map_or("", |(_, rest)| rest))
        });
        code.push(if after.is_some() { ' ' } else { first });
        text = after.unwrap_or(&text[first.len_utf8()..]);
    }
    code
}

fn statement(code: &str) -> Option<String> {
    let words = code.split(|it: char| !it.is_ascii_alphanumeric() && !"_.".contains(it));
    let is_identifier = |word: &&str| {
        word.len() <= BYTES_MAX
            && word.starts_with(|it: char| it.is_ascii_alphabetic() || it == '_')
    };
    let words = Vec::from_iter(words.filter(is_identifier));
    let verb = words.first()?.to_ascii_uppercase();
    let clause = |keywords: &[&str]| {
        let is_keyword = |word: &str| keywords.iter().any(|it| it.eq_ignore_ascii_case(word));
        let pair = words.windows(2).find(|pair| is_keyword(pair[0]))?;
        Some(format!("{} {}", pair[0].to_ascii_uppercase(), pair[1]))
    };
    let object = || words.get(1).map(|word| (*word).to_owned());
    let parts = match verb.as_str() {
        "UPDATE" => [object(), clause(&["SET"])],
        "SELECT" | "CALL" | "EXECUTE" => [clause(&["FROM"]).or_else(object), None],
        _ => [clause(&["INTO", "FROM"]), None],
    };
    Some(Vec::from_iter(std::iter::once(verb).chain(parts.into_iter().flatten())).join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_keeps_words_and_replaces_values() {
        for (text, expected) in [
            ("/api/v2/orders/17/", "/api/v2/orders/{id}/"),
            ("/op7/order-3/getUserById.json", "/op7/order-{id}/getUserById.json"),
            ("/users/bob@example.com", "/users/{id}"),
            ("/bot123456:Xq-zUVwKpLMn0/send", "/{id}:{id}/send"),
            ("session:deadbeef:qWERtyuIOp", "session:{id}:{id}"),
        ] {
            assert_eq!(path(text), expected);
        }
    }

    #[test]
    fn sql_keeps_verbs_and_tables() {
        for (text, expected) in [
            ("-- it's a name\nselect \"a\".\"b\" from \"a\" where c = $1", "SELECT FROM a"),
            (
                "/* id=7 */ INSERT INTO shop.orders(a) VALUES ('x; from y')",
                "INSERT INTO shop.orders",
            ),
            ("BEGIN READ WRITE; SELECT transfer(1, 2); COMMIT;", "BEGIN|SELECT transfer|COMMIT"),
            ("ALTER ROLE a PASSWORD 'it\\'s; secret'", "ALTER"),
            ("SELECT $$secret; from x$$", "SELECT"),
            ("SELECT 1", "SELECT"),
        ] {
            assert_eq!(sql(text).join("|"), expected);
        }
    }
}
