//! Keeps erased text out of a backup or an undo that an erasure has not searched. The erasure did search the live rows and the
//! trash, so what those had is clean. Apply screens the undo, so a change needs a new format.

use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, MemoryId, Principal};
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::{Scope, name_key};
use crate::base::time::Millis;
use crate::federation::RecordKey;
use crate::governance::erasure::record::{Name, SelectorKind};
use crate::graph::attributes::{Annotated, Provenance, extension, is_bookkeeping};
use crate::graph::link::Link;
use crate::graph::memory::{Evidence, Vector};
use crate::graph::record::{MemoryRecord, Record};
use crate::graph::removal::{RemovalCause, RemovedKind};
use crate::graph::section::{Presence, SectionRecord};
use crate::graph::transcript::Session;
use crate::query::erasure::contribution::NOBODY;
use crate::query::erasure::records::{ErasedNames, stored_at};
use crate::query::ownership::{Act, Source};
use crate::state::curation::TAG;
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

/// For a backup on which no erasure was repeated.
pub fn screen(rows: TenantRows<'_>, page: &mut RestorePage) -> Screened {
    let here = rows
        .retention()
        .unmarked_until()
        .max(rows.last_erasure(SelectorKind::Name));
    let [here, at_peers] =
        [here, rows.last_erasure(SelectorKind::PeerText)].map(|at| Some(at).filter(|at| *at > page.searched_at));
    screen_since(rows, page, here, at_peers)
}

/// The times are those of the last erasures that were not repeated on the backup. A peer's counts only for shared items.
pub fn screen_since(
    rows: TenantRows<'_>,
    page: &mut RestorePage,
    here: Option<Millis>,
    at_peers: Option<Millis>,
) -> Screened {
    let mut screen = Screen {
        rows,
        searched_at: here,
        report: Screened::default(),
    };
    page.contents.retain_mut(|difference| {
        screen.searched_at = here.max(at_peers.filter(|_| is_shared(rows, difference)));
        screen.admits(difference)
    });
    screen.report
}

fn is_shared(rows: TenantRows<'_>, difference: &Difference) -> bool {
    let key = match difference {
        Difference::Put(Record::Turn(turn, _), _) => RecordKey::Turn(turn.id),
        Difference::Put(Record::Link(link), _) => super::link_key(link),
        _ => RecordKey::Memory(MemoryId::from_bytes(difference.id().bytes())),
    };
    rows.record(key).is_some()
}

/// Takes out of one difference of the undo what an erasure may have meant. `names` has those that it recorded just now.
pub(crate) fn keeps_in_undo(
    rows: TenantRows<'_>,
    kind: SelectorKind,
    names: Option<&ErasedNames<'_>>,
    difference: &mut Difference,
) -> bool {
    let mut screen = Screen {
        rows,
        searched_at: None,
        report: Screened::default(),
    };
    // A peer's erasure names nobody here, and only its evidence shows what it meant.
    let has_erased_source = matches!(difference, Difference::Put(Record::Memory(record), _)
        if record.evidence.iter().any(|(_, one)| rows.was_erased(one.id)));
    if matches!(difference, Difference::Put(Record::Memory(record), _) if has_erased_edit(rows, record)) {
        return false;
    }
    let is_suspect = match (names, &mut *difference) {
        (_, Difference::Remove(..)) => return true,
        _ if kind == SelectorKind::Text => true,
        (_, difference) if kind == SelectorKind::PeerText => is_shared(rows, difference),
        (Some(names), Difference::Put(Record::Memory(record), _)) => {
            let (id, is_touched) = (record.memory.id, names.touch(record));
            // An edit outlives the session that its evidence names.
            for (_, edit) in record
                .evidence
                .iter_mut()
                .filter(|(_, one)| is_touched && one.id.act() == Some(Act::Edit))
            {
                edit.scope.session_id.clear();
            }
            record
                .evidence
                .retain(|(_, one)| !names.cover(&one.scope, &one.author, stored_at(one)));
            // After an earlier erasure, the record may have a text without the evidence that names its writer.
            let was_cleaned = || {
                let versions = rows.live_or_trashed(|rows| Some(rows.versions(rows.memory(id)?.id, usize::MAX)));
                match versions {
                    Some(versions) => versions.iter().any(|version| version.replaced_by.0 == NOBODY),
                    None => rows.tombstone(id).is_some() && !has_writer(record),
                }
            };
            is_touched || record.memory.attributes.has(Provenance::Curated) || was_cleaned()
        }
        (Some(names), Difference::Put(Record::Turn(turn, _), _)) => names.cover(&turn.scope, &turn.author, Millis(0)),
        (Some(names), Difference::Put(Record::Link(link), _)) => {
            let resolver = link.resolution.iter().flat_map(|resolution| &resolution.by);
            resolver
                .chain([&link.author])
                .any(|author| names.has_author(author, Millis(0)))
                || screen
                    .rows
                    .live_or_trashed(|rows| rows.link(link.id))
                    .is_none_or(|present| present.reason != link.reason || present.shared_terms != link.shared_terms)
        }
        (Some(names), Difference::Put(Record::Session(session), _)) => {
            let scope = Scope {
                project: session.project.clone(),
                session_id: session.session_id.clone(),
                ..Scope::default()
            };
            return !names.cover(&scope, &Principal(String::new()), Millis(0)) && screen.session(session);
        }
        // It does not say who wrote its text.
        (Some(_), Difference::Version(..)) => true,
        _ => false,
    };
    screen.searched_at = (is_suspect || has_erased_source).then_some(Millis(i64::MAX));
    screen.admits(difference)
}

/// Whether a record's evidence accounts for its text.
fn has_writer(record: &MemoryRecord) -> bool {
    let mut sources = record.evidence.iter().map(|(_, one)| Source::edit(one.clone()));
    record.memory.text_version == 1 || sources.any(|one| one.quotes(&record.memory.content))
}

/// Whether all the evidence of a record's text has been erased.
fn has_erased_text(rows: TenantRows<'_>, record: &MemoryRecord) -> bool {
    let writers = record.evidence.iter().map(|(_, one)| Source::edit(one.clone()));
    let mut writers = writers
        .filter(|one| one.quotes(&record.memory.content) && one.evidence.id.act() != Some(Act::Annotation))
        .peekable();
    writers.peek().is_some() && writers.all(|one| rows.was_erased(one.evidence.id))
}

/// Whether the text is that of an erased edit, although the memory still has it: the erasing peer had no earlier wording.
fn has_erased_edit(rows: TenantRows<'_>, record: &MemoryRecord) -> bool {
    let memory = &record.memory;
    has_erased_text(rows, record)
        && rows
            .memory(memory.id)
            .is_some_and(|present| present.content == memory.content)
}

struct Screen<'a> {
    rows: TenantRows<'a>,
    /// The last search, if the backup is older.
    searched_at: Option<Millis>,
    report: Screened,
}

impl Screen<'_> {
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
        self.rows.fate(id).was_stored()
    }

    fn is_erased(&self, id: MemoryId) -> bool {
        self.rows.was_erased(id) || self.rows.was_erased(self.rows.follow(id))
    }

    /// Whether this site dropped a memory from its trash because a peer erased all that it rested on.
    fn went_with_peers_erasure(&self, record: &MemoryRecord) -> bool {
        let (rows, memory) = (self.rows, &record.memory);
        self.lost_history(memory.id, memory.version)
            && !record.evidence.is_empty()
            && record.evidence.iter().all(|(_, one)| rows.was_erased(one.id))
            && rows.live_or_trashed(|rows| rows.memory(memory.id)).is_none()
    }

    fn was_evicted(&self, id: impl Into<ErasedId>) -> bool {
        self.rows
            .removal(id)
            .is_some_and(|removal| removal.cause == RemovalCause::Evicted)
    }

    fn is_in_erased_project(&self, project: &str) -> bool {
        let key = name_key(project);
        // An erasure with a record was repeated on the backup if it is the later of the two, or else counts as a search.
        let is_recorded = || {
            ErasedNames::of(self.rows, Millis(0)).is_some_and(|names| names.has(&Name::Project(key.clone()), Millis(0)))
        };
        self.rows.has_flag(RemovalFlag::ProjectErased(&key)) && (self.searched_at.is_some() || !is_recorded())
    }

    fn admits(&mut self, difference: &mut Difference) -> bool {
        let id = difference.id();
        let (kind, is_erased, is_searched) = match difference {
            Difference::Put(Record::Memory(record), vector) => {
                let is_erased = self.is_erased(record.memory.id) || self.went_with_peers_erasure(record);
                (
                    RemovedKind::Memory,
                    is_erased,
                    !is_erased && self.memory(record, vector),
                )
            }
            Difference::Put(Record::Turn(turn, _), _) => {
                let is_gone = self.rows.has_flag(RemovalFlag::gone(id)) && self.rows.trash_entry(id).is_none();
                let is_erased = self.rows.was_erased(id) || (is_gone && self.is_in_erased_project(&turn.scope.project));
                (RemovedKind::Turn, is_erased, !is_gone || self.was_searched(id, 0))
            }
            Difference::Put(Record::Session(session), _) => return self.session(session),
            Difference::Put(Record::Link(link), _) => return self.link(link),
            Difference::Version(memory, version) => {
                let key = TenantKey::Version(*memory, version.version);
                if let Some(Row::Version(present)) = self.rows.live_or_trashed(|rows| rows.get(key.clone())) {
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
            Difference::Hide(passages) => return !self.rows.was_erased(passages.turn),
            Difference::HideSpans(hidden) => return !self.rows.was_erased(hidden.turn),
            Difference::Section(record) => {
                self.section(record);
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

    /// If the backup's memory does not return, its row must say why, or an import into a copy would store its text again.
    fn section(&self, record: &mut SectionRecord) {
        let id = record.key.memory;
        if self.is_erased(id) {
            if record.row.presence == Presence::Live {
                record.row.presence = Presence::Gone;
            }
            record.is_erased = true;
            record.parts = self.rows.erased_parts(self.rows.follow(id)).or(record.parts.take());
        } else if record.row.presence == Presence::Live
            && self.searched_at.is_some_and(|at| self.rows.is_unsearched(id, at))
        {
            record.row.presence = Presence::Held;
        }
    }

    fn lost_history(&self, id: MemoryId, version: u32) -> bool {
        self.rows.has_flag(RemovalFlag::VersionErased(id, version))
    }

    /// A session without a title gets one from the first turn that returns.
    fn session(&self, session: &mut Session) -> bool {
        let present = self
            .rows
            .live_or_trashed(|rows| rows.session(&name_key(&session.project), &session.session_id));
        match present {
            Some(present) if present.title != session.title => session.title.clear(),
            Some(_) => {}
            None if self.rows.has_flag_key(session.removal_id()) => {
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
        // An erasure that was repeated on the backup has already taken that evidence.
        let is_annotation = |(_, one): &(u32, Evidence)| one.id.act() == Some(Act::Annotation);
        let was_erased = lost_history && (has_erased_text(rows, record) || record.evidence.iter().all(is_annotation));
        let live = if needs_proof {
            rows.evidence(id, usize::MAX)
        } else {
            Vec::new()
        };
        record.evidence.retain(|(_, one)| {
            let is_clean = |id| live.iter().any(|(_, live)| live.id == id) || self.was_searched(id, 0);
            !rows
                .evidence_lineage(one.id)
                .any(|id| rows.was_erased(id) || self.was_evicted(id))
                && one.turn.as_ref().is_none_or(|span| !rows.was_erased(span.turn))
                && (!needs_proof || rows.evidence_lineage(one.id).any(is_clean))
        });
        if !needs_proof {
            return true;
        }
        let Some((present, versions)) = self
            .rows
            .live_or_trashed(|rows| Some((rows.memory(id)?, rows.versions(id, usize::MAX))))
        else {
            return !lost_history && rows.redirect(id).is_none() && self.was_searched(id, record.memory.version);
        };
        let mut clean = crate::query::erasure::residue::texts(&present, &versions);
        // Format 6 takes a later peer's facts for tags.
        let mut known = present.stored_tags();
        known.extend(versions.iter().flat_map(Annotated::stored_tags));
        clean.extend(known.iter().map(|tag| extension::text(tag)));
        let has_facts = rows.format() >= FormatVersion::SEVENTH;
        let (before, memory) = (record.memory.clone(), &mut record.memory);
        if !clean.contains(memory.label.as_str()) || !clean.contains(memory.content.as_str()) {
            (*memory, *vector) = (present.clone(), None);
            // Only its evidence says who wrote the present wording.
            let all = rows.live_or_trashed(|rows| Some(rows.evidence(rows.memory(id)?.id, usize::MAX)));
            let mut writers = all
                .filter(|_| rows.format() >= FormatVersion::FIFTH)
                .unwrap_or_default();
            writers.retain(|(_, one)| {
                let is_known = |id| record.evidence.iter().any(|(_, known)| known.id == id);
                Source::edit(one.clone()).quotes(&present.content) && !rows.evidence_lineage(one.id).any(is_known)
            });
            record.evidence.extend(writers);
        }
        for (field, present) in [
            (&mut memory.metadata, &present.metadata),
            (&mut memory.source_prompt, &present.source_prompt),
        ] {
            if !clean.contains(field.as_str()) {
                field.clone_from(present);
            }
        }
        // It has passed from an erased author or session to somebody else.
        if memory.author != present.author || !record.evidence.iter().any(|(_, one)| one.scope == memory.scope) {
            (memory.author, memory.scope) = (present.author.clone(), present.scope.clone());
        }
        let mut stored = memory.stored_tags();
        stored.retain(|one| clean.contains(extension::text(one)) || (has_facts && is_bookkeeping(one)));
        memory.set_stored_tags(stored);
        memory.aliases.retain(|alias| clean.contains(alias.text.as_str()));
        if was_erased && memory.content != before.content {
            self.report.erased.push((RemovedKind::Memory, id.into()));
        } else {
            self.report.trimmed += u64::from(*memory != before);
        }
        true
    }

    fn link(&mut self, link: &mut Link) -> bool {
        // Only an erasure ever marked a link.
        if self.rows.has_flag(RemovalFlag::gone(link.id))
            || self.rows.was_erased(link.id)
            || self.was_evicted(link.id)
            || self.is_erased(link.source)
            || self.is_erased(link.target)
        {
            return false;
        }
        let present = self.rows.live_or_trashed(|rows| rows.link(link.id));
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
            // Its reason and terms come from the rules, and only its note from a person.
            self.report.trimmed += u64::from(link.resolution != before.resolution && before.reason != TAG);
        }
        true
    }
}
