//! An edit that meets a replacement from another site.
//!
//! While the link is down, Paris replaces "A seat costs 40" by a new note, and Tokyo edits the old one to "A seat costs 50". The two
//! changes are in different records, so both apply, and no search would find Tokyo's text. The replacement is therefore undone, and
//! its link becomes an open conflict between the two notes.
//!
//! Paris knows for certain that it had not seen the edit, because the text arrives afterwards. A link may lead only to Tokyo, so
//! Tokyo also acts if its own edit is later than the replacement. Both write the same values.

use super::capture::key_of;
use super::records::Records;
use crate::base::format::FormatVersion;
use crate::base::id::MemoryId;
use crate::federation::{RecordKey, RevisionId, Validity, Value};
use crate::graph::link::{Link, Resolution};
use crate::graph::memory::{ChangeReason, Memory};

impl Records<'_, '_> {
    /// For a memory that was replaced already when a peer changed its text.
    pub(super) fn settle_peers_edit(&mut self, id: MemoryId) {
        // An erasure at a peer rewords a memory too, and must not bring an outdated one back.
        let is_edit = !self.renewed.contains_key(&id);
        let is_replaced_here = self
            .newest_revision(RecordKey::Validity(id))
            .is_some_and(|closing| closing.site == self.state.site);
        if is_edit && is_replaced_here {
            self.undo_replacement(id);
        }
    }

    /// For a memory whose replacement has just arrived.
    pub(super) fn settle_own_edit(&mut self, id: MemoryId) {
        let rows = self.tx.rows();
        let (Some(memory), Some(closing)) = (rows.memory(id), self.newest_revision(RecordKey::Validity(id))) else {
            return;
        };
        // A peer's change of the text leaves a version with another reason.
        let versions = rows.versions(id, Memory::VERSIONS_KEPT_MAX as usize);
        let is_edited_later = versions.iter().any(|before| {
            before.version.saturating_add(1) == memory.text_version
                && before.reason == ChangeReason::Update
                && before.replaced_at > closing.stamp.wall
        });
        if is_edited_later && closing.site != self.state.site {
            self.undo_replacement(id);
        }
    }

    fn newest_revision(&self, key: RecordKey) -> Option<RevisionId> {
        Some(self.get(key)?.winner()?.id.clone())
    }

    fn undo_replacement(&mut self, id: MemoryId) {
        let rows = self.tx.rows();
        let Some(edited) = rows.memory(id).filter(|memory| memory.is_replaced(self.tx.now)) else {
            return;
        };
        if self.tx.format < FormatVersion::TENTH || edited.attributes.is_document() {
            return;
        }
        let Some(successor) = edited.superseded_by.and_then(|id| rows.resolved(id)) else {
            return;
        };
        let Some(link) = rows.conflict_between(successor.id, id).and_then(|id| rows.link(id)) else {
            return;
        };
        let (Some(of_link), Some(of_validity)) = (self.get(key_of(&link)), self.get(RecordKey::Validity(id))) else {
            return;
        };
        // The site that edited it has replaced it too, so nobody wants the edit, and the two successors are opposed instead.
        let closes = |value: &Value| matches!(value, Value::Validity(validity) if validity.superseded_by.is_some());
        if of_validity.heads.iter().filter(|head| closes(&head.value)).count() > 1 {
            return;
        }
        let later = rows.latest_successor(successor.id);
        let end_before = link
            .resolution
            .as_ref()
            .and_then(|decided| decided.loser_valid_to_before?);
        let reopened = Validity {
            to: end_before.filter(|to| *to > edited.valid_from),
            superseded_by: None,
            ..Validity::of(&edited)
        };
        // If the replacement is outdated itself, the choice is between the edit and what has replaced that.
        let resolution = Resolution {
            resolved: later.is_some(),
            ..Resolution::open()
        };
        let conflict = Link {
            resolution: Some(resolution),
            ..link
        };
        if let Some(later) = later {
            self.open_conflict(later.id.max(id), later.id.min(id), of_link.projects.clone());
        }
        self.write(of_validity.key, of_validity.projects, Value::Validity(reopened));
        self.write(of_link.key, of_link.projects, Value::of_link(conflict));
    }
}
