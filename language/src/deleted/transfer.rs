//! How hidden passages travel in files, and to sites of earlier formats.

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TurnId;
use waggle_domain::base::kind::Role;
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::graph::deleted_source::DeletedSource;
use waggle_domain::graph::hidden::HiddenSpans;
use waggle_domain::graph::removal::HiddenPassages;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;

use crate::legacy::deleted_passages::{all_deleted_passages, hidden_passages, passages};

/// Puts blanks in place of a turn's hidden words, and lets the turn say where those were. Returns whether it had any.
pub fn blank_for_export(rows: TenantRows<'_>, turn: &mut Turn) -> bool {
    let spans = super::deleted_spans(rows, turn);
    if spans.is_empty() {
        return false;
    }
    let mut sources = Vec::from_iter(spans.iter().copied().map(source_at));
    sources.truncate(Turn::MEMORIES_MAX - 1);
    sources.push(DeletedSource::Stored);
    super::blank(&mut turn.text, &spans);
    DeletedSource::attach(turn, &sources);
    true
}

/// Lets a turn of a backup say what readers are not shown of it.
pub fn mark_for_export(rows: TenantRows<'_>, turn: &mut Turn) {
    let stored = rows.hidden_ranges(turn.id, turn.text.len()).into_iter();
    let mut sources = Vec::from_iter(stored.map(|range| source_at((range.start, range.end))));
    if rows.has_flag(RemovalFlag::HasDeletedPassage(turn.id)) {
        match all_deleted_passages(rows, turn) {
            Some(found) => sources.extend(found.into_iter().map(|(span, _)| source_at(span))),
            None => sources = vec![DeletedSource::WholeTurn],
        }
    } else if sources.is_empty() {
        return;
    } else {
        sources.push(DeletedSource::Stored);
    }
    DeletedSource::attach(turn, &sources);
}

/// Names the statements of a file's deleted passages, once the turn has the author and text that it will be stored with. If a
/// passage is not found, as after a redaction before it, the whole turn is left out.
pub fn mark_for_import(turn: &mut Turn, in_file: &[DeletedSource]) {
    if in_file.is_empty() {
        return;
    }
    let mut in_file = in_file.to_vec();
    in_file.retain(|source| *source != DeletedSource::Stored);
    let mut found = passages(turn);
    found.retain(|(span, _)| in_file.contains(&source_at(*span)));
    let is_found = |source: &DeletedSource| found.iter().any(|(span, _)| source_at(*span) == *source);
    let sources = if in_file.iter().all(is_found) {
        found
            .iter()
            .map(|(_, exact)| DeletedSource::Statement(*exact))
            .collect()
    } else {
        vec![DeletedSource::WholeTurn]
    };
    DeletedSource::attach(turn, &sources);
}

/// As [`mark_for_import`], but it keeps the ranges that format 8 stored. `is_unchanged` is false after a redaction.
#[doc(hidden)]
pub fn keep_for_import(format: FormatVersion, turn: &mut Turn, in_file: &[DeletedSource], is_unchanged: bool) {
    if format < FormatVersion::EIGHTH || !in_file.contains(&DeletedSource::Stored) {
        return mark_for_import(turn, in_file);
    }
    let whole = [DeletedSource::WholeTurn, DeletedSource::Stored];
    DeletedSource::attach(turn, if is_unchanged { in_file } else { &whole });
}

/// What a site before format 8 needs. It knows only statements, and hides all of a turn for any other span.
#[doc(hidden)]
pub fn passages_for_earlier_site(rows: TenantRows<'_>, id: TurnId) -> Option<HiddenPassages> {
    let earlier = hidden_passages(rows, id);
    let Some(turn) = rows.hidden_spans(id).and_then(|_| rows.turn(id)) else {
        return earlier;
    };
    let ranges = rows.hidden_ranges(id, turn.text.len());
    if ranges.is_empty() {
        return earlier;
    }
    let found = passages(&turn);
    let mut statements = Vec::new();
    for range in &ranges {
        let passage = found.iter().find(|(span, _)| *span == (range.start, range.end));
        // The receiver bars the statement from the whole project, as this site has.
        let exact = passage.map(|(_, exact)| *exact);
        statements.extend(
            exact.filter(|exact| rows.has_flag(RemovalFlag::StatementDeleted(&turn.scope.project_key(), *exact))),
        );
    }
    // The receiver hides a repetition by itself, and would never show a whole turn again.
    let is_of_memories = |hidden: HiddenSpans| hidden.spans.iter().all(|span| span.memory.is_some());
    if turn.role == Role::Assistant && statements.is_empty() && rows.hidden_spans(id).is_some_and(is_of_memories) {
        return earlier;
    }
    if earlier.is_some() || statements.len() < ranges.len() {
        statements.clear();
    }
    Some(HiddenPassages::new(turn.scope.project_key(), id, statements))
}

const fn source_at((start, end): (usize, usize)) -> DeletedSource {
    DeletedSource::Span(start as u32, end as u32)
}
