//! Validates the arguments of a configuration directive against a manual-style usage string.
//!
//! For example, `off or max=<number> [inactive=<time>]` accepts one or two arguments. `|` separates
//! alternatives, `[…]` marks an optional argument, `…` a repeatable one, and ` or ` separates whole
//! argument lists. `<kind>` is a value that the emulator validates. Out of scope: the arguments'
//! meaning, and unordered arguments.

/// A program's rules for matching directive arguments.
#[derive(Clone, Copy, Debug)]
pub struct ArgumentUsage {
    /// True if keywords are case-insensitive.
    pub ignores_case: bool,
    /// Returns true if `word` is a valid value of type `kind`.
    pub is_valid: fn(kind: &str, word: &str) -> bool,
}

/// Why arguments do not match a usage string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArgumentError<'a> {
    /// There are too many or too few arguments.
    Count,
    /// This argument is invalid.
    Word(&'a str),
}

impl ArgumentUsage {
    /// Checks `words` against `usage`.
    ///
    /// # Errors
    ///
    /// Returns the invalid argument, or [`ArgumentError::Count`] if no alternative takes that
    /// number of arguments.
    pub fn check<'a, W: AsRef<str>>(
        &self,
        usage: &str,
        words: &'a [W],
    ) -> Result<(), ArgumentError<'a>> {
        let mut misfit = ArgumentError::Count;
        for list in usage.split(" or ") {
            match self.check_list(list, words) {
                Ok(()) => return Ok(()),
                Err(ArgumentError::Count) => {}
                Err(word) => misfit = word,
            }
        }
        Err(misfit)
    }

    fn check_list<'a, W: AsRef<str>>(
        &self,
        list: &str,
        words: &'a [W],
    ) -> Result<(), ArgumentError<'a>> {
        let mut terms: Vec<&str> = list.split_whitespace().collect();
        if let Some(at) = terms.iter().position(|term| term.contains('…')) {
            let more = words.len().saturating_sub(terms.len());
            let repeated = vec![terms[at]; more];
            terms.splice(at..at, repeated);
        }
        let least = terms.iter().filter(|term| !term.starts_with('['));
        if !(least.count()..=terms.len()).contains(&words.len()) {
            return Err(ArgumentError::Count);
        }
        for (term, word) in terms.iter().zip(words.iter().map(AsRef::as_ref)) {
            let mut alternatives = term.trim_matches(['[', ']', '…']).split('|');
            if !alternatives.any(|alternative| self.fits(alternative, word)) {
                return Err(ArgumentError::Word(word));
            }
        }
        Ok(())
    }

    fn fits(&self, alternative: &str, word: &str) -> bool {
        let (literal, kind) = match alternative.split_once('<') {
            None => (alternative, None),
            Some((literal, kind)) => (literal, Some(kind.trim_end_matches('>'))),
        };
        let Some((start, rest)) = word.split_at_checked(literal.len()) else {
            return false;
        };
        let is_literal =
            if self.ignores_case { start.eq_ignore_ascii_case(literal) } else { start == literal };
        is_literal && kind.map_or(rest.is_empty(), |kind| (self.is_valid)(kind, rest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_are_checked_against_usage_string() {
        let usage = ArgumentUsage {
            ignores_case: true,
            is_valid: |kind, word| kind == "word" || word.parse::<u32>().is_ok(),
        };
        let cases: [(&str, &str, Result<(), ArgumentError<'_>>); 16] = [
            ("", "", Ok(())),
            ("", "x", Err(ArgumentError::Count)),
            ("on|off", "OFF", Ok(())),
            ("on|off", "offer", Err(ArgumentError::Word("offer"))),
            ("on|off", "o", Err(ArgumentError::Word("o"))),
            ("<word> [<n>]", "a", Ok(())),
            ("<word> [<n>]", "a 1", Ok(())),
            ("<word> [<n>]", "a b", Err(ArgumentError::Word("b"))),
            ("<word> [<n>]", "a 1 2", Err(ArgumentError::Count)),
            ("<n>… <word>", "1 2 a", Ok(())),
            ("<n>… <word>", "1 a a", Err(ArgumentError::Word("a"))),
            ("<n>… <word>", "a", Err(ArgumentError::Count)),
            ("off or max=<n> [min=<n>…]", "max=1 min=2 min=3", Ok(())),
            ("off or max=<n> [min=<n>…]", "off", Ok(())),
            ("off or max=<n> [min=<n>…]", "max=x", Err(ArgumentError::Word("max=x"))),
            ("off or max=<n> [min=<n>…]", "é", Err(ArgumentError::Word("é"))),
        ];
        for (text, words, expected) in cases {
            let words: Vec<&str> = words.split_whitespace().collect();
            assert_eq!(usage.check(text, &words), expected, "{text}: {words:?}");
        }
    }
}
