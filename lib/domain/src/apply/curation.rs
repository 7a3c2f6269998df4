//! Applies a curator's operations, and takes them back. Nothing here deletes an explicit memory.

use std::collections::BTreeMap;

use super::conflicts::{has_conflict, last_asserted, leads_to};
use super::policy::check_count;
use super::transaction::{Transaction, is_open};
use super::{duplicates, links, remember, removal, resolve};
use crate::base::format::FormatVersion;
use crate::base::id::{LinkId, MemoryId};
use crate::base::kind::{Confidence, Relationship};
use crate::base::scope::name_key;
use crate::base::time::Millis;
use crate::graph::attributes::{Attribute, Provenance};
use crate::graph::link::{Link, Resolution};
use crate::graph::memory::{ChangeReason, Memory};
use crate::graph::transcript::Turn;
use crate::state::command::ResolveConflict;
use crate::state::curation::{
    Curate, CuratedLink, NOTE, OPERATIONS_MAX, REPLACED, REWORDED, TAG, UndoCuration, is_by_curator, is_curated,
    is_extracted, is_only_curated, yields_to,
};
use crate::state::outcome::{Outcome, Rejection, Remembered, StoredMemory};
use crate::state::tables::{Row, TenantKey};

/// `reworded` is `None` in a command of format 3.
pub(super) fn apply_curate(
    tx: &mut Transaction<'_>,
    command: &Curate,
    reworded: Option<&[LinkId]>,
) -> Result<Outcome, Rejection> {
    let scope = &command.remember.scope;
    let project = scope.project_key();
    let counts = [
        command.remember.memories.len(),
        command.links.len(),
        command.retired.len(),
    ];
    check_count(
        "operations of one kind",
        counts.into_iter().max().unwrap_or(0),
        OPERATIONS_MAX,
    )?;
    let mut session = tx
        .rows()
        .session(&project, &scope.session_id)
        .ok_or_else(|| Rejection::NotFound {
            what: "session",
            id: scope.session_id.clone(),
        })?;
    if command.progress.is_some_and(|(from, _)| from != session.curated_turns) {
        return Ok(Outcome::AlreadyExtracted);
    }
    let turns = super::handoff::stored_turns(tx, &command.turns, scope)?;
    let texts: Vec<&str> = turns.iter().map(|turn| turn.text.as_str()).collect();
    remember::check_memories(tx, &command.remember, &texts)?;

    tx.scope = scope.clone();
    let is_of_turns = |id: &&MemoryId| turns.iter().any(|turn| turn.memories.contains(id));
    let mut done = Remembered {
        turns: Vec::new(),
        memories: add(tx, command, &turns),
        links: Vec::new(),
        conflicts: Vec::new(),
        first_use_of_project: false,
    };
    let given = command.remember.memories.iter().map(|new| new.id);
    let ids: BTreeMap<MemoryId, MemoryId> = given.zip(done.memories.iter().map(|stored| stored.id)).collect();
    let read_until = turns.iter().map(|turn| turn.observed_at).max().unwrap_or_default();
    for link in &command.links {
        let end = |id: MemoryId| {
            let memory = tx.rows().resolved(*ids.get(&id).unwrap_or(&id));
            memory.filter(|memory| memory.scope.project_key() == project)
        };
        let has_rival = |target: &Memory| link.relationship.is_conflict() && rival_of(tx, target.id).is_some();
        let source = end(link.source).filter(|source| is_open(source, tx.now));
        let target = end(link.target).filter(|target| is_open(target, tx.now) || has_rival(target));
        if let Some(ends) = source.zip(target) {
            let rewords = reworded.map(|links| links.contains(&link.id));
            let made = add_link(tx, command, (link, rewords), ends, read_until);
            let is_conflict = |id: &LinkId| tx.rows().link(*id).is_some_and(|link| link.is_open_conflict());
            done.conflicts.extend(made.filter(is_conflict));
            done.links.extend(made);
        }
    }
    for id in command.retired.iter().filter(is_of_turns) {
        retire(tx, *id);
    }
    if let Some((_, to)) = command.progress {
        session.curated_turns = to.min(session.turn_count);
        tx.put(
            TenantKey::Session(project, scope.session_id.clone()),
            Row::Session(session),
        );
    }
    Ok(Outcome::Remembered(Box::new(done)))
}

/// Nothing is merged, because a merge could not be undone. A duplicate that was extracted from these turns is retired, and any other stands for the new
/// memory.
fn add(tx: &mut Transaction<'_>, command: &Curate, turns: &[Turn]) -> Vec<StoredMemory> {
    let (write, project) = (&command.remember, command.remember.scope.project_key());
    let (mut all, mut quoting) = (Vec::new(), write.clone());
    quoting.memories.clear();
    for new in &write.memories {
        let is_of_turns =
            |twin: &Memory| twin.evidence_count <= 1 && turns.iter().any(|turn| turn.memories.contains(&twin.id));
        if let Some(twin) = duplicates::find(tx, &project, new).filter(|twin| is_of_turns(&twin.memory)) {
            retire(tx, twin.memory.id);
        }
        if let Some(found) = duplicates::find(tx, &project, new) {
            all.push(StoredMemory {
                id: found.memory.id,
                merged: Some(found.reason),
                similarity_thousandths: found.similarity_thousandths,
                alias_added: false,
                aliases_full: false,
            });
            continue;
        }
        let mut evidence = remember::evidence_of(tx, write, new, turns);
        // So that erasing the person who said it reaches the memory.
        let said = evidence
            .turn
            .as_ref()
            .and_then(|span| turns.iter().find(|turn| turn.id == span.turn));
        if let Some(turn) = said {
            (evidence.author, evidence.scope) = (turn.author.clone(), turn.scope.clone());
        }
        quoting.memories.push(new.clone());
        all.push(remember::insert(tx, write, new, &project, evidence));
    }
    let created: Vec<StoredMemory> = all.iter().filter(|stored| stored.merged.is_none()).cloned().collect();
    remember::note_memories_at_turns(tx, &quoting, turns, &created);
    all
}

fn retire(tx: &mut Transaction<'_>, id: MemoryId) {
    let is_fragment = |memory: &Memory| is_extracted(memory) && !is_curated(memory) && is_open(memory, tx.now);
    if let Some(old) = tx.rows().memory(id).filter(is_fragment) {
        removal::retire_note(tx, old);
    }
}

/// What somebody has put in place of a memory while the model was thinking. One command may split a note into several.
fn rival_of(tx: &Transaction<'_>, id: MemoryId) -> Option<Memory> {
    let successor = tx.rows().latest_successor(id);
    successor.filter(|other| tx.format >= FormatVersion::TENTH && other.recorded_at != tx.now)
}

fn add_link(
    tx: &mut Transaction<'_>,
    command: &Curate,
    (link, mut rewords): (&CuratedLink, Option<bool>),
    (mut source, mut target): (Memory, Memory),
    read_until: Millis,
) -> Option<LinkId> {
    let mut relationship = link.relationship;
    if relationship.is_conflict() {
        // Only the curator's own memory can win or lose by its word.
        if !is_curated(&source) || has_conflict(tx, source.id, target.id) {
            return None;
        }
        let yields = tx.format >= FormatVersion::TENTH
            && relationship == Relationship::Updates
            && yields_to(&target, &source)
            && last_asserted(tx, &target) <= read_until;
        if let Some(rival) = rival_of(tx, target.id) {
            if !is_open(&rival, tx.now) || has_conflict(tx, source.id, rival.id) {
                return None;
            }
            (target, relationship) = (rival, Relationship::Contradicts);
        } else if !is_extracted(&target) && !is_curated(&target) && !yields {
            relationship = Relationship::Contradicts;
        } else if last_asserted(tx, &target) > read_until {
            // An old conversation does not replace what was said after it.
            std::mem::swap(&mut source, &mut target);
            rewords = rewords.map(|_| false);
        }
    }
    let is_cycle = relationship == Relationship::Updates && leads_to(tx, target.id, source.id);
    let is_taken = tx.rows().link(link.id).is_some() || tx.rows().link_of(source.id, relationship, target.id).is_some();
    if source.id == target.id || is_cycle || is_taken || links::is_full(tx, source.id) || links::is_full(tx, target.id)
    {
        return None;
    }
    tx.insert_link(Link {
        id: link.id,
        source: source.id,
        target: target.id,
        relationship,
        weight_thousandths: 1_000,
        confidence: Confidence::Inferred,
        origin: command.remember.origin,
        reason: TAG.to_owned(),
        shared_terms: Vec::new(),
        author: tx.principal.clone(),
        created_at: tx.now,
        version: 1,
        resolution: relationship.is_conflict().then(Resolution::open),
    });
    if relationship == Relationship::Updates {
        let resolution = ResolveConflict {
            tenant: command.remember.tenant.clone(),
            link: link.id,
            winner: Some(source.id),
            note: rewords
                .map_or(NOTE, |rewords| if rewords { REWORDED } else { REPLACED })
                .to_owned(),
            valid_to: Some(source.valid_from.min(tx.now)).filter(|end| *end > target.valid_from),
        };
        resolve::apply_resolve(tx, &resolution).ok()?;
    }
    Some(link.id)
}

pub(super) fn apply_undo(tx: &mut Transaction<'_>, command: &UndoCuration) -> Result<Outcome, Rejection> {
    check_count(
        "items to undo",
        command.memories.len().max(command.sessions.len()),
        OPERATIONS_MAX,
    )?;
    let project = name_key(&command.project);
    for id in &command.memories {
        if tx
            .rows()
            .memory(*id)
            .is_some_and(|memory| memory.scope.project_key() == project)
        {
            undo(tx, *id);
        }
    }
    for name in &command.sessions {
        if let Some(mut session) = tx.rows().session(&project, name) {
            session.curated_turns = 0;
            tx.put(TenantKey::Session(project.clone(), name.clone()), Row::Session(session));
        }
    }
    Ok(Outcome::Done)
}

fn undo(tx: &mut Transaction<'_>, id: MemoryId) -> Option<()> {
    let format = tx.format;
    let is_curators = |note: &str| note == NOTE || (format >= FormatVersion::FOURTH && is_by_curator(note));
    let goes = is_only_curated(&tx.rows().memory(id)?);
    for link in tx.rows().links_at(id, Memory::LINKS_MAX as usize) {
        // A person who has confirmed or resolved a link has made it their own.
        let resolution = link.resolution.as_ref().filter(|resolution| resolution.resolved);
        if link.reason == TAG
            && link.confidence != Confidence::Explicit
            && resolution.is_none_or(|by| is_curators(&by.note))
        {
            let is_kept = resolution.is_some() && !goes && link.source != id;
            if !is_kept {
                resolution.inspect(|resolution| removal::undo_resolution(tx, &link, resolution));
                let current = tx.rows().link(link.id)?;
                tx.cut_link(&current);
            }
        }
    }
    let memory = tx.rows().memory(id)?;
    let mut restored = memory.clone();
    if goes {
        removal::delete_memory(tx, &memory);
    } else if is_curated(&memory) {
        restored.attributes.remove(&Attribute::Origin(Provenance::Curated));
        tx.change_memory(&memory, restored, ChangeReason::Update);
    } else {
        restored.valid_to = tx.rows().before_retirement(&memory)?.valid_to;
        tx.change_memory(&memory, restored, ChangeReason::Reopen);
    }
    Some(())
}
