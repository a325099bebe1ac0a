//! Generates a string that matches a regular expression.

use regex_syntax::hir::{Class, Hir, HirKind};

/// Maximum length of a generated string in bytes.
const BYTES_MAX: usize = 1024;

/// Returns a template for a match. Runs of digits vary, because such fields are often unique.
/// Unbounded repetitions have at least `repeat_min` elements.
pub(crate) fn sample(pattern: &str, repeat_min: usize) -> Option<String> {
    let mut text = String::new();
    append(&regex_syntax::parse(pattern).ok()?, repeat_min, &mut text)?;
    Some(text)
}

fn append(hir: &Hir, repeat_min: usize, text: &mut String) -> Option<()> {
    match hir.kind() {
        HirKind::Empty | HirKind::Look(_) => {}
        HirKind::Literal(literal) => {
            text.push_str(std::str::from_utf8(&literal.0).ok().filter(|it| !it.contains('$'))?);
        }
        HirKind::Class(class) => {
            text.push("a1A".chars().chain('%'..='~').find(|c| contains(class, *c))?);
        }
        HirKind::Repetition(repetition) => {
            let count = (repetition.min as usize).max(repeat_min).min(BYTES_MAX);
            let count = match repetition.max {
                Some(1) => repetition.min as usize,
                max => count.min(max.map_or(usize::MAX, |max| max as usize)),
            };
            let mut element = String::new();
            append(&repetition.sub, repeat_min, &mut element)?;
            let allows_digits = matches!(repetition.sub.kind(),
                HirKind::Class(class) if ('0'..='9').all(|digit| contains(class, digit)));
            if allows_digits && (2..=18).contains(&count) {
                *text += &format!("{element}${{digits{}}}", count - 1);
            } else {
                *text += &element.repeat(count);
            }
        }
        HirKind::Capture(capture) => append(&capture.sub, repeat_min, text)?,
        HirKind::Concat(parts) => {
            parts.iter().try_for_each(|part| append(part, repeat_min, text))?
        }
        HirKind::Alternation(parts) => append(parts.first()?, repeat_min, text)?,
    }
    (text.len() <= BYTES_MAX).then_some(())
}

fn contains(class: &Class, c: char) -> bool {
    match class {
        Class::Unicode(class) => {
            class.iter().any(|range| (range.start()..=range.end()).contains(&c))
        }
        Class::Bytes(class) => {
            class.iter().any(|range| (range.start()..=range.end()).contains(&(c as u8)))
        }
    }
}
