//! What keeps text out of all pages of a project. Finding it reads the whole project, so the leader keeps it from one request to the next.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::section::{SectionKey, SectionRow};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::vault::documents::units::short_words;

use crate::stored::{Correction, StoredSection};

/// An estimate of what a row takes in memory.
const ITEM_BYTES: usize = 512;

/// Everything on which the guards depend.
#[derive(PartialEq, Eq)]
struct Version {
    changed_at: Millis,
    searched_at: Millis,
    project_keys: Vec<String>,
}

/// The rows whose text was erased or may have been.
pub struct Guards {
    version: Version,
    pub(crate) erased: Vec<(SectionKey, SectionRow)>,
    /// Those whose text is held, and their indexes by the words of each unit.
    pub(crate) doubtful: Vec<(SectionKey, SectionRow)>,
    pub(crate) doubtful_by_words: BTreeMap<u64, Vec<usize>>,
    /// The erased sections whose marks this site never got. They are doubtful too.
    pub(crate) unmarked: BTreeSet<MemoryId>,
}

fn version(rows: TenantRows<'_>, project_keys: &[String]) -> Version {
    Version {
        changed_at: rows.guards_changed_at(),
        searched_at: rows.last_text_erasure(),
        project_keys: project_keys.to_vec(),
    }
}

impl Guards {
    pub(crate) fn of(rows: TenantRows<'_>, project_keys: &[String], now: Millis) -> Self {
        let mut guards = Self {
            version: version(rows, project_keys),
            erased: Vec::new(),
            doubtful: Vec::new(),
            doubtful_by_words: BTreeMap::new(),
            unmarked: BTreeSet::new(),
        };
        for (key, row) in project_keys
            .iter()
            .flat_map(|project| rows.sections(project, None, None))
        {
            // A section that had left the trash before an erasure is none.
            if !rows.is_guard(key, &row, Millis(0)) {
                continue;
            }
            match StoredSection::of_row(rows, key, &row, now) {
                Some(stored) if stored.correction == Some(Correction::Erased) => guards.erased.push((key, row)),
                Some(stored) if stored.is_guard() => guards.add_doubtful(key, row),
                _ => {}
            }
        }
        for (key, row) in guards.erased.clone() {
            if lacks_marks(rows, key.memory) {
                guards.unmarked.insert(key.memory);
                guards.add_doubtful(key, row);
            }
        }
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
        self.version == version(rows, project_keys)
    }

    /// About what they take in memory.
    pub fn bytes(&self) -> usize {
        ITEM_BYTES * (1 + self.erased.len() + self.doubtful.len())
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
