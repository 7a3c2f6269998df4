//! How hidden passages travel in files, and to sites of earlier formats.

use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::graph::deleted_source::DeletedSource;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;

use crate::migrate::deleted_passages::{all_deleted_passages, passages};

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
pub(crate) fn mark_for_import(turn: &mut Turn, in_file: &[DeletedSource]) {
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
pub fn keep_for_import(turn: &mut Turn, in_file: &[DeletedSource], is_unchanged: bool) {
    if !in_file.contains(&DeletedSource::Stored) {
        return mark_for_import(turn, in_file);
    }
    let whole = [DeletedSource::WholeTurn, DeletedSource::Stored];
    DeletedSource::attach(turn, if is_unchanged { in_file } else { &whole });
}

const fn source_at((start, end): (usize, usize)) -> DeletedSource {
    DeletedSource::Span(start as u32, end as u32)
}
