//! Keeps erased text out of a restore.
//!
//! The text of an erasure is stored nowhere. But an erasure searches the live rows, their versions and the trash, so what was
//! there at that time and survived it is clean. What had left the tenant before was never searched, and does not return.

use std::collections::BTreeSet;

use crate::base::id::{ErasedId, MemoryId};
use crate::base::scope::name_key;
use crate::base::time::Millis;
use crate::graph::link::Link;
use crate::graph::memory::Vector;
use crate::graph::record::{MemoryRecord, Record};
use crate::graph::removal::RemovedKind;
use crate::graph::transcript::Session;
use crate::state::recovery::{Difference, RestorePage};
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

/// The memories and turns that a page has lost.
#[derive(Debug, Default)]
pub struct Screened {
    pub erased: Vec<(RemovedKind, ErasedId)>,
    /// They were gone when an erasure searched the tenant, so they may have its text.
    pub unsearched: Vec<(RemovedKind, ErasedId)>,
    /// Items that return without a field, or with its present value, for the same reason.
    pub trimmed: u64,
}

pub fn screen(rows: TenantRows<'_>, page: &mut RestorePage) -> Screened {
    let searched_at = Some(rows.retention().unmarked_until()).filter(|at| *at > page.searched_at);
    let mut screen = Screen {
        rows,
        searched_at,
        report: Screened::default(),
    };
    page.contents.retain_mut(|difference| screen.admits(difference));
    screen.report
}

struct Screen<'a> {
    rows: TenantRows<'a>,
    /// The last search, if the backup is older.
    searched_at: Option<Millis>,
    report: Screened,
}

impl Screen<'_> {
    /// Reads from the live rows, or else from the trash.
    fn present<T>(&self, read: impl Fn(TenantRows<'_>) -> Option<T>) -> Option<T> {
        read(self.rows).or_else(|| self.rows.in_trash(read))
    }

    /// Whether an item that is not live was searched in this version.
    fn was_searched(&self, id: impl Into<ErasedId>, version: u32) -> bool {
        self.searched_at.is_none_or(|searched| {
            let removal = self.rows.removal(id);
            removal
                .is_some_and(|removal| removal.version == version && removal.gone_at.is_none_or(|gone| gone > searched))
        })
    }

    /// Whether the tenant ever had this memory. Its erasures say nothing about any other.
    fn knows(&self, id: MemoryId) -> bool {
        self.rows.resolved(id).is_some() || self.rows.tombstone(self.rows.follow(id)).is_some()
    }

    fn is_erased(&self, id: MemoryId) -> bool {
        self.rows.was_erased(id) || self.rows.was_erased(self.rows.follow(id))
    }

    fn is_in_erased_project(&self, project: &str) -> bool {
        self.rows.is_erased(ErasedId::of_project(&name_key(project)))
    }

    fn admits(&mut self, difference: &mut Difference) -> bool {
        let id = difference.id();
        let (kind, is_erased, is_searched) = match difference {
            Difference::Put(Record::Memory(record), vector) => {
                let is_erased = self.is_erased(record.memory.id);
                (
                    RemovedKind::Memory,
                    is_erased,
                    !is_erased && self.memory(record, vector),
                )
            }
            Difference::Put(Record::Turn(turn, _), _) => {
                let is_gone = self.rows.is_erased(id) && self.rows.trash_entry(id).is_none();
                let is_erased = self.rows.was_erased(id) || (is_gone && self.is_in_erased_project(&turn.scope.project));
                (RemovedKind::Turn, is_erased, !is_gone || self.was_searched(id, 0))
            }
            Difference::Put(Record::Session(session), _) => return self.session(session),
            Difference::Put(Record::Link(link), _) => return self.link(link),
            Difference::Version(memory, version) => {
                let key = TenantKey::Version(*memory, version.version);
                if let Some(Row::Version(present)) = self.present(|rows| rows.get(key.clone())) {
                    *version = present;
                    return true;
                }
                return !self.is_erased(*memory)
                    && !self.lost_history(*memory, version.version)
                    && (self.searched_at.is_none() || !self.knows(*memory));
            }
            Difference::Put(Record::Tombstone(memory, tombstone), _) => {
                // The name of its project may have been erased.
                self.rows
                    .tombstone(*memory)
                    .into_iter()
                    .for_each(|present| *tombstone = present);
                return true;
            }
            Difference::Put(Record::Redirect(_), _) => return true,
            Difference::Remove(..) => return false,
        };
        if is_erased {
            self.report.erased.push((kind, id));
        } else if !is_searched {
            self.report.unsearched.push((kind, id));
        }
        !is_erased && is_searched
    }

    fn lost_history(&self, id: MemoryId, version: u32) -> bool {
        self.rows.is_erased(ErasedId::of_edited_version(id, version))
    }

    /// A session without a title gets one from the first turn that returns.
    fn session(&self, session: &mut Session) -> bool {
        let present = self.present(|rows| rows.session(&name_key(&session.project), &session.session_id));
        match present {
            Some(present) => session.title = present.title,
            None if self.rows.is_erased(session.removal_id()) => {
                session.title.clear();
                return self.was_searched(session.removal_id(), 0) && !self.is_in_erased_project(&session.project);
            }
            None => return !self.is_in_erased_project(&session.project),
        }
        true
    }

    fn memory(&mut self, record: &mut MemoryRecord, vector: &mut Option<Vector>) -> bool {
        let (rows, id) = (self.rows, record.memory.id);
        let lost_history = self.lost_history(id, record.memory.version);
        let needs_proof = lost_history || (self.searched_at.is_some() && self.knows(id));
        let live = if needs_proof {
            rows.evidence(id, usize::MAX)
        } else {
            Vec::new()
        };
        record.evidence.retain(|(_, one)| {
            let is_clean = |id| live.iter().any(|(_, live)| live.id == id) || self.was_searched(id, 0);
            !rows.evidence_lineage(one.id).any(|id| rows.was_erased(id))
                && one.turn.as_ref().is_none_or(|span| !rows.was_erased(span.turn))
                && (!needs_proof || rows.evidence_lineage(one.id).any(is_clean))
        });
        if !needs_proof {
            return true;
        }
        let Some((present, versions)) = self.present(|rows| Some((rows.memory(id)?, rows.versions(id, usize::MAX))))
        else {
            return !lost_history && rows.redirect(id).is_none() && self.was_searched(id, record.memory.version);
        };
        let earlier = versions.iter().flat_map(crate::query::erasure::residue::of_version);
        let clean: BTreeSet<&str> = crate::query::erasure::residue::of_memory(&present)
            .chain(earlier)
            .chain([""])
            .collect();
        let (before, memory) = (record.memory.clone(), &mut record.memory);
        if !clean.contains(memory.label.as_str()) || !clean.contains(memory.content.as_str()) {
            (*memory, *vector) = (present.clone(), None);
        }
        for (field, present) in [
            (&mut memory.metadata, &present.metadata),
            (&mut memory.source_prompt, &present.source_prompt),
        ] {
            if !clean.contains(field.as_str()) {
                field.clone_from(present);
            }
        }
        memory.tags.retain(|tag| clean.contains(tag.as_str()));
        memory.aliases.retain(|alias| clean.contains(alias.text.as_str()));
        self.report.trimmed += u64::from(*memory != before);
        true
    }

    fn link(&mut self, link: &mut Link) -> bool {
        // Only an erasure ever marked a link.
        if self.rows.is_erased(link.id)
            || self.rows.was_erased(link.id)
            || self.is_erased(link.source)
            || self.is_erased(link.target)
        {
            return false;
        }
        let present = self.present(|rows| rows.link(link.id));
        let is_clean = match &present {
            Some(_) => self.searched_at.is_none(),
            // A peer does not say whether it deleted a link or erased it.
            None if self
                .rows
                .removal(link.id)
                .is_some_and(|removal| !removal.site.is_empty()) =>
            {
                false
            }
            None => !self.knows(link.source) || self.was_searched(link.id, link.version),
        };
        if !is_clean {
            let before = link.clone();
            let note = present
                .as_ref()
                .and_then(|present| Some(present.resolution.as_ref()?.note.clone()));
            if let Some(resolution) = link
                .resolution
                .as_mut()
                .filter(|resolution| Some(&resolution.note) != note.as_ref())
            {
                resolution.note.clear();
            }
            (link.reason, link.shared_terms) = present
                .map(|present| (present.reason, present.shared_terms))
                .unwrap_or_default();
            self.report.trimmed += u64::from(*link != before);
        }
        true
    }
}
