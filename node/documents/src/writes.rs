//! Turns the matching of a page into commands.

mod changes;
mod rows;

use std::collections::{BTreeMap, BTreeSet};
use waggle_domain::state::tables::typed::TenantRows;

use waggle_domain::base::id::{EvidenceId, MemoryId, PairId, TenantId, derived_uuid};
use waggle_domain::base::kind::{Confidence, Origin};
use waggle_domain::base::scope::{Scope, namespace_of};
use waggle_domain::base::statement::{Fingerprint, Statement};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::{Annotated, MemoryAttributes, tags};
use waggle_domain::graph::memory::{Memory, VectorDraft};
use waggle_domain::graph::section::{SectionLocation, wording_of};

use waggle_domain::state::command::{NewEvidence, NewMemory, Remember, UpdateMemory};
use waggle_domain::state::sections::{ChangeSections, Revision};
use waggle_formats::redaction::ERASED_PLACEHOLDER;
use waggle_formats::vault::documents::units::short_text_digest;
use waggle_formats::vault::documents::{Page, derived_id};
use waggle_language::deleted::generations;
use waggle_language::extract::RULES_VERSION;
use waggle_language::read::{StatementInput, read_statement};

use crate::import::Import;
use crate::matching::{Matching, Slot};
use crate::report::{Notice, NoticeKind, PagePlan, PageReport};
use crate::stored::{Correction, StoredSection, removal_by_person};

/// A command is closed once it has this many changes.
const CHANGES_ENOUGH: usize = 200;

/// A section is many statements, so it closes no memory by inference, and only equal text merges with it.
pub fn as_section(statement: Statement) -> Statement {
    Statement {
        canonical: None,
        acronym: None,
        general: Vec::new(),
        claims: Vec::new(),
        ends: Vec::new(),
        ..statement
    }
}

pub(crate) fn read_section(import: &Import<'_>, page: &Page, label: &str, content: &str) -> Statement {
    as_section(read_statement(&StatementInput {
        label,
        content,
        kind: page.kind,
        author: &import.author.0,
        observed_at: import.now,
    }))
}

fn empty_command(tenant: TenantId, scope: Scope) -> ChangeSections {
    ChangeSections::new(Remember {
        tenant,
        namespace: namespace_of(&scope.project),
        scope,
        origin: Origin::Manual,
        // It has no turns.
        pair: PairId::from_bytes([0; 16]),
        turns: Vec::new(),
        memories: Vec::new(),
        links: Vec::new(),
    })
}

/// The commands that move these live sections to the trash.
pub fn removals(rows: TenantRows<'_>, sections: &[MemoryId]) -> Vec<ChangeSections> {
    // A joined project has sections under several names, and a command concerns one.
    let mut by_project = BTreeMap::<_, Vec<_>>::new();
    for memory in sections.iter().filter_map(|id| rows.memory(*id)) {
        by_project.entry(memory.scope.project).or_default().push(memory.id);
    }
    let mut commands = Vec::new();
    for (project, ids) in by_project {
        let scope = Scope {
            project,
            ..Scope::default()
        };
        commands.extend(ids.chunks(CHANGES_ENOUGH).map(|removed| ChangeSections {
            removed: removed.to_vec(),
            ..empty_command(rows.tenant().clone(), scope.clone())
        }));
    }
    commands
}

/// The command that notes an import of a source's whole folder. `None` if a recent one is noted.
pub fn note_of_folder(import: &Import<'_>) -> Option<ChangeSections> {
    let source = import.source.digest();
    if import.rows.folder_imported_by(import.project_digest, source) >= Some(import.now) {
        return None;
    }
    Some(ChangeSections {
        imported_folder: Some(source),
        ..empty_note(import)
    })
}

/// The command that follows the last file of a source's first import. `None` for a later import.
pub fn note_of_last_file(import: &Import<'_>) -> Option<ChangeSections> {
    import.is_first_import().then(|| ChangeSections {
        compared_folder: Some(import.source.digest()),
        ..empty_note(import)
    })
}

fn empty_note(import: &Import<'_>) -> ChangeSections {
    let scope = Scope {
        project: import.source.project.clone(),
        ..Scope::default()
    };
    empty_command(import.tenant(), scope)
}

/// The ID that every site derives for a section with these short digests.
fn first_id(import: &Import<'_>, page: u64, heading: u64, units: &[u64]) -> MemoryId {
    let units = Vec::from_iter(units.iter().map(|digest| short_text_digest(*digest)));
    let name = serde_json::json!([import.project, import.source.digest(), page, heading, units]);
    derived_id(&format!("section/{name}"))
}

/// What the file has at one place.
struct Section {
    label: String,
    content: String,
    place: SectionLocation,
    digests: Vec<u128>,
}

struct Writer<'w, 'a> {
    import: &'w mut Import<'a>,
    page: &'w Page,
    matching: &'w Matching<'w>,
    /// The page's own tags, in their stored form.
    tags: Vec<String>,
    date: Option<Millis>,
    /// A section has that date already.
    has_date: bool,
    /// The IDs of the new sections.
    used: BTreeSet<MemoryId>,
    commands: Vec<ChangeSections>,
    next: ChangeSections,
    report: PageReport,
}

pub(crate) fn plan(
    import: &mut Import<'_>,
    page: &Page,
    matching: &Matching<'_>,
    whole_notes: &[Memory],
    report: PageReport,
) -> PagePlan {
    let stored_of = |slot: &Slot| matching.stored.get(slot.stored?);
    let is_same = |slot: &Slot| {
        let Some(stored) = stored_of(slot) else { return false };
        let imported = &stored.place.units;
        let present = matching.units.short_digests(&slot.units);
        // A new redaction rule is no change of the file, so it ends no correction.
        let is_only_masked = || {
            let unmasked = Vec::from_iter(page.unmasked.iter().map(|(short, _)| *short));
            let is_in_file = unmasked.windows(imported.len().max(1)).any(|run| run == imported);
            // Masking changes a short digest. If only a long one has changed, as by a leading number, then the file has.
            is_in_file
                && present != *imported
                && present
                    .iter()
                    .all(|unit| imported.contains(unit) || !unmasked.contains(unit))
        };
        if matching.ends_deletions && stored.is_deleted() {
            return false;
        }
        stored.digests == matching.units.digests(&slot.units) || (stored.correction.is_some() && is_only_masked())
    };
    let mut dropped = Vec::from_iter(matching.unsettled().into_iter().map(|index| &matching.stored[index]));
    dropped.retain(|stored| !is_masked_by_peer(matching, stored));
    let has_changed = !matching.slots.iter().all(is_same) || dropped.iter().any(|stored| stored.may_be_revised());
    let with_memory = matching.stored.iter().filter(|stored| stored.memory.is_some());
    let stored_date = with_memory.filter_map(|stored| stored.place.date).max();
    // Git also dates a page anew that was only moved or checked out again.
    let date = if page.states_date || has_changed {
        page.date.or(stored_date)
    } else {
        stored_date.or(page.date)
    };
    let stays_dated = |slot: &Slot| {
        let stored = stored_of(slot).filter(|stored| stored.memory.is_some() && stored.place.date >= date);
        stored.is_some() && is_same(slot)
    };

    let mut writer = Writer::new(import, page, matching, date, report);
    let positions = matching.positions();
    writer.renew_held_rows(&positions);
    writer.has_date = !matching.slots.iter().all(is_same) || matching.slots.iter().any(stays_dated);
    for (slot, position) in matching.slots.iter().zip(positions) {
        let mut section = writer.section(&slot.units, position);
        match stored_of(slot) {
            None => _ = writer.store(section, false),
            Some(stored) if is_same(slot) => writer.keep(stored, section),
            Some(stored) => {
                let is_replaced = stored.digests.iter().any(|digest| !matching.has(*digest));
                let is_later = date > stored_date && !stored.is_of_format_7;
                if is_replaced && !is_later && !(stored.is_of_format_7 && stored.is_plain()) {
                    section.place.revised_at = Some(writer.import.now);
                }
                writer.replace(stored, section);
            }
        }
        writer.close_if_full();
    }
    for stored in dropped {
        writer.drop_section(stored);
        writer.close_if_full();
    }
    for note in whole_notes {
        writer.end_whole_note(note);
    }
    writer.finish()
}

/// A partner has erased a text, and imported the page again with that text masked. This site has no record of the text, and so keeps the
/// erased section out whole. The masked section only looks as if the file had dropped it.
fn is_masked_by_peer(matching: &Matching<'_>, stored: &StoredSection) -> bool {
    let is_in_file = |erased: &StoredSection| {
        erased.correction == Some(Correction::Erased)
            && erased.place.heading == stored.place.heading
            && erased.digests.iter().all(|digest| matching.has_alike(*digest))
    };
    let is_masked = stored
        .memory
        .as_ref()
        .is_some_and(|memory| memory.content.contains(ERASED_PLACEHOLDER));
    is_masked && matching.stored.iter().any(is_in_file)
}

impl<'w, 'a> Writer<'w, 'a> {
    fn new(
        import: &'w mut Import<'a>,
        page: &'w Page,
        matching: &'w Matching<'w>,
        date: Option<Millis>,
        report: PageReport,
    ) -> Self {
        let scope = Scope {
            project: import.source.project.clone(),
            ..page.scope.clone()
        };
        let allowed = page.tags.iter().filter(|tag| !import.is_marked(tag));
        Self {
            tags: allowed.map(|tag| tags::of_caller(tag)).collect(),
            next: empty_command(import.tenant(), scope),
            import,
            page,
            matching,
            date,
            has_date: false,
            used: BTreeSet::new(),
            commands: Vec::new(),
            report,
        }
    }

    fn close_if_full(&mut self) {
        if self.next.size() >= CHANGES_ENOUGH {
            let empty = empty_command(self.import.tenant(), self.next.remember.scope.clone());
            self.commands.push(std::mem::replace(&mut self.next, empty));
        }
    }

    fn finish(mut self) -> PagePlan {
        if self.next.size() > 0 {
            self.commands.push(self.next);
        }
        for command in &mut self.commands {
            command.is_release = self.report.held.as_ref().is_some_and(|held| held.is_released);
        }
        PagePlan {
            commands: self.commands,
            report: self.report,
        }
    }

    fn notice(&mut self, kind: NoticeKind, id: MemoryId, current: Option<&Memory>, section: Option<&Section>) {
        self.report.notices.push(Notice {
            current: current.map(|memory| memory.content.clone()),
            file: section.map(|section| section.content.clone()),
            ..Notice::new(kind, Some(id))
        });
    }

    fn section(&self, run: &[usize], position: u64) -> Section {
        let units = self.matching.units;
        let label = units.label(run[0]).to_owned();
        let content = units.content_with_name(run, |unit| self.matching.is_stored(unit));
        let times = [self.page.valid_from, self.page.valid_to].map(|at| at.map(|at| at.0));
        let fields = serde_json::json!([self.tags, times]).to_string();
        let place = SectionLocation {
            source: self.import.source.digest(),
            page: self.import.source.page_of(&self.page.file),
            position,
            heading: units.heading(run[0]),
            wording: wording_of(&label, &content),
            fields: Fingerprint::of("fields", &fields).0,
            date: self.date,
            revised_at: None,
            expires_at: self.page.valid_to,
            units: units.short_digests(run),
        };
        let digests = units.digests(run);
        Section {
            label,
            content,
            place,
            digests,
        }
    }

    fn attributes(&self, place: &SectionLocation) -> Vec<String> {
        let [url, base_url] =
            [&self.page.url, &self.page.base_url].map(|url| if self.import.is_marked(url) { "" } else { url });
        let attributes = MemoryAttributes::default()
            .with_urls(url, base_url)
            .of_document(&self.page.path)
            .in_source(&self.import.source.name)
            .with_page_status(&self.page.status)
            .at_place(place);
        attributes.to_tags()
    }

    /// Stores a new section, unless its ID says that it was deleted where this site has no row of it.
    fn store(&mut self, section: Section, is_pinned: bool) -> Option<MemoryId> {
        let id = match self.new_id(&section.place) {
            Ok(id) => id,
            Err(withdrawn) => {
                self.keep_row(
                    &StoredSection::gone(withdrawn, SectionLocation::default(), None),
                    &section,
                );
                self.report
                    .notices
                    .push(Notice::new(NoticeKind::Withheld, Some(withdrawn)));
                return None;
            }
        };
        self.note_digests(id, &section, None);
        let mut all = [self.tags.clone(), self.attributes(&section.place)].concat();
        all.extend(is_pinned.then(|| tags::PINNED.to_owned()));
        let now = self.import.now;
        let is_valid = |start: &Millis| *start <= now && self.page.valid_to.is_none_or(|end| *start < end);
        self.next.remember.memories.push(NewMemory {
            id,
            statement: read_section(self.import, self.page, &section.label, &section.content),
            evidence: NewEvidence {
                id: EvidenceId::from_bytes(derived_uuid(now, &[&id.bytes(), self.import.author.0.as_bytes()])),
                span: None,
                text: section.content.clone(),
                observed_at: None,
            },
            label: section.label,
            content: section.content,
            kind: self.page.kind,
            tags: all,
            source_prompt: if self.import.is_marked(&self.page.source_prompt) {
                String::new()
            } else {
                self.page.source_prompt.clone()
            },
            metadata: String::new(),
            confidence: Confidence::Explicit,
            valid_from: self.page.valid_from.or(self.date.filter(is_valid)),
            // Its page may have expired before it was imported.
            default_valid_from: self.page.valid_to.filter(|end| *end <= now).map(|end| end.plus(-1)),
            valid_to: self.page.valid_to,
            due: None,
            rules_version: RULES_VERSION,
            vector: VectorDraft::Pending,
            similar: None,
        });
        self.report.created += 1;
        Some(id)
    }

    /// Every site derives the same ID for the same text. The error is an ID that somebody has withdrawn.
    fn new_id(&mut self, place: &SectionLocation) -> Result<MemoryId, MemoryId> {
        let rows = self.import.rows;
        let first = first_id(self.import, place.page, place.heading, &place.units);
        for id in generations(first) {
            let is_free = !rows.fate(id).was_stored() && !rows.was_erased(id);
            if is_free && self.used.insert(id) {
                return Ok(id);
            }
            let has_row = || self.import.source_rows().iter().any(|(key, _)| key.memory == id);
            if !is_free && removal_by_person(rows, id).is_some() && !has_row() && self.used.insert(id) {
                return Err(id);
            }
        }
        let parts: [&[u8]; 2] = [&first.bytes(), &place.position.to_be_bytes()];
        Ok(MemoryId::from_bytes(derived_uuid(self.import.now, &parts)))
    }

    /// The file still has the text that was imported, so a correction of the section stays. Only the section's place and fields may have
    /// changed.
    fn keep(&mut self, stored: &StoredSection, mut section: Section) {
        let Some(memory) = &stored.memory else {
            if stored.correction != Some(Correction::Merged) {
                self.notice(NoticeKind::Withheld, stored.id, None, None);
            }
            return self.keep_row(stored, &section);
        };
        section.place.revised_at = stored.place.revised_at;
        // One section has the page's date, and none has a later one.
        if std::mem::replace(&mut self.has_date, true) {
            section.place.date = stored.place.date.min(self.date);
        }
        self.revise(stored, memory, section, stored.correction.is_none());
    }

    /// Writes what differs of a section's place and fields, and with `takes_text` of its words.
    fn revise(&mut self, stored: &StoredSection, memory: &Memory, mut section: Section, takes_text: bool) {
        let mut update = update_of(self.import, memory);
        let mut all = memory.stored_tags_without_facts();
        all.retain(|tag| !tags::is_of_document(tag));
        if stored.correction == Some(Correction::Ended) {
            section.place.fields = stored.place.fields;
            section.place.expires_at = stored.place.expires_at;
        } else if section.place.fields != stored.place.fields {
            // Somebody may have added tags, which the first import in this format cannot tell from the file's.
            if !stored.is_of_format_7 {
                all = tags::partition(&all).1.into_iter().map(str::to_owned).collect();
            }
            all.extend(self.tags.iter().cloned());
            update.valid_from = self.page.valid_from;
            if section.place.expires_at != stored.place.expires_at {
                update.valid_to = Some(section.place.expires_at.unwrap_or(UpdateMemory::NO_END));
            }
        }
        if !takes_text {
            section.place.wording = stored.place.wording;
        }
        all.extend(self.attributes(&section.place));
        all.sort();
        all.dedup();

        let is_reworded = takes_text && (&memory.label, &memory.content) != (&section.label, &section.content);
        let joins_source = self.import.source.is_named() && memory.attributes.source().is_none();
        if stored.trashed_in.is_some() {
            self.next.returned.push(stored.id);
            self.report.returned += 1;
        }
        self.note_digests(stored.id, &section, stored.row.as_ref());
        if !is_reworded && all == memory.stored_tags_without_facts() {
            return;
        }
        update.tags = Some(all);
        update.metadata = stored.is_of_format_7.then(String::new);
        let evidence = (is_reworded || joins_source).then(|| section.content.clone());
        if is_reworded {
            update.statement = Some(read_section(self.import, self.page, &section.label, &section.content));
            update.label = Some(section.label);
            update.content = Some(section.content);
            update.vector = Some(VectorDraft::Pending);
        }
        self.next.revised.push(Revision { update, evidence });
        self.report.updated += 1;
    }
}

/// An update that changes nothing yet.
fn update_of(import: &Import<'_>, memory: &Memory) -> UpdateMemory {
    UpdateMemory {
        tenant: import.tenant(),
        id: memory.id,
        expected_version: None,
        based_on_version: memory.version,
        label: None,
        content: None,
        tags: None,
        valid_from: None,
        valid_to: None,
        metadata: None,
        statement: None,
        rules_version: RULES_VERSION,
        vector: None,
        note: String::new(),
    }
}
