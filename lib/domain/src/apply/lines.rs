//! Keeps the facts of a line up to date. Before format 7, nothing here has an effect.

pub(super) mod dependents;

use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::kind::Confidence;
use crate::base::time::Millis;
use crate::graph::attributes::facts::{LineFacts, Owner, Standing};
use crate::graph::attributes::{Placement, Provenance};
use crate::graph::episode::CODING_CLIENTS;
use crate::graph::memory::{Evidence, Memory, State};
use crate::state::command::NewMemory;
use crate::state::curation::is_extracted;
use crate::state::outcome::Rejection;

impl Transaction<'_> {
    pub(super) fn stores_facts(&self) -> bool {
        self.format >= FormatVersion::SEVENTH
    }
}

/// A copy may have waited for an approval while its original was changed, retired or erased.
pub(super) fn check_copy(tx: &Transaction<'_>, new: &NewMemory) -> Result<(), Rejection> {
    let facts = LineFacts::read(&new.tags, &new.label, &new.content);
    let Some(id) = facts.copy_of.filter(|_| tx.stores_facts()) else {
        return Ok(());
    };
    let Some(original) = tx.rows().resolved(id) else {
        return Err(Rejection::NotFound {
            what: "memory",
            id: id.to_string(),
        });
    };
    if !facts.is_copy_of(&original) || original.state_at(tx.now) == State::Closed {
        return Err(Rejection::VersionConflict {
            current: original.version,
        });
    }
    Ok(())
}

/// For a new memory, whose tags may have facts from the leader.
pub(super) fn created(tx: &Transaction<'_>, memory: &mut Memory, evidence: &Evidence) {
    if !tx.stores_facts() {
        return;
    }
    let mut facts = LineFacts::of(memory);
    // It was meant for a suggestion that this write has not been merged into.
    facts.sentence = None;
    if facts.copy_of.is_some() {
        facts.standing = Some(Standing::Confirmed);
    } else if is_extracted(memory) && CODING_CLIENTS.contains(&memory.scope.agent_id.as_str()) {
        facts.standing = standing_of(tx, evidence);
    }
    facts.store(memory);
}

fn standing_of(tx: &Transaction<'_>, evidence: &Evidence) -> Option<Standing> {
    let turn = tx.rows().turn_row(evidence.turn.as_ref()?.turn)?;
    if tx.rows().is_of_episode(&turn) {
        Some(Standing::Suggested)
    } else {
        Some(Standing::Said)
    }
}

/// For a memory that somebody has said or stored again, before it gets that evidence. `given` are the tags of the repetition.
pub(super) fn repeated(tx: &Transaction<'_>, old: &Memory, new: &mut Memory, given: &[String], evidence: &Evidence) {
    if !tx.stores_facts() {
        return;
    }
    let mut facts = after_change(tx, old, new, given);
    restate(tx, old, &mut facts, evidence.observed_at);
    if is_extracted(new) && facts.standing.is_some() {
        facts.standing = standing_of(tx, evidence).or(facts.standing);
    }
    // Whoever states it again wants it to hold, although what stood for it has ended or now says something else.
    let continuation = tx.rows().line(old).continuation();
    if continuation.is_some_and(|other| other.text_version > 1 || other.state_at(tx.now) == State::Closed) {
        facts.continued_in = None;
    }
    // A file owns only what it created.
    if facts.owner.is_some() && facts.owner != LineFacts::of(old).owner {
        facts.owner = Some(Owner::Nobody);
    }
    facts.store(new);
}

/// For a memory into which another is merged, by hand or because two sites stored the same.
pub(super) fn absorbed(tx: &Transaction<'_>, survivor: &mut Memory, other: &Memory) {
    if !tx.stores_facts() {
        return;
    }
    let mut facts = LineFacts::of(survivor);
    let others = LineFacts::of(other);
    for original in others.originals() {
        facts.add_original(original);
    }
    restate(tx, survivor, &mut facts, tx.rows().last_stated(other));
    if facts.owner.is_some() && facts.owner != others.owner {
        facts.owner = Some(Owner::Nobody);
    }
    facts.store(survivor);
}

/// For an update, whose command had the tags `given`.
pub(super) fn updated(tx: &Transaction<'_>, old: &Memory, new: &mut Memory, given: &[String]) {
    if !tx.stores_facts() {
        return;
    }
    let mut facts = after_change(tx, old, new, given);
    let is_confirmed_now = is_extracted(old) && !is_extracted(new);
    if new.content != old.content || is_confirmed_now {
        facts.stated_at = Some(tx.now);
    }
    if new.valid_to != old.valid_to {
        facts.continued_in = None;
        facts.dismissed_at = new.valid_to.filter(|_| is_extracted(new));
    }
    facts.store(new);
}

/// What repetitions and updates have in common.
fn after_change(tx: &Transaction<'_>, old: &Memory, new: &Memory, given: &[String]) -> LineFacts {
    let given = LineFacts::read(given, &new.label, &new.content);
    let mut facts = LineFacts::of(old);
    if old.confidence != Confidence::Explicit && new.confidence == Confidence::Explicit {
        facts.standing = Some(Standing::Confirmed);
        // The command may have waited for an approval while its turn was erased or a clause ended.
        facts.sentence = given
            .sentence
            .filter(|sentence| dependents::is_intact(tx, old, sentence));
    }
    if new.label != old.label || new.content != old.content {
        facts.lapse();
        facts.writer = Some(tx.principal.clone());
    }
    if new.text_version > 1 {
        facts.sentence = None;
    }
    if given.owner.is_some() || facts.owner.is_some() || old.attributes.has(Provenance::Imported) {
        facts.owner = given.owner.or(Some(Owner::Nobody));
    }
    if is_pinned(old) != is_pinned(new) {
        // It must win over the change that it undoes, also if that site's clock was ahead.
        facts.pin_changed_at = facts.pin_changed_at.map(|last| last.plus(1)).max(Some(tx.now));
    }
    facts
}

/// An old log can be imported today, so a repetition may be older than the last one.
fn restate(tx: &Transaction<'_>, old: &Memory, facts: &mut LineFacts, at: Millis) {
    facts.stated_at = Some(at.max(tx.rows().last_stated(old)));
}

fn is_pinned(memory: &Memory) -> bool {
    memory.attributes.placement() == Placement::Pinned
}
