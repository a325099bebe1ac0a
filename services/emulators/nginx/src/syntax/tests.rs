use std::fmt::Write;

use proptest::prelude::*;

use super::*;

fn tree(text: &str) -> Vec<Directive> {
    parse(&"nginx.conf".into(), text).unwrap()
}

fn parse_error(text: &str) -> String {
    parse(&"nginx.conf".into(), text).unwrap_err().to_string()
}

#[test]
fn parser_handles_words_quotes_and_escapes() {
    let tree = tree("a 'x y' \"p\\\"q\" r\\ns ${v}w \\d+$ #c; {\n ; 'it\\'s' b#c;");
    assert_eq!(tree[0].args, ["x y", "p\"q", "r\ns", "${v}w", "\\d+$"]);
    assert_eq!((tree[1].name.as_str(), tree[1].origin.line), ("it's", 2));
    assert_eq!(tree[1].args, ["b#c"]);
}

#[test]
fn nested_blocks_keep_their_line_numbers() {
    let tree = tree(
        "events {}\nhttp {\n  server { listen 80; # c\n    location = / { return 200 'a;b'; }\n  }\n}\n",
    );
    let http = &tree[1];
    assert_eq!(http.origin.line, 2);
    let server = &http.block.as_ref().unwrap()[0];
    let location = &server.block.as_ref().unwrap()[1];
    assert_eq!(location.args, ["=", "/"]);
    assert_eq!(location.origin.to_string(), "nginx.conf:4");
    assert_eq!(location.block.as_ref().unwrap()[0].args, ["200", "a;b"]);
}

#[test]
fn lua_block_is_skipped_using_lua_syntax() {
    let tree = tree("content_by_lua_block { if a then b = {1} end -- }\n say('}') }\nnext;");
    assert_eq!(tree[0].name, "content_by_lua_block");
    assert_eq!((tree[1].name.as_str(), tree[1].origin.line), ("next", 3));
}

#[test]
fn syntax_errors_include_line_number() {
    assert_eq!(parse_error("a b;\n}"), "nginx.conf:2: unexpected \"}\"");
    assert_eq!(parse_error("\n;"), "nginx.conf:2: unexpected \";\"");
    assert!(parse_error("http {\n a;\n").contains("expecting \"}\""));
    assert!(parse_error("user nobody").contains("expecting \";\" or \"}\""));
    assert!(parse_error("a \"b\"c;").contains("unexpected \"c\""));
    assert!(parse_error("a 'b;").contains("never closed"));
    assert!(parse_error(&"a {".repeat(100)).contains("too deeply"));
    assert!(parse_error(&"x".repeat(5000)).contains("too long parameter"));
}

fn directive(depth: u32) -> BoxedStrategy<Directive> {
    let words = (any::<String>(), prop::collection::vec(any::<String>(), 0..4));
    let leaf = words.prop_map(|(name, args)| Directive {
        name,
        args,
        block: None,
        origin: Origin::new("f", 0),
    });
    if depth == 0 {
        return leaf.boxed();
    }
    let block = prop::option::of(prop::collection::vec(directive(depth - 1), 0..3));
    (leaf, block)
        .prop_map(|(mut directive, block)| {
            directive.block = block;
            directive
        })
        .boxed()
}

fn without_lines(tree: &mut [Directive]) {
    for directive in tree {
        directive.origin.line = 0;
        without_lines(directive.block.as_deref_mut().unwrap_or_default());
    }
}

/// Writes directives in a form that [`parse`] reads back as the same tree.
fn print(directives: &[Directive]) -> String {
    let mut out = String::new();
    write_all(&mut out, directives, 0);
    out
}

fn write_all(out: &mut String, list: &[Directive], depth: usize) {
    for directive in list {
        let _ = write!(out, "{:1$}", "", depth * 4);
        word(out, &directive.name);
        for arg in &directive.args {
            out.push(' ');
            word(out, arg);
        }
        match &directive.block {
            None => out.push_str(";\n"),
            Some(block) => {
                out.push_str(" {\n");
                write_all(out, block, depth + 1);
                let _ = writeln!(out, "{:1$}}}", "", depth * 4);
            }
        }
    }
}

fn word(out: &mut String, word: &str) {
    let plain = |c: char| c.is_ascii_alphanumeric() || "_-./:=*~^$,@+%?|()[]<>!&".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        out.push_str(word);
        return;
    }
    out.push('"');
    for c in word.chars() {
        if matches!(c, '"' | '\\') {
            out.push('\\');
        }
        out.push(c);
    }
    out.push('"');
}

proptest! {
    #[test]
    fn any_text_that_parses_gives_the_same_tree_after_printing_and_reparsing(text in "[a-z \"'\\\\{};#$\n]{0,200}") {
        if let Ok(mut once) = parse(&"f".into(), &text) {
            let mut again = parse(&"f".into(), &print(&once)).unwrap();
            without_lines(&mut once);
            without_lines(&mut again);
            prop_assert_eq!(once, again);
        }
    }

    #[test]
    fn directive_tree_is_unchanged_after_printing_and_parsing(tree in prop::collection::vec(directive(2), 0..4)) {
        let mut again = parse(&"f".into(), &print(&tree)).unwrap();
        without_lines(&mut again);
        prop_assert_eq!(tree, again);
    }
}
