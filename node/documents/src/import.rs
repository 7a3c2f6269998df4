//! One import's view of a source, and the steps from a page to its plan.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use waggle_domain::base::id::{MemoryId, Principal, TenantId};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::removal::RemovalCause;
use waggle_domain::graph::section::{Presence, SectionKey, SectionRow, project_digest};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::vault::documents::units::Units;
use waggle_formats::vault::documents::{Page, Source};

use crate::guards::Guards;
use crate::held::Release;
use crate::matching::Matching;
use crate::report::{Held, MovedSection, Notice, NoticeKind, PagePlan, PageReport};
use crate::stored::{Correction, StoredSection};
use crate::takeover::{self, Takeover};
use crate::writes;

/// One request's view of a source. It plans several pages against one state of the rows.
///
/// The rows must not be filtered by the importer's rights, because a plan must see every erasure.
pub struct Import<'a> {
    pub(crate) rows: TenantRows<'a>,
    pub(crate) source: &'a Source,
    pub(crate) project: String,
    pub(crate) project_digest: u64,
    /// The keys of all names of the project under which it has anything, sorted.
    pub(crate) project_keys: Vec<String>,
    pub(crate) author: &'a Principal,
    pub(crate) now: Millis,
    /// The stored pages whose files the folder no longer has. A new page may be one of these under another name.
    pub missing: BTreeSet<u64>,
    /// Corrected sections whose text has moved to another file. The old page must not delete them. The new page adopts them, which keeps
    /// the correction.
    pub moved: BTreeSet<MovedSection>,
    /// When the file was last changed. Without a source's name, an outdated copy of a file must not end a section that was imported since.
    pub modified_at: Option<Millis>,
    /// For the next page that is planned.
    pub release: Release,
    /// The request is part of an import of the source's folder, and no upload or single file.
    pub is_whole_folder: bool,
    /// The importer has seen that the project has nothing to take over, which saves reading all of it.
    pub skips_takeover: bool,
    /// The stored sections that an earlier page of this import has taken, and that no other page may take too.
    pub(crate) claimed: BTreeSet<MemoryId>,
    /// The sections that a note had replaced, and whose files have changed in this import.
    pub(crate) overruled: BTreeSet<MemoryId>,
    /// These read much of the project, so they are loaded only when a page that has changed needs them.
    source_rows: OnceCell<Vec<(SectionKey, SectionRow)>>,
    departed_rows: OnceCell<BTreeMap<SectionKey, SectionRow>>,
    guards: OnceCell<Arc<Guards>>,
    pub(crate) erased_elsewhere: OnceCell<Vec<(SectionKey, SectionRow)>>,
    pub(crate) takeover: takeover::Cache,
}

impl<'a> Import<'a> {
    pub fn new(rows: TenantRows<'a>, source: &'a Source, author: &'a Principal, now: Millis) -> Self {
        let project = source.project_key();
        let mut project_keys = rows.other_names(&project);
        project_keys.push(project.clone());
        project_keys.sort();
        Self {
            rows,
            source,
            project_digest: project_digest(&project),
            project_keys,
            project,
            author,
            now,
            missing: BTreeSet::new(),
            moved: BTreeSet::new(),
            modified_at: None,
            release: Release::Nobody,
            skips_takeover: false,
            claimed: BTreeSet::new(),
            overruled: BTreeSet::new(),
            is_whole_folder: false,
            source_rows: OnceCell::new(),
            departed_rows: OnceCell::new(),
            guards: OnceCell::new(),
            erased_elsewhere: OnceCell::new(),
            takeover: takeover::Cache::default(),
        }
    }

    pub(crate) fn tenant(&self) -> TenantId {
        self.rows.tenant().clone()
    }

    pub(crate) fn source_rows(&self) -> &[(SectionKey, SectionRow)] {
        self.source_rows
            .get_or_init(|| self.rows.sections(&self.project, Some(self.source.digest()), None))
    }

    /// The rows of the missing pages, and of those from which a section has moved.
    pub(crate) fn departed_rows(&self) -> &BTreeMap<SectionKey, SectionRow> {
        self.departed_rows.get_or_init(|| {
            let mut pages = self.missing.clone();
            pages.extend(self.moved.iter().map(|moved| moved.page));
            pages.into_iter().flat_map(|page| self.page_rows(page)).collect()
        })
    }

    pub(crate) fn page_rows(&self, page: u64) -> Vec<(SectionKey, SectionRow)> {
        self.rows
            .sections(&self.project, Some(self.source.digest()), Some(page))
    }

    pub(crate) fn guards(&self) -> &Guards {
        self.guards
            .get_or_init(|| Arc::new(Guards::of(self.rows, &self.project_keys, self.now)))
    }

    /// Uses the guards that an earlier request has read, unless they have changed.
    pub fn reuse_guards(&mut self, guards: &Arc<Guards>) {
        if guards.are_current(self.rows, &self.project_keys) {
            self.guards = OnceCell::from(Arc::clone(guards));
        }
    }

    /// `None` if no page has needed them.
    pub fn used_guards(&self) -> Option<&Arc<Guards>> {
        self.guards.get()
    }

    /// The rows of a page that tell an import nothing. Once the page is imported again, an erasure finds its text there.
    pub(crate) fn spent_rows(&self, page: u64) -> Vec<SectionKey> {
        let mut rows = self.page_rows(page);
        rows.retain(|(key, row)| {
            matches!(row.presence, Presence::Cleared | Presence::Gone)
                && StoredSection::of_row(self.rows, *key, row, self.now).is_none()
        });
        rows.into_iter().map(|(key, _)| key).collect()
    }

    /// Compares one file with what is stored of it, in the four steps of the design note, and returns the commands that make them agree.
    /// The error says why nothing of the page can be stored.
    pub fn plan(&mut self, page: &Page) -> Result<PagePlan, String> {
        if self.release == Release::Nobody {
            return self.plan_page(page, false);
        }
        // Whoever releases a page that waits has judged its new text, and not what somebody deleted. That takes a release of its own.
        let (claimed, overruled) = (self.claimed.clone(), self.overruled.clone());
        let plan = self.plan_page(page, false)?;
        let is_withheld = |notice: &Notice| notice.kind == NoticeKind::Withheld;
        if plan.report.held.is_some() || !plan.report.notices.iter().any(is_withheld) {
            return Ok(plan);
        }
        (self.claimed, self.overruled) = (claimed, overruled);
        self.plan_page(page, true)
    }

    fn plan_page(&mut self, page: &Page, ends_deletions: bool) -> Result<PagePlan, String> {
        let units = Units::of(page);
        let key = self.source.page_of(&page.file);
        let mut report = PageReport {
            warnings: page.warnings.clone(),
            ..PageReport::default()
        };

        // Load the stored sections. A page that has none may continue a page under another path, or an import without a source.
        let mut sections = Matching::new(&units, page, self.stored_sections(self.source.digest(), key));
        sections.ends_deletions = ends_deletions;
        let takeover = Takeover::begin(self, page, &mut sections, &mut report)?;
        self.follow_rename(&mut sections, &mut report);
        takeover.follow_rename(self, page, &mut sections, &mut report);

        // 1. A stored section stays where the file still has its text.
        self.withhold_under_erased_headings(page, &mut sections, &mut report);
        sections.match_unchanged();

        // 2. The other text may have come from another page, or may have been erased.
        if !sections.free().is_empty() {
            self.add_erased_elsewhere(page, &mut sections);
            self.follow_moved_sections(page, &mut sections, &mut report);
            takeover.withhold_removed(self, page, &mut sections);
            self.withhold_erased(&mut sections, &mut report);
            // An earlier import may have stored a section around a withheld sentence. That section matches only now.
            sections.match_unchanged();
        }

        // New text may be a rewording of erased text, and then the page waits for a person.
        self.hold(page, &sections, &mut report)?;
        self.guard_marked_units(&mut sections);
        self.claimed.extend(sections.stored.iter().map(|stored| stored.id));
        if report.held.as_ref().is_some_and(Held::keeps_page) {
            report.notices.clear();
            // A deleted or corrected section may have moved to another page, which does not wait and must keep that correction. One that has
            // moved here stays in `arrived`, so that its old page keeps it until the release.
            for index in sections.unsettled() {
                let stored = &sections.stored[index];
                if let Some((key, _)) = &stored.row
                    && self.source.is_named()
                    && stored.has_correction_to_keep()
                {
                    report.departed.push(MovedSection::of(*key));
                }
            }
            let commands = Vec::new();
            return Ok(PagePlan { commands, report });
        }

        // 3. What remains is new text, which is divided into sections.
        sections.group_new_text();

        // 4. Each of those may revise a stored section that is still unmatched. An erased one is never revised.
        sections.match_revised(|stored| stored.correction != Some(Correction::Erased));

        Ok(writes::plan(self, page, &sections, &takeover.whole_notes, report))
    }

    /// The stored sections of a page that the file is compared with.
    ///
    /// Sections in the trash normally stay there. But if the whole page went to the trash because its file was missing, and the file is
    /// back, the page's last batch returns with its corrections. A section in [`Self::moved`] is left out, because its new page takes it.
    pub(crate) fn stored_sections(&self, source: u64, page: u64) -> Vec<StoredSection> {
        let mut all = Vec::new();
        for (key, row) in self.rows.sections(&self.project, Some(source), Some(page)) {
            // An erased section may have a row in several pages, and guards each.
            let is_open = |stored: &StoredSection| {
                !self.claimed.contains(&stored.id) || stored.correction == Some(Correction::Erased)
            };
            all.extend(StoredSection::of_row(self.rows, key, &row, self.now).filter(is_open));
        }
        // Somebody may have restored a part of the page, or the page's return was interrupted. Such sections do not count as having stayed.
        let is_back = |id| {
            self.rows
                .removal(id)
                .is_some_and(|removal| removal.cause == RemovalCause::Restored)
        };
        let has_stayed = all.iter().any(|stored| stored.is_live() && !is_back(stored.id));
        let last_batch = all.iter().filter_map(|stored| stored.trashed_in).max();
        let returns = self.source.is_named() && !has_stayed;
        all.retain(|stored| {
            !stored.has_correction_to_keep()
                || !self.moved.contains(&MovedSection {
                    page,
                    section: stored.id,
                })
        });
        all.retain(|stored| stored.trashed_in.is_none() || (returns && stored.trashed_in == last_batch));
        all
    }
}
