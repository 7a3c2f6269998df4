//! Parses the body of a note. Any text that is not the label, evidence or a relation becomes content.

use super::{Body, DoubledSection, RelationLine, Section, heading, is_comment, item, unescaped, without_frame};

/// Where a note comes from, which decides what its headings mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::vault) enum Layout {
    /// Written by a person or another tool: headings are ordinary text.
    Freeform,
    /// Exported by Waggle Cluster.
    Exported,
    /// Exported by Waggle, where one evidence item may span several lines.
    Legacy,
}

/// Parses the text below the front matter.
pub(in crate::vault) fn read(text: &str, layout: Layout) -> Result<Body, DoubledSection> {
    let mut body = Body::default();
    let mut lines: Vec<&str> = text.split('\n').collect();
    let first = lines
        .iter()
        .position(|line| !line.trim().is_empty() && !is_comment(line));
    if let Some(index) = first
        && let Some(label) = lines[index].strip_prefix("# ")
    {
        body.label = Some(label.trim().to_owned());
        lines.remove(index);
    }
    match layout {
        Layout::Freeform => read_freeform(&lines, &mut body),
        Layout::Exported | Layout::Legacy => read_exported(&lines, layout, &mut body)?,
    }
    Ok(body)
}

/// Keeps everything except a leading `## Content` heading and the relations, which become links.
fn read_freeform(lines: &[&str], body: &mut Body) {
    let mut content: Vec<&str> = Vec::new();
    let mut fence: Option<&str> = None;
    let (mut in_relations, mut has_text) = (false, false);
    // The relations heading is kept only if some text stays under it.
    let mut pending_heading: Option<&str> = None;
    for &line in lines {
        let trimmed = line.trim();
        if let Some(marker) = fence {
            if trimmed.starts_with(marker) {
                fence = None;
            }
            content.push(line);
            continue;
        }
        fence = opening_fence(trimmed);
        if starts_section(line) {
            let section = heading(line).map(|(section, _)| section);
            in_relations = section == Some(Section::Relations);
            pending_heading = in_relations.then_some(line);
            if in_relations || (section == Some(Section::Content) && !has_text) {
                continue;
            }
        }
        if (in_relations && take_freeform_relation(line, body)) || (pending_heading.is_some() && trimmed.is_empty()) {
            continue;
        }
        if let Some(title) = pending_heading.take() {
            content.extend([title, ""]);
        }
        has_text |= !trimmed.is_empty();
        content.push(unescaped(line));
    }
    body.content = joined(&content);
}

/// Reads the three sections of an export. Text added before or after the content section joins the content.
fn read_exported(lines: &[&str], layout: Layout, body: &mut Body) -> Result<(), DoubledSection> {
    let mut section = Section::Head;
    let mut seen = Vec::new();
    let (mut before, mut content, mut after) = (Vec::new(), Vec::new(), Vec::new());
    for &line in lines {
        if is_comment(line) {
            body.comments.push(line.to_owned());
            continue;
        }
        if let Some((next, name)) = heading(line) {
            if seen.contains(&next) {
                return Err(DoubledSection(name));
            }
            seen.push(next);
            section = next;
            continue;
        }
        if matches!(section, Section::Evidence | Section::Relations) && starts_section(line) {
            section = Section::Other;
        }
        match section {
            Section::Head => before.push(unescaped(line)),
            Section::Content => content.push(unescaped(line)),
            Section::Evidence if take_evidence(line, layout, body) => {}
            Section::Relations if take_relation(line, body) || is_link_item(line) => {}
            _ => after.push(unescaped(line)),
        }
    }
    let content = seen.contains(&Section::Content).then(|| without_frame(&content));
    let mut parts: Vec<String> = joined(&before).into_iter().chain(content).collect();
    if parts.is_empty() {
        // On its own, the added text would replace the stored content.
        body.unplaced = joined(&after);
    } else {
        parts.extend(joined(&after));
        body.content = Some(parts.join("\n\n"));
    }
    Ok(())
}

/// Returns whether the line was consumed as evidence.
fn take_evidence(line: &str, layout: Layout, body: &mut Body) -> bool {
    if is_placeholder(line, "No evidence recorded") {
        return true;
    }
    if let Some(text) = item(line) {
        body.evidence.push(text.to_owned());
        return true;
    }
    match body.evidence.last_mut() {
        Some(last) if layout == Layout::Legacy && !line.trim().is_empty() => {
            last.push('\n');
            last.push_str(line);
            true
        }
        _ => false,
    }
}

/// Returns whether the line was consumed as a relation. A malformed link is recorded for the report.
fn take_relation(line: &str, body: &mut Body) -> bool {
    if let Some(relation) = item(line).and_then(RelationLine::read) {
        body.relations.push(relation);
        return true;
    }
    if is_link_item(line) {
        body.unreadable.push(line.trim().chars().take(200).collect());
    }
    is_placeholder(line, "No relations recorded")
}

/// Also accepts the links of other tools. A line that says more than its link stays in the content too.
fn take_freeform_relation(line: &str, body: &mut Body) -> bool {
    let foreign = item(line).filter(|text| !text.contains("<!--"));
    let Some((relation, is_complete)) = foreign.and_then(RelationLine::read_worded) else {
        return take_relation(line, body);
    };
    body.relations.push(relation);
    is_complete
}

fn is_link_item(line: &str) -> bool {
    item(line).is_some_and(|text| text.contains("[["))
}

/// Waggle fills an empty section with a placeholder sentence.
fn is_placeholder(line: &str, sentence: &str) -> bool {
    line.trim()
        .trim_matches(['-', '*', '_', '.', ' '])
        .eq_ignore_ascii_case(sentence)
}

fn starts_section(line: &str) -> bool {
    line.starts_with("# ") || line.starts_with("## ")
}

/// The run of backticks or tildes with which a line opens a code block.
fn opening_fence(line: &str) -> Option<&str> {
    let mark = line.chars().next().filter(|c| matches!(c, '`' | '~'))?;
    let info = line.trim_start_matches(mark);
    line.strip_suffix(info)
        .filter(|run| run.len() >= 3 && !info.contains(mark))
}

fn joined(lines: &[&str]) -> Option<String> {
    let text = lines.join("\n").trim().to_owned();
    (!text.is_empty()).then_some(text)
}
