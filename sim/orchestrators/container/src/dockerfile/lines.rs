//! Splits a Dockerfile into instructions: drops comments, joins continuation lines and attaches
//! heredocs.

#[derive(Debug, Default)]
pub(super) struct DockerfileInstruction {
    pub(super) line: u32,
    pub(super) text: String,
    pub(super) heredocs: Vec<Heredoc>,
}

#[derive(Debug)]
pub(super) struct Heredoc {
    /// The heredoc marker without quotes, such as `<<-EOF`.
    pub(super) word: String,
    pub(super) name: String,
    pub(super) is_literal: bool,
    pub(super) text: String,
}

pub(super) fn instructions(text: &str) -> Vec<DockerfileInstruction> {
    let mut all: Vec<DockerfileInstruction> = Vec::new();
    let mut open: Option<DockerfileInstruction> = None;
    let mut lines = (1..).zip(text.lines());
    while let Some((number, line)) = lines.next() {
        let line = line.trim_end();
        // Docker also skips blank lines and comments inside an instruction.
        if line.is_empty() || line.trim_start().starts_with('#') {
            continue;
        }
        let mut instruction = open.take().unwrap_or_else(|| DockerfileInstruction {
            line: number,
            ..DockerfileInstruction::default()
        });
        if let Some(part) = line.strip_suffix('\\') {
            instruction.text.push_str(part);
            open = Some(instruction);
            continue;
        }
        instruction.text.push_str(line);
        instruction.heredocs = opened_heredocs(&instruction.text);
        for heredoc in &mut instruction.heredocs {
            let strips_tabs = heredoc.word.starts_with("<<-");
            for (_, line) in lines.by_ref() {
                let line = if strips_tabs { line.trim_start_matches('\t') } else { line };
                if line == heredoc.name {
                    break;
                }
                heredoc.text.push_str(line);
                heredoc.text.push('\n');
            }
        }
        all.push(instruction);
    }
    all.extend(open);
    all
}

/// Returns the heredocs that an instruction opens, with empty bodies.
fn opened_heredocs(text: &str) -> Vec<Heredoc> {
    let mut words = text.split_whitespace();
    let allows_heredocs =
        |word: &&str| ["RUN", "COPY", "ADD"].iter().any(|one| word.eq_ignore_ascii_case(one));
    if words.next().filter(allows_heredocs).is_none() {
        return Vec::new();
    }
    let heredoc = |word: &str| {
        let rest = word.trim_start_matches(|c: char| c.is_ascii_digit());
        let quoted = rest.strip_prefix("<<")?.trim_start_matches('-');
        let name = quoted.trim_matches(['\'', '"']);
        (!name.is_empty() && !name.starts_with('<')).then(|| Heredoc {
            word: word.replace(['\'', '"'], ""),
            name: name.to_owned(),
            is_literal: name != quoted,
            text: String::new(),
        })
    };
    words.filter_map(heredoc).collect()
}
