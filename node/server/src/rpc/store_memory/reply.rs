//! What a writer is told after the write: the stored memory, what it replaced, and its neighbours.

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_domain::state::outcome::Remembered;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::{PossibleDuplicate, StoreMemoryReply};
use waggle_recall::briefing::Effort;

use super::{Meaning, possible, stored_view};
use crate::call::Call;
use crate::plan::Near;
use crate::rpc::{lines, views};

/// A committed write, with what was found out around it.
pub(super) struct CommittedWrite {
    pub(super) scope: Scope,
    pub(super) remembered: Box<Remembered>,
    /// The memories that the caller asked to replace.
    pub(super) replaced: Vec<MemoryId>,
    /// The IDs of those that are now closed.
    pub(super) superseded: Vec<Vec<u8>>,
    /// Similar memories, from before the write.
    pub(super) near: Vec<Near>,
    pub(super) possibly_outdated: Vec<PossibleDuplicate>,
    pub(super) privacy: crate::rpc::forget::Privacy,
    /// `None` if the search for them failed.
    pub(super) nearest: Option<lines::Neighbours>,
}

impl CommittedWrite {
    /// Lists the current lines that are nearest to the stored one, so that the writer can supersede one.
    pub(super) async fn list_nearest(&mut self, call: &Call, mut meaning: Meaning, effort: Effort) {
        let Some(stored) = self.remembered.memories.first() else {
            return;
        };
        // A repetition with `supersedes` answers the list that the first write gave.
        if stored.merged.is_some() && !self.replaced.is_empty() {
            return;
        }
        if effort == Effort::Thorough {
            meaning.complete(call).await;
        } else if meaning.vector.is_none() || !call.is_warm_for_write(&self.scope.project_key()).await.unwrap_or(false)
        {
            // A program that writes faster than the model embeds must not be slowed down to that pace.
            return;
        }
        let nearest = lines::nearest(
            call,
            self.scope.clone(),
            stored.id,
            meaning.vector,
            self.replaced.clone(),
            effort,
        );
        self.nearest = Box::pin(nearest).await;
    }

    pub(super) fn reply(&self, rows: TenantRows<'_>, now: Millis) -> StoreMemoryReply {
        let remembered = &self.remembered;
        let stored = remembered.memories.first();
        let mut replaced = Vec::new();
        for id in &self.replaced {
            if self.is_superseded(*id)
                && let Some(memory) = rows.memory(*id)
            {
                replaced.push(lines::view(rows, &memory, now));
            }
        }
        let mut possible_duplicates = Vec::new();
        for near in &self.near {
            let is_itself = stored.is_some_and(|stored| stored.id == near.memory.id);
            if !is_itself && !self.is_superseded(near.memory.id) {
                possible_duplicates.push(possible(near));
            }
        }
        let scope_note = if remembered.first_use_of_project {
            views::scope_note(rows, &self.scope.project)
        } else {
            String::new()
        };
        let nearest = self.nearest.clone().unwrap_or_default();
        StoreMemoryReply {
            superseded: self.superseded.clone(),
            nearest: nearest.lines,
            is_nearest_by_keywords: nearest.is_by_keywords,
            is_nearest_unknown: self.nearest.is_none(),
            replaced,
            possibly_outdated: self.possibly_outdated.clone(),
            transcript_id: remembered
                .turns
                .first()
                .map(|id| id.bytes().to_vec())
                .unwrap_or_default(),
            stored: stored.and_then(|stored| stored_view(rows, stored, now)),
            conflicts: views::links(rows, &remembered.conflicts),
            possible_duplicates,
            scope_note,
            rivals: Vec::new(),
            has_hidden_words: self.privacy.has_hidden_words,
            lacks_request: self.privacy.lacks_request,
        }
    }

    fn is_superseded(&self, id: MemoryId) -> bool {
        self.superseded.contains(&id.bytes().to_vec())
    }
}
