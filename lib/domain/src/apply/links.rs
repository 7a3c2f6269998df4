//! Links that somebody draws.

use super::conflicts::leads_to;
use super::removal;
use super::transaction::Transaction;
use crate::base::id::{LinkId, MemoryId};
use crate::base::kind::{Confidence, Origin, Relationship};
use crate::graph::link::{Link, Resolution};
use crate::graph::memory::Memory;
use crate::state::command::{StoreLink, UpdateLink};
use crate::state::outcome::{Outcome, Rejection};

pub(super) fn apply_store_link(tx: &mut Transaction<'_>, command: &StoreLink) -> Result<Outcome, Rejection> {
    let relationship = command.relationship;
    let end = |given: MemoryId| {
        tx.rows()
            .resolved(given)
            .map(|memory| memory.id)
            .ok_or_else(|| Rejection::NotFound {
                what: "memory",
                id: given.to_string(),
            })
    };
    let (source, target) = (end(command.source)?, end(command.target)?);
    if source == target {
        return Err(Rejection::Invalid {
            field: "target_id",
            why: "a memory cannot be linked to itself".to_owned(),
        });
    }
    let weight_thousandths = command.weight_thousandths.min(1_000);
    if let Some(there) = tx.rows().link_of(source, relationship, target) {
        let id = there.id;
        confirm(tx, &there, weight_thousandths);
        return Ok(Outcome::LinkStored { id, created: false });
    }
    if relationship == Relationship::Updates && leads_to(tx, target, source) {
        return Err(Rejection::Invalid {
            field: "relationship",
            why: "this would close a cycle of 'updates' links: the target already replaces the source".to_owned(),
        });
    }
    for end in [source, target] {
        if is_full(tx, end) {
            let why = format!(
                "memory {end} has {} links, the most that one memory may have",
                Memory::LINKS_MAX
            );
            return Err(Rejection::LimitExceeded { why });
        }
    }
    tx.insert_link(Link {
        id: command.id,
        source,
        target,
        relationship,
        weight_thousandths,
        confidence: Confidence::Explicit,
        origin: Origin::Manual,
        reason: String::new(),
        shared_terms: Vec::new(),
        author: tx.principal.clone(),
        created_at: tx.now,
        version: 1,
        resolution: relationship.is_conflict().then(Resolution::open),
    });
    Ok(Outcome::LinkStored {
        id: command.id,
        created: true,
    })
}

/// Gives a link another weight. Whoever does so has looked at it, which makes it explicit, as drawing it again does.
pub(super) fn apply_update_link(tx: &mut Transaction<'_>, command: &UpdateLink) -> Result<Outcome, Rejection> {
    let id = command.id;
    let Some(there) = tx.rows().link(id) else {
        return Err(Rejection::NotFound {
            what: "link",
            id: id.to_string(),
        });
    };
    check_version(&there, command.expected_version)?;
    confirm(tx, &there, command.weight_thousandths.min(1_000));
    Ok(Outcome::LinkStored { id, created: false })
}

/// Erases a link; what a resolution did to its ends stays. Repeating it is harmless.
pub(super) fn apply_delete_link(
    tx: &mut Transaction<'_>,
    id: LinkId,
    expected_version: Option<u32>,
) -> Result<Outcome, Rejection> {
    let found = tx.rows().link(id);
    let deleted = found.is_some();
    if let Some(link) = found {
        check_version(&link, expected_version)?;
        removal::record_link(tx, &link, false);
        tx.cut_link(&link);
    }
    Ok(Outcome::LinkDeleted { id, deleted })
}

fn check_version(link: &Link, expected: Option<u32>) -> Result<(), Rejection> {
    match expected {
        Some(expected) if expected != link.version => Err(Rejection::VersionConflict { current: link.version }),
        _ => Ok(()),
    }
}

/// A link that somebody stands for, with this weight; nothing is written where it says so already.
fn confirm(tx: &mut Transaction<'_>, there: &Link, weight_thousandths: u32) {
    if there.confidence == Confidence::Explicit && there.weight_thousandths == weight_thousandths {
        return;
    }
    let raised = Link {
        confidence: Confidence::Explicit,
        weight_thousandths,
        ..there.clone()
    };
    tx.change_link(there, raised);
}

pub(super) fn is_full(tx: &Transaction<'_>, memory: MemoryId) -> bool {
    tx.rows()
        .memory(memory)
        .is_some_and(|memory| memory.link_count >= Memory::LINKS_MAX)
}
