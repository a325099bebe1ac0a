//! Finds the images that a Dockerfile uses.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::lines::instructions;
use crate::interpolate;

const QUOTES: [char; 2] = ['"', '\''];

/// An image that `FROM`, `COPY --from` or `RUN --mount` names.
#[derive(Debug, PartialEq, Eq)]
pub struct ImageReference {
    /// The name, with its variables expanded.
    pub name: String,
    /// The bytes of the Dockerfile that spell it.
    pub span: Range<usize>,
}

/// Returns the references of a Dockerfile in order, without those to its own stages.
pub fn image_references(text: &str, args: &BTreeMap<String, String>) -> Vec<ImageReference> {
    let line_starts = text.match_indices('\n').map(|(index, _)| index + 1);
    let line_starts = Vec::from_iter([0].into_iter().chain(line_starts));
    let mut variables = BTreeMap::new();
    let mut stages = BTreeSet::new();
    let mut has_stage = false;
    let mut references = Vec::new();

    for instruction in instructions(text) {
        let words = Vec::from_iter(instruction.text.split_whitespace());
        let Some((keyword, words)) = words.split_first() else { continue };
        let (options, operands) =
            words.split_at(words.iter().take_while(|word| word.starts_with("--")).count());

        let mut position = line_starts[instruction.line as usize - 1];
        let mut add = |prefix: &[&str], word: &str| {
            let name = expand(word, &variables);
            let mut starts = text[position..].match_indices(word).map(|(at, _)| position + at);
            let start = starts.find(|at| prefix.iter().any(|it| text[..*at].ends_with(it)));
            if let Some(start) = start.filter(|_| !stages.contains(&name.to_lowercase())) {
                position = start + word.len();
                references.push(ImageReference { name, span: start..position });
            }
        };

        match (&*keyword.to_uppercase(), operands) {
            ("ARG", _) if !has_stage => {
                for word in operands {
                    let (name, default) = word.split_once('=').unwrap_or((word, ""));
                    let value = args.get(name).cloned().unwrap_or(expand(default, &variables));
                    variables.insert(name.to_owned(), value);
                }
            }
            ("FROM", [image, rest @ ..]) => {
                add(&[" ", "\t", "\n"], image);
                stages.extend(rest.get(1).map(|stage| stage.to_lowercase()));
                has_stage = true;
            }
            ("COPY" | "RUN", _) => {
                let fields = options
                    .iter()
                    .flat_map(|it| it.trim_prefix("--").trim_prefix("mount=").split(','));
                for image in fields.filter_map(|field| field.strip_prefix("from=")) {
                    add(&["from="], image);
                }
            }
            _ => {}
        }
    }
    references
}

/// Expands a word. The result is cut off at the maximum length of an image name, so that variables
/// cannot grow without bound.
fn expand(word: &str, variables: &BTreeMap<String, String>) -> String {
    let expanded = interpolate(word.trim_matches(QUOTES), variables);
    expanded.map(|it| it.text.chars().take(512).collect()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_have_their_variables_expanded_and_exclude_stages() {
        let text = "ARG TAG=1\nARG NAME=\"base\"\n# FROM comment\nfrom --platform=linux/amd64 \\\n  ${NAME}:${TAG} AS Tools\n\
            FROM tools\nCOPY --from=tools /a /a\nCOPY --link --from=assets /b /b\nRUN --mount=type=bind,from=sdk,target=/sdk make\n";
        let found = image_references(text, &BTreeMap::from([("TAG".to_owned(), "2".to_owned())]));
        let found = Vec::from_iter(found.iter().map(|it| (&*it.name, &text[it.span.clone()])));
        assert_eq!(found, [("base:2", "${NAME}:${TAG}"), ("assets", "assets"), ("sdk", "sdk")]);
    }
}
