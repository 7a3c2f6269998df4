//! What a site knows about sections that are gone, and when their folders were imported. From format 9.

use crate::base::id::MemoryId;
use crate::base::order::Order as _;
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::Millis;
use crate::federation::RecordKey;
use crate::governance::erasure::record::SelectorKind;
use crate::graph::removal::RemovalKey;
use crate::graph::section::{ErasedParts, FolderImport, Presence, SectionKey, SectionRecord, SectionRow};
use crate::query::federation::feed::Outbound;
use crate::state::recovery::RemovalRow;
use crate::state::tables::typed::TenantRows;

/// An import notes its time only if the last one is older than this, so that repeating it writes nothing.
const IMPORT_TIME_STEP: i64 = 3_600 * Millis::SECOND;

impl TenantRows<'_> {
    pub fn erased_parts(&self, section: MemoryId) -> Option<ErasedParts> {
        match self.removal_row(RemovalKey::ErasedParts(section.into()))? {
            RemovalRow::ErasedParts(parts) => Some(parts),
            _ => None,
        }
    }

    /// Here or at a peer.
    pub fn last_text_erasure(&self) -> Millis {
        self.retention()
            .unmarked_until()
            .max(self.last_erasure(SelectorKind::PeerText))
    }

    /// Whether a memory had left the trash when the erasure at `searched_at` looked for its text. Nobody knows whether it had that.
    pub fn is_unsearched(&self, id: MemoryId, searched_at: Millis) -> bool {
        if searched_at == Millis(0) || self.was_erased(id) {
            return false;
        }
        let Some(tombstone) = self.tombstone(id) else {
            return false;
        };
        let gone_at = self
            .removal(id)
            .map_or(Some(tombstone.deleted_at), |removal| removal.gone_at);
        gone_at.is_some_and(|at| at <= searched_at)
    }

    /// A *guard* is a row whose text was erased, or may have been. It keeps that text out of every page of its project.
    pub fn is_guard(&self, key: SectionKey, row: &SectionRow, searched_at: Millis) -> bool {
        if matches!(row.presence, Presence::Live | Presence::Held) {
            return row.presence == Presence::Held;
        }
        let last = self.follow(key.memory);
        self.was_erased(last) || self.is_unsearched(last, searched_at)
    }

    fn time_at(&self, key: RemovalKey) -> Millis {
        match self.removal_row(key) {
            Some(RemovalRow::Time(at)) => at,
            _ => Millis(0),
        }
    }

    pub fn guards_changed_at(&self) -> Millis {
        self.time_at(RemovalKey::GuardsChanged)
    }

    /// When an export last brought a tombstone that may be that of a project's section. It is 0 if none has.
    pub fn orphan_imported_at(&self, project: u64) -> Millis {
        self.time_at(RemovalKey::OrphanImported(project))
    }

    /// When a source's first import ended. It is 0 if none has.
    pub fn folder_compared_at(&self, project: u64, source: u64) -> Millis {
        self.time_at(RemovalKey::FolderCompared(project, source))
    }

    /// A time that is not before the last import of a source's whole folder, if there was one. The arguments are digests.
    pub fn folder_imported_by(&self, project: u64, source: u64) -> Option<Millis> {
        let noted = self.time_at(RemovalKey::FolderImported(project, source));
        (noted != Millis(0)).then(|| noted.plus(IMPORT_TIME_STEP))
    }

    /// The number of sources with sections that a retention run with this cutoff spares.
    pub fn spared_sources(&self, cutoff: Millis) -> u64 {
        let mut count = 0;
        for import in self.folder_imports() {
            if import.at.plus(IMPORT_TIME_STEP) >= cutoff {
                let rows = self.first_sections(import.project, Some(import.source), None, usize::MAX);
                count += u64::from(rows.iter().any(|(_, row)| row.presence == Presence::Live));
            }
        }
        count
    }

    fn folder_imports(&self) -> Vec<FolderImport> {
        let [first, last] = [0, u64::MAX].map(|digest| RemovalKey::FolderImported(digest, digest));
        let mut all = Vec::new();
        for entry in self.removal_range(first, last, usize::MAX) {
            if let (RemovalKey::FolderImported(project, source), RemovalRow::Time(at)) = entry {
                all.push(FolderImport { project, source, at });
            }
        }
        all
    }

    /// Any live section, which stands for its source.
    fn section_of(&self, import: &FolderImport) -> Option<MemoryId> {
        let mut sample = self.sampled_sections(import.project, import.source);
        let (key, _) = sample.find(|(_, row)| row.presence == Presence::Live)?;
        Some(key.memory)
    }

    /// The latest imports, of the sources whose sections a peer is sent.
    pub fn imports_for(&self, feed: &Outbound<'_>, limit: usize) -> Vec<FolderImport> {
        let mut all = self.folder_imports();
        all.order_by_key(|import| std::cmp::Reverse(import.at));
        all.truncate(limit);
        let is_sent = |id: MemoryId| feed.record(RecordKey::Memory(id)).is_some();
        all.retain(|import| self.section_of(import).is_some_and(is_sent));
        all
    }

    /// Whether a peer's import is a step later than the one that this site knows, and is of a source that it receives from there.
    pub fn is_new_import(&self, peer: &str, import: &FolderImport) -> bool {
        if self.folder_imported_by(import.project, import.source) >= Some(import.at) {
            return false;
        }
        let section = self.section_of(import).and_then(|id| self.memory(id));
        section.is_some_and(|section| self.sharing(peer).of_project(&section.scope.project).receive)
    }

    /// A row as another tenant needs it, which lacks this one's trash and flags.
    pub(crate) fn section_record(&self, key: SectionKey, row: SectionRow) -> SectionRecord {
        let last = self.follow(key.memory);
        let is_gone = row.presence != Presence::Live;
        let is_deleted = is_gone && self.has_flag(RemovalFlag::Deleted(last));
        // Format 8 cannot list its marks. Without them, all of an erased section stays out.
        SectionRecord {
            key,
            row,
            is_deleted,
            is_erased: is_gone && self.was_erased(last),
            parts: self.erased_parts(last).filter(|_| is_gone),
        }
    }

    /// Whether a row of a backup tells this tenant anything. What it knows of a removal itself is newer.
    pub(crate) fn lacks_section(&self, record: &SectionRecord) -> bool {
        let id = record.key.memory;
        let own = self.section(record.key);
        if record.row.presence == Presence::Live {
            let has_digests = |own: SectionRow| own.digests == record.row.digests && own.reader == record.row.reader;
            return !record.row.digests.is_empty() && !own.is_some_and(has_digests);
        }
        let is_news = match own.map(|own| own.presence) {
            None => true,
            Some(Presence::Cleared) if record.row.presence != Presence::Cleared => true,
            Some(_) => record.is_erased && !self.was_erased(id),
        };
        is_news && self.memory(id).is_none()
    }
}
