//! Generates the README's animated terminal SVG from real command output.

use squall_testing::assert_snapshot;

use super::{TUTORIAL_OUTPUTS, root};
use crate::common::out;

const COLUMNS: usize = 120;
const ROWS: usize = 38;
const ROW_PX: usize = 18;

/// The commands of the tutorial that are shown, in order.
const COMMANDS: [&str; 2] = ["squall run .", "squall why . --trace-request slowest"];

/// Colours and fonts of the SVG. With reduced motion, only the final frame is shown.
const STYLE: &str = "
    .bg { fill: #f6f8fa } .fg { fill: #1f2328 } .fg-green { fill: #1a7f37 } .fg-red { fill: #cf222e } .fg-yellow { fill: #9a6700 } .fg-cyan { fill: #1b7c83 }
    @media (prefers-color-scheme: dark) {
      .bg { fill: #161b22 } .fg { fill: #d1d7e0 } .fg-green { fill: #3fb950 } .fg-red { fill: #ff7b72 } .fg-yellow { fill: #d29922 } .fg-cyan { fill: #39c5cf }
    }
    tspan { font: 14px ui-monospace, SFMono-Regular, Menlo, Consolas, monospace; white-space: pre }
    .bold { font-weight: bold } .dimmed { fill-opacity: 0.65 }
";

/// Wraps lines at the terminal width, ignoring ANSI escape sequences.
fn wrapped(text: &str) -> String {
    let (mut column, mut is_colour) = (0, false);
    let mut wrapped = String::new();
    for char in text.chars() {
        is_colour |= char == '\u{1b}';
        if char == '\n' {
            column = 0;
        } else if !is_colour {
            if column == COLUMNS {
                wrapped.push('\n');
                column = 0;
            }
            column += 1;
        }
        is_colour &= char != 'm';
        wrapped.push(char);
    }
    wrapped
}

/// Removes the lines that depend on real time or the build.
fn stable_lines(output: &str) -> String {
    let changes = |line: &&str| line.contains("of virtual time") || line.contains("  recorded:");
    output.split_inclusive('\n').filter(|line| !changes(line)).collect()
}

/// Returns the CSS with the scroll animation. `rows` holds the line count after each command and
/// after its output.
fn style(rows: &[usize]) -> String {
    let [_, run, second, why] = *rows else { unreachable!("two commands") };
    // Keyframes, as (percentage of the animation, rows shown).
    let [run, second, why] = [run, second, why].map(|rows| rows.max(ROWS));
    let keyframes = [(0, run), (50, run), (52, second), (58, second), (65, why), (100, why)];
    let up = |rows: usize| (ROWS as isize - rows as isize) * ROW_PX as isize + 6;
    let mut style = format!(
        "{STYLE}    text {{ transform: translateY({}px) }}
    @media (prefers-reduced-motion: no-preference) {{ text {{ animation: typed 16s both }} }}
    @keyframes typed {{\n",
        up(why)
    );
    for (index, (percent, shown)) in keyframes.into_iter().enumerate() {
        let next = keyframes.get(index + 1).map_or(shown, |(_, next)| *next);
        let (steps, up) = ((next - shown).max(1), up(shown));
        style.push_str(&format!(
            "      {percent}% {{ transform: translateY({up}px); animation-timing-function: steps({steps}) }}\n"
        ));
    }
    style + "    }\n  "
}

#[test]
fn readme_terminal_svg_is_up_to_date() {
    let (mut text, mut rows) = (String::new(), Vec::new());
    for command in COMMANDS {
        text.push_str(&format!("$ {command}\n"));
        rows.push(text.lines().count());
        text.push_str(&wrapped(&stable_lines(&out(&TUTORIAL_OUTPUTS[command]))));
        text.push('\n');
        rows.push(text.lines().count());
    }
    let drawing = anstyle_svg::Term::new().render_svg(&text);
    let (head, rest) = drawing.split_once("<style>").unwrap();
    let (_, body) = rest.split_once("</style>").unwrap();
    let width = head.split('"').nth(1).unwrap();
    let (height, style) = (ROWS * ROW_PX + 22, style(&rows));
    let drawing = format!(
        "<svg width=\"{width}\" height=\"{height}px\" xmlns=\"http://www.w3.org/2000/svg\">\n  <style>{style}</style>{body}"
    );
    assert_snapshot(&root().join("docs/src/terminal.svg"), &drawing);
}
