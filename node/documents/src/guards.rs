//! What keeps text out of all pages of a project. Finding it reads the whole project, so the leader keeps it from one request to the next.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::MemoryId;
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::Erased;
use waggle_domain::graph::section::{SectionKey, SectionRow};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::vault::documents::units::short_words;

use crate::stored::{Correction, StoredSection, removal_by_person};

const TOMBSTONES_AT_ONCE: usize = 1_024;
/// An estimate of what a row or a tombstone takes in memory.
const ITEM_BYTES: usize = 512;

/// Everything on which the guards depend.
#[derive(PartialEq, Eq)]
struct Version {
    changed_at: Millis,
    searched_at: Millis,
    project_keys: Vec<String>,
}

/// The rows whose text was erased or may have been, and the tombstones that no row explains.
pub struct Guards {
    /// `None` before format 9, which notes no changes.
    version: Option<Version>,
    pub(crate) erased: Vec<(SectionKey, SectionRow)>,
    /// Those whose text is held, and their indexes by the words of each unit.
    pub(crate) doubtful: Vec<(SectionKey, SectionRow)>,
    pub(crate) doubtful_by_words: BTreeMap<u64, Vec<usize>>,
    /// The erased sections whose marks this site never got. They are doubtful too.
    pub(crate) unmarked: BTreeSet<MemoryId>,
    pub(crate) orphans: Orphans,
}

/// Tombstones without a row that may be those of erased sections: they came from an export, or escaped an erasure.
#[derive(Default)]
pub(crate) struct Orphans {
    pub(crate) ids: BTreeSet<MemoryId>,
    pub(crate) hashes: BTreeSet<[u8; 16]>,
    /// The hashes of those from an export, by when their memories were stored.
    pub(crate) by_time: BTreeMap<Millis, Vec<[u8; 16]>>,
    /// The paths of the pages that have a section from such a moment, and so probably had one of these.
    pub(crate) paths: BTreeSet<String>,
}

fn version(rows: TenantRows<'_>, project_keys: &[String]) -> Option<Version> {
    (rows.format() >= FormatVersion::NINTH).then(|| Version {
        changed_at: rows.guards_changed_at(),
        searched_at: rows.last_text_erasure(),
        project_keys: project_keys.to_vec(),
    })
}

impl Guards {
    pub(crate) fn of(rows: TenantRows<'_>, project_keys: &[String], now: Millis) -> Self {
        let mut guards = Self {
            version: version(rows, project_keys),
            erased: Vec::new(),
            doubtful: Vec::new(),
            doubtful_by_words: BTreeMap::new(),
            unmarked: BTreeSet::new(),
            orphans: Orphans::default(),
        };
        let searched_at = rows.last_text_erasure();
        let mut known = BTreeSet::new();
        for (key, row) in project_keys
            .iter()
            .flat_map(|project| rows.sections(project, None, None))
        {
            known.insert(key.memory);
            if !rows.is_guard(key, &row, searched_at) {
                continue;
            }
            match StoredSection::of_row(rows, key, &row, now) {
                Some(stored) if stored.correction == Some(Correction::Erased) => guards.erased.push((key, row)),
                Some(stored) if stored.is_guard() => guards.add_doubtful(key, row),
                _ => {}
            }
        }
        if guards.version.is_none() {
            return guards;
        }
        for (key, row) in guards.erased.clone() {
            if lacks_marks(rows, key.memory) {
                guards.unmarked.insert(key.memory);
                guards.add_doubtful(key, row);
            }
        }
        guards.orphans = Orphans::of(rows, project_keys, &known, searched_at);
        guards.orphans.find_paths(rows, &known);
        guards
    }

    fn add_doubtful(&mut self, key: SectionKey, row: SectionRow) {
        for short in &row.place.units {
            let indexes = self.doubtful_by_words.entry(short_words(*short)).or_default();
            indexes.push(self.doubtful.len());
        }
        self.doubtful.push((key, row));
    }

    pub(crate) fn are_current(&self, rows: TenantRows<'_>, project_keys: &[String]) -> bool {
        self.version.is_some() && self.version == version(rows, project_keys)
    }

    /// About what they take in memory.
    pub fn bytes(&self) -> usize {
        ITEM_BYTES * (1 + self.erased.len() + self.doubtful.len() + self.orphans.ids.len())
    }
}

/// Whether a section was erased at a peer or before a tenant was copied, and no marks came with it. Format 8 cannot list its marks, and
/// an erasure that crosses beside the feed has none. It may have been one by text, so any of the sentences may be the erased one.
fn lacks_marks(rows: TenantRows<'_>, section: MemoryId) -> bool {
    let last = rows.follow(section);
    let was_removed_here = rows.removal(last).is_some_and(|removal| removal.site.is_empty());
    let was_erased_here = was_removed_here && !rows.has_flag(RemovalFlag::ErasedAfterRemoval(last));
    !was_erased_here && rows.erased_parts(last).is_none()
}

impl Orphans {
    /// A hash covers the path, so a section that has moved to another page matches only under its old one.
    pub(crate) fn has_moved(&self, label: &str, content: &str) -> bool {
        let headings = label
            .find(" › ")
            .and_then(|start| label.get(start..))
            .unwrap_or_default();
        let body = content.strip_prefix(label).unwrap_or(content);
        self.paths.iter().any(|path| {
            let old_label = format!("{path}{headings}");
            self.hashes
                .contains(&Erased::hash_of(&old_label, &format!("{old_label}{body}")))
        })
    }

    fn find_paths(&mut self, rows: TenantRows<'_>, sections: &BTreeSet<MemoryId>) {
        if self.by_time.is_empty() {
            return;
        }
        let read = |id: &MemoryId| rows.memory(*id).or_else(|| rows.in_trash(|trash| trash.memory(*id)));
        for memory in sections.iter().filter_map(read) {
            if self.by_time.contains_key(&memory.recorded_at) {
                self.paths.extend(memory.attributes().document().map(str::to_owned));
            }
        }
    }

    fn of(rows: TenantRows<'_>, project_keys: &[String], known: &BTreeSet<MemoryId>, searched_at: Millis) -> Self {
        let mut orphans = Self::default();
        let mut after = None;
        loop {
            let page = rows.tombstones_after(after, TOMBSTONES_AT_ONCE);
            let Some((last, _)) = page.last() else { return orphans };
            after = Some(*last);
            for (id, tombstone) in page {
                let is_elsewhere = tombstone
                    .of
                    .as_ref()
                    .is_some_and(|of| !project_keys.contains(&of.scope.project_key()));
                if is_elsewhere || known.contains(&id) || rows.was_erased(id) || removal_by_person(rows, id).is_some() {
                    continue;
                }
                let is_imported = rows.removal(id).is_none();
                if !is_imported && !rows.is_unsearched(id, searched_at) {
                    continue;
                }
                orphans.ids.insert(id);
                if let Some(of) = tombstone.of {
                    orphans.hashes.insert(of.content_hash);
                    if is_imported {
                        orphans.by_time.entry(of.recorded_at).or_default().push(of.content_hash);
                    }
                }
            }
        }
    }
}
