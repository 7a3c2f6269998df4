//! Divides the text of a note: a long one by size, and a file of instructions for agents into its rules.

use crate::limits::CONTENT_BYTES_MAX;

const PART_BYTES_MAX: usize = 16 << 10;
const RULE_FILES: [&str; 5] = ["agents", "claude", "claude.local", "gemini", "copilot-instructions"];

/// The front matter key which says that a note is a list of rules, and lists the folders that they concern.
pub const RULES_FOR: &str = "rules_for";

/// Whether a file of this name, without `.md`, holds instructions for coding agents.
pub fn is_rule_file(stem: &str) -> bool {
    RULE_FILES.iter().any(|name| name.eq_ignore_ascii_case(stem))
}

/// The text itself if one memory can hold it. Otherwise parts that end with a paragraph, a line or a word where possible.
pub(super) fn by_size(text: &str) -> Vec<&str> {
    if text.len() > CONTENT_BYTES_MAX {
        cut(text, PART_BYTES_MAX, &["\n\n", "\n", " "])
    } else {
        cut(text, CONTENT_BYTES_MAX, &[])
    }
}

/// Parts that end at the first of `gaps` which their second half has. A gap's punctuation stays with the part before it.
pub(super) fn cut<'a>(text: &'a str, bytes_max: usize, gaps: &[&str]) -> Vec<&'a str> {
    let mut parts = Vec::new();
    let mut rest = text;
    while rest.len() > bytes_max {
        let head = rest.split_at(rest.floor_char_boundary(bytes_max)).0;
        let kept = |gap: &str| gap.find(char::is_whitespace).unwrap_or(gap.len());
        let mut breaks = gaps.iter().filter_map(|gap| Some(head.rfind(gap)? + kept(gap)));
        let end = breaks.find(|at| *at > bytes_max / 2);
        let (part, tail) = rest.split_at(end.unwrap_or(head.len()));
        parts.push(part.trim());
        rest = tail;
    }
    parts.push(rest.trim());
    parts.retain(|part| !part.is_empty());
    parts
}

/// Each paragraph and each list item with what is nested in it. A rule starts with its headings and with the line that
/// introduces its list, because "push to main" alone may mean the opposite.
pub(super) fn rules(text: &str) -> Vec<String> {
    let mut reader = Rules::default();
    let (mut fence, mut follows_gap) = (None::<&str>, true);
    for line in text.lines() {
        let trimmed = line.trim();
        let marker = ["```", "~~~"].into_iter().find(|marker| trimmed.starts_with(marker));
        let is_nested = line.starts_with(['\t', ' ']) && line.len() - line.trim_start().len() != 1;
        if fence.is_some() || marker.is_some() {
            fence = if fence.is_none() {
                marker
            } else {
                fence.filter(|_| fence != marker)
            };
            reader.extend(line);
        } else if trimmed.is_empty() || (trimmed.len() >= 3 && trimmed.chars().all(|c| "-=*_".contains(c))) {
            follows_gap = true;
            continue;
        } else if let Some(title) = line
            .trim_start_matches('#')
            .strip_prefix(' ')
            .filter(|_| line.starts_with('#'))
        {
            reader.leave_sections(line.len() - title.len() - 1);
            reader.headings.push((
                line.len() - title.len() - 1,
                title.trim().trim_end_matches(':').to_owned(),
            ));
            reader.is_section_empty = true;
        } else if let Some(item) = list_item(trimmed).filter(|_| !is_nested || !reader.is_item) {
            if !reader.is_item && reader.current.trim_end_matches('*').ends_with(':') {
                reader.lead_in = std::mem::take(&mut reader.current);
            }
            reader.finish();
            (reader.current, reader.is_item) = (item.to_owned(), true);
        } else {
            if follows_gap && !is_nested {
                reader.finish();
                reader.lead_in.clear();
            }
            reader.extend(line);
        }
        follows_gap = false;
    }
    reader.leave_sections(0);
    reader.found
}

#[derive(Default)]
struct Rules {
    found: Vec<String>,
    /// The open sections with their levels, outermost first.
    headings: Vec<(usize, String)>,
    is_section_empty: bool,
    lead_in: String,
    current: String,
    is_item: bool,
}

impl Rules {
    fn extend(&mut self, line: &str) {
        if !self.current.is_empty() {
            self.current.push('\n');
        }
        self.current.push_str(line.trim_end());
    }

    /// Ends the sections of this level and deeper. A heading with nothing under it is a rule.
    fn leave_sections(&mut self, level: usize) {
        self.finish();
        self.lead_in.clear();
        if let Some((_, title)) = self.headings.pop_if(|(own, _)| self.is_section_empty && *own >= level) {
            self.current = title;
            self.finish();
        }
        self.headings.retain(|(own, _)| *own < level);
    }

    fn finish(&mut self) {
        let text = std::mem::take(&mut self.current);
        self.is_item = false;
        if !text.trim().is_empty() {
            self.is_section_empty = false;
            let heading: String = self.headings.iter().flat_map(|(_, title)| [title, ": "]).collect();
            let gap = if self.lead_in.is_empty() { "" } else { " " };
            self.found
                .push(format!("{heading}{}{gap}{}", self.lead_in, text.trim()));
        }
    }
}

fn list_item(line: &str) -> Option<&str> {
    let (marker, text) = line.split_once(char::is_whitespace)?;
    let number = marker
        .strip_suffix(['.', ')'])
        .filter(|digits| digits.parse::<u16>().is_ok());
    (matches!(marker, "-" | "*" | "+") || number.is_some()).then(|| text.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_keeps_its_context_and_its_code() {
        let text = "Be brief.\n\n## Git\n\nNever:\n- push to main\n- rewrite history\n  - not even yours\n\n---\n\n\
                    ## Tests\nRun them with\n\n```sh\n# all\n- make test\n```\n\n1. Fix flaky ones";
        let expected = [
            "Be brief.",
            "Git: Never: push to main",
            "Git: Never: rewrite history\n  - not even yours",
            "Tests: Run them with\n```sh\n# all\n- make test\n```",
            "Tests: Fix flaky ones",
        ];
        assert_eq!(rules(text), expected);
        let nested = "## Sign commits\n## Forbidden\n### Git\n- rebase\n### Tabs";
        assert_eq!(
            rules(nested),
            ["Sign commits", "Forbidden: Git: rebase", "Forbidden: Tabs"]
        );
    }

    #[test]
    fn a_long_text_is_divided_without_loss() {
        assert_eq!(by_size("One.\n\nTwo."), ["One.\n\nTwo."]);
        for text in ["A paragraph of the journal.\n\n".repeat(4_000), "é".repeat(50_000)] {
            let parts = by_size(&text);
            assert!(parts.len() > 1 && parts.iter().all(|part| part.len() <= PART_BYTES_MAX));
            let bare = |text: &str| text.split_whitespace().collect::<String>();
            assert_eq!(bare(&parts.concat()), bare(&text));
        }
    }
}
