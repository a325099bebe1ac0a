//! Escaping for HTML, SVG and other XML.

use std::fmt::{self, Write};

use squall_record::untrusted::is_unprintable;

/// Displays a string escaped for element content and quoted attributes.
pub(crate) struct HtmlEscaped<'a>(pub(crate) &'a str);

impl fmt::Display for HtmlEscaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for char in self.0.chars() {
            match char {
                '&' => f.write_str("&amp;")?,
                '<' => f.write_str("&lt;")?,
                '>' => f.write_str("&gt;")?,
                '"' => f.write_str("&quot;")?,
                '\'' => f.write_str("&#39;")?,
                control if is_unprintable(control) => f.write_char('\u{fffd}')?,
                other => f.write_char(other)?,
            }
        }
        Ok(())
    }
}

/// Like [`HtmlEscaped`], but renders text between backticks as `<code>`.
pub(crate) struct HtmlWithCode<'a>(pub(crate) &'a str);

impl fmt::Display for HtmlWithCode<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rest = self.0;
        while let Some((before, after)) = rest.split_once('`')
            && let Some((code, after)) = after.split_once('`')
        {
            write!(f, "{}<code>{}</code>", HtmlEscaped(before), HtmlEscaped(code))?;
            rest = after;
        }
        HtmlEscaped(rest).fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unpaired_backtick_is_literal() {
        let shown = HtmlWithCode("in `a<b` it`s").to_string();
        assert_eq!(shown, "in <code>a&lt;b</code> it`s");
    }

    #[test]
    fn markup_and_control_characters_are_escaped() {
        let text = "</script> & \"it's\"\u{1b}[31m\tred\n";
        let escaped = "&lt;/script&gt; &amp; &quot;it&#39;s&quot;\u{fffd}[31m\tred\n";
        assert_eq!(HtmlEscaped(text).to_string(), escaped);
    }
}
