//! Changing a memory: the old version and wording stay, id, links and evidence stay, nothing is merged.

use super::conflicts;
use super::text::prefix;
use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::Item;
use crate::base::kind::Confidence;
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::Millis;
use crate::graph::attributes::tags::{rebase, survives_update};
use crate::graph::attributes::{Annotated, facts};
use crate::graph::memory::{Alias, ChangeReason, Evidence, Memory, Version};
use crate::query::line::inferred;
use crate::query::ownership::Act;
use crate::state::command::UpdateMemory;
use crate::state::curation::{is_curated, is_extracted, is_from_chat};
use crate::state::outcome::{Outcome, Rejection};
use crate::state::tables::{Row, TenantKey};

/// A dismissal ends a memory by the caller's clock, which may be this far ahead.
const CLOCK_SKEW_MAX: i64 = 300 * Millis::SECOND;

pub(super) fn apply_update(tx: &mut Transaction<'_>, command: &UpdateMemory) -> Result<Outcome, Rejection> {
    let Some(old) = tx.rows().resolved(command.id) else {
        return Err(Rejection::NotFound {
            what: "memory",
            id: command.id.to_string(),
        });
    };
    let stale = command.expected_version.is_some_and(|expected| expected != old.version)
        || (command.statement.is_some() && command.based_on_version != old.version);
    if stale || (tx.format >= FormatVersion::TENTH && old.is_replaced(tx.now) && rewords(command, &old)) {
        return Err(Rejection::VersionConflict { current: old.version });
    }
    let mut new = old.clone();
    change_text(tx, &mut new, &old, command);
    let given = command.tags.as_deref().unwrap_or_default();
    if let Some(tags) = new_tags(tx, command) {
        let present = old.stored_tags();
        let mut kept = present.clone();
        kept.retain(|tag| survives_update(tag, tx.format));
        // From format 6 the leader bounds the list.
        let stored = if tx.format >= FormatVersion::SIXTH {
            let mut all = [kept.as_slice(), tags].concat();
            if let Some(Row::Version(read)) = tx.rows().get(TenantKey::Version(old.id, command.based_on_version)) {
                rebase(&mut all, &read.stored_tags(), &present);
            }
            all.retain(|tag| !tx.stores_facts() || !facts::is_fact(tag));
            all.sort();
            all.dedup();
            all.truncate(crate::state::import::check::TAGS_MAX);
            all
        } else {
            super::duplicates::united(tx.format, &kept, tags)
        };
        new.set_stored_tags(stored);
    }
    if let Some(from) = command.valid_from {
        new.valid_from = from;
        new.valid_from_stated = true;
    }
    new.valid_to = command.valid_to.or(new.valid_to);
    if command.valid_to == Some(UpdateMemory::NO_END) {
        if old.superseded_by.is_some_and(|id| tx.rows().resolved(id).is_some()) {
            let why = "another memory has replaced this one; resolve their conflict again, keeping both".to_owned();
            return Err(Rejection::Invalid { field: "valid_to", why });
        }
        (new.valid_to, new.superseded_by) = (None, None);
    }
    if let Some(metadata) = &command.metadata {
        new.metadata.clone_from(metadata);
    }
    if new.valid_to.is_some_and(|to| to <= new.valid_from) {
        let mut why = format!("must lie after valid_from ({})", new.valid_from);
        // Today's date means its first moment, which is before every note of today.
        if tx.format >= FormatVersion::TENTH && new.valid_from < tx.now {
            why += "; \"now\" ends the memory at once";
        }
        return Err(Rejection::Invalid { field: "valid_to", why });
    }
    if new.metadata != old.metadata && !old.metadata.is_empty() {
        super::duplicates::forget_merged_metadata(tx, old.id);
    }
    let gains_metadata = tx.format >= FormatVersion::FIFTH && !new.metadata.is_empty();
    if gains_metadata || (tx.format >= FormatVersion::FOURTH && !old.metadata.is_empty()) {
        tx.set_flag(if new.metadata == old.metadata {
            RemovalFlag::MetadataKept(old.id, old.version)
        } else {
            RemovalFlag::MetadataReplaced(old.id, old.version)
        });
    }
    if !leaves_unconfirmed(tx, &old, command) {
        confirm(tx, &mut new, &old);
    }
    super::lines::updated(tx, &old, &mut new, given);
    // As a remark it opened no conflict with a note.
    let becomes_note = tx.format >= FormatVersion::TENTH && is_from_chat(&old) && !is_from_chat(&new);
    tx.change_memory(&old, new, ChangeReason::Update);
    if !command.note.is_empty() {
        let note = command.note.clone();
        let version = Version {
            note,
            ..tx.version_of(&old, ChangeReason::Update)
        };
        tx.put(TenantKey::Version(old.id, old.version), Row::Version(Box::new(version)));
    }
    if let Some(vector) = &command.vector {
        tx.set_vector(Item::Memory(old.id), vector);
    }
    let conflicts = if command.statement.is_some() || becomes_note {
        conflicts::refresh_reasons(tx, old.id);
        conflicts::detect(tx, old.id)
    } else {
        Vec::new()
    };
    Ok(Outcome::Updated {
        id: old.id,
        previous_version: old.version,
        conflicts,
    })
}

fn rewords(command: &UpdateMemory, old: &Memory) -> bool {
    old.differs_from(command.label.as_deref(), command.content.as_deref())
}

/// The list that replaces the tags. One that only brings the sentence for a confirmation replaces none.
fn new_tags<'c>(tx: &Transaction<'_>, command: &'c UpdateMemory) -> Option<&'c [String]> {
    let tags = command.tags.as_deref()?;
    let has_only_sentence =
        tags.iter().any(|tag| facts::is_sentence(tag)) && tags.iter().all(|tag| facts::is_fact(tag));
    Some(tags).filter(|_| !(tx.stores_facts() && has_only_sentence))
}

/// Whether an update only dismisses an extracted memory, or takes that back. Neither is evidence for it.
fn leaves_unconfirmed(tx: &Transaction<'_>, old: &Memory, command: &UpdateMemory) -> bool {
    let changes_more = command.label.is_some()
        || command.content.is_some()
        || new_tags(tx, command).is_some()
        || command.valid_from.is_some()
        || command.metadata.is_some();
    let ends_or_reopens = |end| end == UpdateMemory::NO_END || end <= tx.now.plus(CLOCK_SKEW_MAX);
    tx.format >= FormatVersion::SIXTH
        && !changes_more
        && command.valid_to.is_some_and(ends_or_reopens)
        && is_extracted(old)
        && !is_curated(old)
}

fn confirm(tx: &mut Transaction<'_>, new: &mut Memory, old: &Memory) {
    new.confidence = Confidence::Explicit;
    let mut id = tx.evidence_id(old.id, old.evidence_count.saturating_add(1));
    if tx.format >= FormatVersion::FIFTH {
        id = id.with_act(if new.content == old.content {
            Act::Annotation
        } else {
            Act::Edit
        });
    }
    let evidence = Evidence {
        id,
        turn: None,
        scope: old.scope.clone(),
        text: prefix(&new.content, Evidence::TEXT_BYTES_MAX).to_owned(),
        observed_at: tx.now,
        author: tx.principal.clone(),
    };
    tx.add_evidence(new, evidence);
}

fn change_text(tx: &Transaction<'_>, new: &mut Memory, old: &Memory, command: &UpdateMemory) {
    if let Some(label) = &command.label {
        new.label.clone_from(label);
    }
    if let Some(content) = &command.content
        && *content != old.content
    {
        new.content.clone_from(content);
        if new.aliases.len() < Memory::ALIASES_MAX && !new.aliases.iter().any(|alias| alias.text == old.content) {
            let editor = inferred::editor(tx.rows(), old).filter(|_| tx.format >= FormatVersion::FOURTH);
            let alias = Alias {
                text: old.content.clone(),
                author: editor.unwrap_or_else(|| old.author.clone()),
                added_at: tx.now,
                exact: None,
            };
            new.aliases.push(alias);
        }
        // Wordings merged in before belonged to the old text: they stay searchable, but no longer take merges.
        new.aliases.iter_mut().for_each(|alias| alias.exact = None);
    }
    if let Some(statement) = &command.statement {
        new.statement = statement.clone();
        new.rules_version = command.rules_version;
        new.text_version = old.version.saturating_add(1);
    }
}
