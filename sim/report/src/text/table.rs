//! A text table with padded columns, for the terminal or Markdown.

use std::collections::BTreeMap;
use std::io::{self, Write};

use anstyle::Style;

use super::wrap::visible_width;

/// A table whose cells may contain ANSI styles.
pub struct TextTable {
    widths: Vec<usize>,
    rows: Vec<(Style, Vec<String>)>,
    /// Lines that are not divided into columns, by the number of rows above them.
    lines: BTreeMap<usize, Vec<String>>,
    indent: &'static str,
    separator: &'static str,
}

impl Default for TextTable {
    fn default() -> Self {
        Self::new()
    }
}

impl TextTable {
    /// Creates a table that is indented by two spaces, with three spaces between columns.
    pub fn new() -> Self {
        Self {
            widths: Vec::new(),
            rows: Vec::new(),
            lines: BTreeMap::new(),
            indent: "  ",
            separator: "   ",
        }
    }

    #[must_use]
    pub fn unindented(self) -> Self {
        Self { indent: "", ..self }
    }

    #[must_use]
    pub fn separated_by(self, separator: &'static str) -> Self {
        Self { separator, ..self }
    }

    pub fn row<const N: usize>(&mut self, style: Style, cells: [&str; N]) {
        self.add(style, cells.map(str::to_owned).to_vec());
    }

    pub fn add(&mut self, style: Style, cells: Vec<String>) {
        self.widths.resize(self.widths.len().max(cells.len()), 0);
        for (width, cell) in self.widths.iter_mut().zip(&cells) {
            *width = (*width).max(visible_width(cell));
        }
        self.rows.push((style, cells));
    }

    /// Adds a line that does not affect the column widths. Markdown output omits it.
    pub fn line(&mut self, text: String) {
        self.lines.entry(self.rows.len()).or_default().push(text);
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty() && self.lines.is_empty()
    }

    /// Returns all rows without trailing spaces.
    pub fn render(&self) -> String {
        let lines_below = |rows: usize| -> String {
            let lines = self.lines.get(&rows).into_iter().flatten();
            lines.map(|line| format!("{}{}\n", self.indent, line.trim_end())).collect()
        };
        let mut text = lines_below(0);
        for (index, (style, cells)) in self.rows.iter().enumerate() {
            let cells = cells.iter().zip(&self.widths);
            let cells =
                cells.map(|(cell, width)| cell.clone() + &" ".repeat(width - visible_width(cell)));
            let line = cells.collect::<Vec<_>>().join(self.separator);
            text +=
                &format!("{}{style}{}{style:#}\n", self.indent, line.trim_end_matches([' ', '|']));
            text += &lines_below(index + 1);
        }
        text
    }

    pub fn write(&self, out: &mut impl Write) -> io::Result<()> {
        out.write_all(self.render().as_bytes())
    }

    /// Writes the table in GitHub Flavored Markdown, with the first row as the header.
    pub fn write_markdown(&self, out: &mut impl Write) -> io::Result<()> {
        for (number, (_, cells)) in self.rows.iter().enumerate() {
            let cells = cells.iter().map(|cell| cell.replace('|', "\\|"));
            writeln!(out, "| {} |", cells.collect::<Vec<_>>().join(" | "))?;
            if number == 0 {
                writeln!(out, "{}|", "|---".repeat(self.widths.len()))?;
            }
        }
        Ok(())
    }
}
