//! One import's view of a source, and the steps from a page to its plan.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use waggle_domain::base::id::{ErasedId, MemoryId, Principal, TenantId};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::removal::RemovalCause;
use waggle_domain::graph::section::{Presence, SectionKey, SectionRow, mark_of_erased_text, page_of};
use waggle_domain::state::sections::ChangeSections;
use waggle_domain::state::tables::typed::TenantRows;

use super::earlier::renamed::Candidate;
use super::earlier::withdrawn::Withdrawn;
use super::inventory::Survey;
use super::known::{Correction, Known, withdrawal};
use super::matching::Matching;
use super::page::Page;
use super::units::{Units, essence};
use super::{Source, earlier, writes};

/// Under another heading, a shorter text may be in two pages by chance, like "None."
const DISTINCT_BYTES_MIN: usize = 40;
/// The sections of a source that are read to learn how old it is.
const AGE_SAMPLE: usize = 64;

/// What people should know of one section.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    pub kind: NoticeKind,
    pub id: Option<MemoryId>,
    /// The correction, and what the file says.
    pub current: Option<String>,
    pub file: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoticeKind {
    /// The file has text that somebody deleted or erased, which stays out.
    Withheld,
    /// Without a source's name: the file and a person have both changed a section, which stays as it is.
    BothChanged,
    /// The file has changed or dropped a section that somebody had corrected, and wins.
    CorrectionEnded,
    /// It has changed a section whose replacement also stands for others, and so stays.
    CorrectionKept,
    /// It has dropped a pinned section.
    PinEnded,
}

impl NoticeKind {
    /// The first two are the reasons that a released import gives.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Withheld => "erased",
            Self::BothChanged => "both_changed",
            Self::CorrectionEnded => "correction_ended",
            Self::CorrectionKept => "correction_kept",
            Self::PinEnded => "pin_ended",
        }
    }
}

impl Notice {
    pub(super) const fn new(kind: NoticeKind, id: Option<MemoryId>) -> Self {
        Self {
            kind,
            id,
            current: None,
            file: None,
        }
    }
}

/// A corrected or pinned section, and the page whose file no longer has its text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Departure {
    pub page: u64,
    pub section: MemoryId,
}

impl Departure {
    pub(super) const fn of(key: SectionKey) -> Self {
        Self {
            page: key.page,
            section: key.memory,
        }
    }
}

/// The counts are of sections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PageReport {
    pub created: u32,
    pub updated: u32,
    pub removed: u32,
    pub returned: u32,
    pub renamed_from: Option<u64>,
    /// The project has this page from another source or folder.
    pub has_copy: bool,
    pub warnings: Vec<String>,
    pub notices: Vec<Notice>,
    pub departed: Vec<Departure>,
    /// Those of [`Import::moved`] that this page takes.
    pub arrived: Vec<Departure>,
}

pub struct PagePlan {
    /// None if the page is unchanged.
    pub commands: Vec<ChangeSections>,
    pub report: PageReport,
}

/// Plans pages against one state of the rows, which must not be filtered.
pub struct Import<'a> {
    pub(super) rows: TenantRows<'a>,
    pub(super) source: &'a Source,
    pub(super) project: String,
    pub(super) author: &'a Principal,
    pub(super) now: Millis,
    /// The pages that the folder no longer has.
    pub missing: BTreeSet<u64>,
    /// Their pages leave these alone, and a page that has their text takes them.
    pub moved: BTreeSet<Departure>,
    /// An outdated copy of a file ends no section that was imported since.
    pub modified_at: Option<Millis>,
    /// The stored sections that an earlier page of this import has taken.
    pub(super) claimed: BTreeSet<MemoryId>,
    /// The replaced sections that their files have changed.
    pub(super) overruled: BTreeSet<MemoryId>,
    /// Only a page that has changed needs these.
    source_rows: OnceCell<Vec<(SectionKey, SectionRow)>>,
    erased_elsewhere: OnceCell<Vec<(SectionKey, SectionRow)>>,
    survey: OnceCell<Survey>,
    withdrawn: OnceCell<Withdrawn>,
    oldest_section: OnceCell<Option<Millis>>,
    pub(super) candidates: OnceCell<Vec<Candidate>>,
}

impl<'a> Import<'a> {
    pub fn new(rows: TenantRows<'a>, source: &'a Source, author: &'a Principal, now: Millis) -> Self {
        Self {
            rows,
            source,
            project: source.project_key(),
            author,
            now,
            missing: BTreeSet::new(),
            moved: BTreeSet::new(),
            modified_at: None,
            claimed: BTreeSet::new(),
            overruled: BTreeSet::new(),
            source_rows: OnceCell::new(),
            erased_elsewhere: OnceCell::new(),
            survey: OnceCell::new(),
            withdrawn: OnceCell::new(),
            oldest_section: OnceCell::new(),
            candidates: OnceCell::new(),
        }
    }

    pub(super) fn tenant(&self) -> TenantId {
        self.rows.tenant().clone()
    }

    pub(super) fn source_rows(&self) -> &[(SectionKey, SectionRow)] {
        self.source_rows
            .get_or_init(|| self.rows.sections(&self.project, Some(self.source.digest()), None))
    }

    /// The erased sections of the project's other sources. One that was erased whole went with its importer, which says
    /// nothing about its text.
    fn erased_elsewhere(&self) -> &[(SectionKey, SectionRow)] {
        self.erased_elsewhere.get_or_init(|| {
            let mut all = Vec::new();
            let is_erased = |(key, row): &&(SectionKey, SectionRow)| {
                row.presence != Presence::Live && withdrawal(self.rows, key.memory) == Some(Correction::Erased)
            };
            let rows = self.rows.sections(&self.project, None, None);
            for source in rows.chunk_by(|(a, _), (b, _)| a.source == b.source) {
                let erased = Vec::from_iter(source.iter().filter(is_erased).cloned());
                if source[0].0.source != self.source.digest() && erased.len() < source.len() {
                    all.extend(erased);
                }
            }
            all
        })
    }

    pub(super) fn survey(&self) -> &Survey {
        self.survey.get_or_init(|| Survey::of(self.rows, self.source))
    }

    pub(super) fn withdrawn(&self) -> &Withdrawn {
        self.withdrawn.get_or_init(|| Withdrawn::of(self))
    }

    /// About when the oldest section of this source, or of none, was imported.
    pub(super) fn oldest_section(&self) -> Option<Millis> {
        *self.oldest_section.get_or_init(|| {
            let sample = self
                .source_rows()
                .iter()
                .filter_map(|(key, _)| self.rows.memory(key.memory));
            let ages = sample.take(AGE_SAMPLE).map(|memory| memory.recorded_at);
            ages.chain(self.survey().oldest).min()
        })
    }

    /// The error says why nothing of the page can be stored.
    pub fn plan(&mut self, page: &Page) -> Result<PagePlan, String> {
        let units = Units::of(page);
        let mut matching = Matching::new(&units);
        let mut report = PageReport {
            warnings: page.warnings.clone(),
            ..PageReport::default()
        };
        let key = self.source.page_of(&page.file);
        matching.known = self.known_of(self.source.digest(), key);
        let is_new = matching.known.iter().all(|known| known.memory.is_none());
        let mut whole_notes = Vec::new();
        if is_new {
            whole_notes = earlier::whole_notes(self, page)?;
            earlier::take_over(self, page, &mut matching, &mut report);
        }
        if matching.known.iter().all(|known| known.memory.is_none()) {
            report.renamed_from = self.renamed_from(&matching);
            let known = report.renamed_from.map(|old| self.known_of(self.source.digest(), old));
            matching.known.extend(known.into_iter().flatten());
        }
        if self.source.is_named() && matching.known.is_empty() {
            earlier::renamed::take_over(self, page, &mut matching, &mut report);
        }
        self.withhold_below_erased(page, &mut matching, &mut report);
        matching.anchor();
        if !matching.free().is_empty() {
            self.add_erased_elsewhere(page, &mut matching);
            self.follow_moved(key, &mut matching, &mut report);
            earlier::withhold(self, page, &mut matching, is_new);
            if is_new {
                earlier::renamed::withhold(self, page, &mut matching);
            }
            self.withhold_erased(&mut matching, &mut report);
            // A section that was stored around a withheld sentence is found only now.
            matching.anchor();
        }
        matching.pack();
        let is_named = self.source.is_named();
        matching.pair(|known| !is_named || known.correction != Some(Correction::Erased));
        self.claimed.extend(matching.known.iter().map(|known| known.id));
        Ok(writes::plan(self, page, &matching, &whole_notes, report))
    }

    /// The sections of a page that matter. Of those in the trash, only the last batch does, and only if the whole page went.
    pub(super) fn known_of(&self, source: u64, page: u64) -> Vec<Known> {
        let mut all = Vec::new();
        for (key, row) in self.rows.sections(&self.project, Some(source), Some(page)) {
            all.extend(Known::of_row(self.rows, key, &row, self.now).filter(|known| !self.claimed.contains(&known.id)));
        }
        // Somebody may have restored a part of it, or its return was interrupted.
        let is_back = |id| {
            self.rows
                .removal(id)
                .is_some_and(|removal| removal.cause == RemovalCause::Restored)
        };
        let has_stayed = all.iter().any(|known| known.is_live() && !is_back(known.id));
        let last_batch = all.iter().filter_map(|known| known.trashed_in).max();
        let returns = self.source.is_named() && !has_stayed;
        all.retain(|known| {
            !known.has_correction_to_keep()
                || !self.moved.contains(&Departure {
                    page,
                    section: known.id,
                })
        });
        all.retain(|known| known.trashed_in.is_none() || (returns && known.trashed_in == last_batch));
        all
    }

    /// The missing page that shares most with this one, if that is half of each.
    fn renamed_from(&self, matching: &Matching<'_>) -> Option<u64> {
        if self.missing.is_empty() {
            return None;
        }
        let mut best = None;
        for rows in self.source_rows().chunk_by(|(a, _), (b, _)| a.page == b.page) {
            let page = rows[0].0.page;
            let digests = || rows.iter().flat_map(|(_, row)| &row.place.units);
            if !self.missing.contains(&page) || !digests().any(|digest| matching.has(*digest)) {
                continue;
            }
            let known = self.known_of(self.source.digest(), page);
            let current = known.iter().filter(|known| !known.is_outgrown());
            let old = BTreeSet::from_iter(
                current
                    .flat_map(|known| &known.place.units)
                    .map(|digest| essence(*digest)),
            );
            let shared = old.iter().filter(|digest| matching.has(**digest)).count();
            let size = old.len().max(matching.distinct_units());
            if shared > 0 && 2 * shared >= size {
                best = best.max(Some((1_000 * shared / size, page)));
            }
        }
        best.map(|(_, page)| page)
    }

    /// Adds what was erased from this page in another source.
    fn add_erased_elsewhere(&self, page: &Page, matching: &mut Matching<'_>) {
        for (key, row) in self.erased_elsewhere() {
            let is_new = matching.known.iter().all(|known| known.id != key.memory);
            if is_new && key.page == page_of(&page.file, row.is_named) {
                matching.known.extend(Known::of_row(self.rows, *key, row, self.now));
            }
        }
        matching.anchor();
    }

    /// Finds the corrected sections that have come here from another page, and the erased ones of any source.
    fn follow_moved(&self, page: u64, matching: &mut Matching<'_>, report: &mut PageReport) {
        let own = BTreeSet::from_iter(matching.known.iter().map(|known| known.id));
        for (key, row) in self.source_rows().iter().chain(self.erased_elsewhere()) {
            let is_missing = self.missing.contains(&key.page);
            let is_here = row
                .place
                .units
                .iter()
                .all(|digest| matching.alike(*digest).next().is_some());
            if key.page == page || !is_here || own.contains(&key.memory) {
                continue;
            }
            let Some(known) = Known::of_row(self.rows, *key, row, self.now) else {
                continue;
            };
            let is_distinct = |units: &[usize]| {
                let bytes: usize = units.iter().map(|unit| matching.units.text(*unit).len()).sum();
                bytes >= DISTINCT_BYTES_MIN
                    || units
                        .first()
                        .is_some_and(|unit| matching.units.heading(*unit) == row.place.heading)
            };
            if self.moved.contains(&Departure::of(*key))
                && known.has_correction_to_keep()
                && !self.claimed.contains(&known.id)
                && let Some(run) = matching.find(&row.place.units, None, 0)
                && is_distinct(&run)
            {
                matching.assign(run, known);
                report.arrived.push(Departure::of(*key));
            } else if known.correction == Some(Correction::Erased) {
                let units = matching.remains_of(&row.place.units);
                if units.len() == row.place.units.len() && (is_missing || is_distinct(&units)) {
                    matching.withhold(&units);
                    report.notices.push(Notice::new(NoticeKind::Withheld, Some(known.id)));
                }
            } else if is_missing
                && !known.is_plain()
                && !self.claimed.contains(&known.id)
                && let Some(run) = matching.find(&row.place.units, None, 0)
            {
                matching.assign(run, known);
            }
        }
    }

    /// Leaves out what is left of an erased section, or only its sentences with the erased text if those are marked.
    fn withhold_erased(&self, matching: &mut Matching<'_>, report: &mut PageReport) {
        let waiting = matching.unsettled().into_iter().map(|index| &matching.known[index]);
        let live = waiting.filter(|known| known.is_live() && !known.is_earlier);
        let stored = BTreeSet::from_iter(live.flat_map(|known| &known.place.units).map(|digest| essence(*digest)));
        for index in matching.unsettled() {
            let known = &matching.known[index];
            // Only a source with a name ends a deletion by changing the text.
            let stays_deleted = known.correction == Some(Correction::Deleted) && !self.source.is_named();
            if known.correction != Some(Correction::Erased) && !stays_deleted {
                continue;
            }
            let id = known.id;
            let mut units = matching.remains_of(&known.place.units);
            let is_whole =
                units.len() == known.place.units.len() && known.place.units.iter().all(|digest| matching.has(*digest));
            // The site that erased it knew which sentences could be stored again.
            units.retain(|unit| !stored.contains(&essence(matching.units.all[*unit].digest)));
            if !units.is_empty() && (is_whole || !self.rows.is_erased(ErasedId::of_searched_section(id))) {
                matching.withhold(&units);
                report.notices.push(Notice::new(NoticeKind::Withheld, Some(id)));
            }
        }
        let units = matching.units;
        let mut marked = matching.free();
        marked.retain(|unit| self.is_marked(units.text(*unit)));
        withhold_marked(&marked, matching, report);
    }

    /// Leaves out the sections that would repeat an erased heading, table header, status or name. Those are in no unit's digest.
    fn withhold_below_erased(&self, page: &Page, matching: &mut Matching<'_>, report: &mut PageReport) {
        let units = matching.units;
        let is_marked = |text: &str| self.is_marked(text);
        let has_marked_label = Vec::from_iter(units.labels.iter().map(|label| label.split(" › ").any(is_marked)));
        let mut marked = matching.free();
        if !is_marked(&page.status) && !is_marked(&self.source.name) {
            marked.retain(|unit| has_marked_label[units.all[*unit].part] || units.header(*unit).any(is_marked));
        }
        withhold_marked(&marked, matching, report);
    }

    pub(super) fn is_marked(&self, text: &str) -> bool {
        !text.is_empty() && self.rows.is_erased(mark_of_erased_text(&self.project, text))
    }
}

fn withhold_marked(units: &[usize], matching: &mut Matching<'_>, report: &mut PageReport) {
    if !units.is_empty() {
        matching.withhold(units);
        report.notices.push(Notice::new(NoticeKind::Withheld, None));
    }
}
