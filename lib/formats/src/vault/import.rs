//! Takes the files of a vault one by one and makes a plan of them.
//!
//! A file whose bytes are those of the merge base is done at once and not kept; the others are kept, read, until all
//! are there, because a relation may name a memory of any file.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{MemoryId, TenantId};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::PersonId;
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::repositories::Repositories;

use super::base::{Base, BaseFile, hash_of};
use super::body::Layout;
use super::changes::{Comparison, bad_field};
use super::freeform::{Changes, Imported, NoteOptions};
use super::new_memory::store_of;
use super::note::{BadField, Note};
use super::plan::{Change, Conflict, ConflictReason, MemoryRef, Plan, StoreMemory};
use super::relations::{self, Source};
use super::targets::Targets;
use super::{ArchiveError, BASE_PATH, FILE_BYTES_MAX, leftovers};
use crate::graph::Graph;
use crate::redaction::Redactor;

/// Most bytes of changed files of one import.
const CHANGED_BYTES_MAX: usize = 256 << 20;

/// The memories that an import has to read.
#[derive(Default)]
pub struct Reach {
    /// The keys of the projects that its notes are for.
    pub projects: BTreeSet<String>,
    /// An ID or a relation may name a memory of another project.
    pub is_wider: bool,
}

/// Collects files; [`Importer::finish`] compares them with the graph.
pub struct Importer<'a> {
    tenant: &'a TenantId,
    graph: &'a Graph,
    redactor: Redactor,
    options: NoteOptions,
    has_documents: bool,
    importer: Option<(PersonId, Repositories)>,
    base: Option<Base>,
    by_hash: BTreeMap<String, MemoryId>,
    notes: Vec<Note>,
    /// The whole text of each file that is no exported note, by its path.
    page_texts: BTreeMap<String, String>,
    held_bytes: usize,
    plan: Plan,
}

impl<'a> Importer<'a> {
    /// An import into the graph of `tenant`.
    pub fn new(tenant: &'a TenantId, graph: &'a Graph) -> Self {
        Self {
            tenant,
            graph,
            redactor: Redactor::default(),
            options: NoteOptions::default(),
            has_documents: false,
            importer: None,
            base: None,
            by_hash: BTreeMap::new(),
            notes: Vec::new(),
            page_texts: BTreeMap::new(),
            held_bytes: 0,
            plan: Plan::default(),
        }
    }

    /// The same import with these options.
    #[must_use]
    pub fn with_options(self, options: NoteOptions) -> Self {
        Self { options, ..self }
    }

    /// The same import, in which each section of a file becomes a memory.
    #[must_use]
    pub fn of_documents(self) -> Self {
        Self {
            has_documents: true,
            ..self
        }
    }

    /// The same import by a person, whose personal memory takes the new notes that the tenant's list does not admit.
    #[must_use]
    pub fn by_person(self, person: PersonId, list: Repositories) -> Self {
        Self {
            importer: Some((person, list)),
            ..self
        }
    }

    /// Takes out the files that are pages of documents, as their paths and texts. The leader imports those.
    pub fn take_pages(&mut self) -> Vec<(String, String)> {
        let (pages, notes): (Vec<_>, Vec<_>) = std::mem::take(&mut self.notes)
            .into_iter()
            .partition(|note| note.is_document);
        self.notes = notes;
        // The texts of the other files stay, because those are screened for erased text.
        let file = |note: Note| {
            let text = self.page_texts.remove(&note.path).unwrap_or_default();
            (super::original_path(&note.path).to_owned(), text)
        };
        pages.into_iter().map(file).collect()
    }

    /// The paths and texts of the files that would be stored whole, by their projects.
    pub fn whole_files(&self) -> BTreeMap<String, Vec<(String, String)>> {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for note in self.notes.iter().filter(|note| note.layout == Layout::Freeform) {
            let text = self.page_texts.get(&note.path).cloned().unwrap_or_default();
            let project = self.place(note.text("project").unwrap_or_default());
            all.entry(project)
                .or_default()
                .push((super::original_path(&note.path).to_owned(), text));
        }
        all
    }

    /// Reports some of [`Self::whole_files`] as skipped, and imports nothing of them.
    pub fn leave_out(&mut self, paths: &BTreeSet<String>, why: &str) {
        self.notes
            .retain(|note| !paths.contains(super::original_path(&note.path)));
        for path in paths {
            self.skip(path, why);
        }
    }

    /// What the files that were read must be compared with.
    pub fn reach(&self) -> Reach {
        let mut reach = Reach::default();
        for note in &self.notes {
            reach
                .projects
                .insert(name_key(&self.place(note.text("project").unwrap_or_default())));
            let has_relations = !note.body.relations.is_empty() || note.front.get("edges").is_some();
            // Before format 8, a document also needs the tombstones, which only the whole tenant's export has.
            reach.is_wider |= note.layout != Layout::Freeform || has_relations || note.is_document;
        }
        reach.is_wider |= self.base.is_some();
        reach
    }

    /// The project of a new note that names this one.
    fn place(&self, stated: &str) -> String {
        let chosen = self.options.project.as_deref();
        match &self.importer {
            Some((person, list)) => list.imported(person, stated, chosen),
            None => chosen.unwrap_or(stated).to_owned(),
        }
    }

    /// Takes the merge base. Before any other file.
    pub(super) fn set_base(&mut self, text: &str) -> Result<(), ArchiveError> {
        let base = Base::read(text).map_err(|e| ArchiveError::Base { why: e.to_string() })?;
        // A base of another tenant says nothing about this graph.
        if base.tenant_id != self.tenant.as_str() {
            return Ok(());
        }
        self.by_hash = base
            .files
            .iter()
            .filter_map(|(id, file)| Some((file.sha256.clone(), id.parse().ok()?)))
            .collect();
        self.base = Some(base);
        Ok(())
    }

    /// Takes one file.
    pub(super) fn add(&mut self, path: &str, text: &str) -> Result<(), ArchiveError> {
        debug_assert_ne!(path, BASE_PATH, "the base goes through set_base");
        if text.len() > FILE_BYTES_MAX {
            return Err(ArchiveError::FileTooLarge {
                path: path.to_owned(),
                max: FILE_BYTES_MAX,
            });
        }
        if self.is_untouched(text) {
            self.plan.unchanged += 1;
            return Ok(());
        }
        self.held_bytes = self.held_bytes.saturating_add(text.len());
        if self.held_bytes > CHANGED_BYTES_MAX {
            return Err(ArchiveError::TooManyChanges { max: CHANGED_BYTES_MAX });
        }
        let read = if self.has_documents {
            Note::read_document
        } else {
            Note::read
        };
        match read(path, text) {
            Ok(note) => {
                if note.is_document || note.layout == Layout::Freeform {
                    self.page_texts.insert(path.to_owned(), text.to_owned());
                }
                self.notes.push(note);
            }
            Err(bad) => self.plan.changes.push(Change::Conflict(unreadable(path, bad))),
        }
        Ok(())
    }

    /// Reports a file that is left out.
    pub(super) fn skip(&mut self, path: &str, why: &str) {
        self.plan.changes.push(Change::Conflict(skipped(path, why)));
    }

    /// As it was written, about a memory that is there or was erased since: nothing to do, whatever the graph says.
    fn is_untouched(&self, text: &str) -> bool {
        let Some(id) = self.by_hash.get(&hash_of(text.as_bytes())) else {
            return false;
        };
        self.graph.memory(*id).is_some() || self.graph.is_erased(*id) || self.graph.merged_into(*id).is_some()
    }

    /// Compares everything that changed.
    pub fn finish(mut self) -> Plan {
        let mut notes = std::mem::take(&mut self.notes);
        notes.order_by(|a, b| a.path.cmp(&b.path));
        let mut targets = Targets::new(self.graph, &self.redactor);
        let mut found = Found::default();
        let mut sorted = Vec::new();
        let mut imported = Imported::of(self.graph);
        for note in &notes {
            let changes = match self.sort(note, &mut found.seen) {
                Sorted::Known(id) => {
                    sorted.push((note, MemoryRef::Known(id), false));
                    continue;
                }
                Sorted::New(store) if note.layout == Layout::Freeform => imported.compare(note, *store, &self.options),
                Sorted::New(store) => Changes {
                    stores: vec![*store],
                    ..Changes::default()
                },
                Sorted::Refused(conflicts) => {
                    found.conflicts.extend(conflicts);
                    continue;
                }
            };
            let is_edited = !changes.stores.is_empty() || !changes.updates.is_empty();
            let mut first = changes.known.map(MemoryRef::Known);
            for mut store in changes.stores {
                store.key = targets.add_new(store.id, &store.label, &store.scope.project);
                first = first.or(Some(MemoryRef::New(store.key)));
                found.conflicts.extend(leftovers::of_new_memory(note, &store));
                found.stores.push(store);
            }
            let updates = changes.updates.into_iter();
            found.conflicts.extend(changes.conflicts);
            found
                .note_updates
                .extend(updates.map(|update| Change::UpdateMemory(Box::new(update))));
            if let Some(first) = first {
                for name in note.text("title").into_iter().chain([note.file_name(), note.label()]) {
                    targets.add_other_name(name, first);
                }
                sorted.push((note, first, is_edited));
            }
        }
        for (note, memory, is_edited) in sorted {
            if !self.compare(note, memory, &mut targets, &mut found) && !is_edited {
                self.plan.unchanged += 1;
            }
        }
        found.into_plan(self.plan, targets)
    }

    /// Compares one file; says whether it asks for anything.
    fn compare(&self, note: &Note, memory: MemoryRef, targets: &mut Targets<'_>, found: &mut Found) -> bool {
        let before = found.count();
        found
            .conflicts
            .extend(leftovers::of_note(note, note.id().ok().flatten()));
        let base = self.base_of(memory);
        if let MemoryRef::Known(id) = memory
            && note.layout != Layout::Freeform
            && let Some(record) = self.graph.record(id)
        {
            let version = base.map(|base| base.version);
            let (update, conflicts) = Comparison::of(note, record, version, &self.redactor);
            found.updates.extend(update.map(|u| Change::UpdateMemory(Box::new(u))));
            found.conflicts.extend(conflicts);
        }
        let project = match memory {
            MemoryRef::Known(id) => self.graph.memory(id).map(|m| m.scope.project.clone()),
            MemoryRef::New(_) => Some(self.place(note.text("project").unwrap_or_default())),
        };
        let project = &project.unwrap_or_default();
        let source = Source { memory, project, base };
        for change in relations::compare(note, &source, self.graph, targets) {
            match change {
                Change::DeleteLink { .. } => found.deletions.push(change),
                Change::Conflict(conflict) => found.conflicts.push(conflict),
                change => found.links.push(change),
            }
        }
        found.count() > before
    }

    fn base_of(&self, memory: MemoryRef) -> Option<&BaseFile> {
        let MemoryRef::Known(id) = memory else { return None };
        self.base.as_ref().and_then(|base| base.files.get(&id.to_string()))
    }

    /// Which memory a file is about: one that is there, a new one, or none that it may be about.
    fn sort(&self, note: &Note, seen: &mut BTreeSet<MemoryId>) -> Sorted {
        let id = match note.id() {
            Ok(id) => id,
            Err(bad) => return Sorted::Refused(vec![bad_field(bad, note, None)]),
        };
        let refuse = |field: &str, vault: Option<String>, current: Option<String>, reason| {
            Sorted::Refused(vec![Conflict {
                node_id: id,
                path: note.path.clone(),
                field: field.to_owned(),
                base: None,
                vault,
                current,
                reason,
            }])
        };
        // Files of the older product name tenants of another system: they say nothing here.
        let tenant = note
            .text("tenant_id")
            .filter(|t| !t.is_empty() && *t != self.tenant.as_str());
        if let Some(tenant) = tenant.filter(|_| note.version().is_some()) {
            let shown: String = tenant.chars().take(80).collect();
            return refuse(
                "tenant_id",
                Some(shown),
                Some(self.tenant.to_string()),
                ConflictReason::OtherTenant,
            );
        }
        let Some(id) = id else {
            return self.new_memory(note, None);
        };
        let text = Some(id.to_string());
        if !seen.insert(id) {
            return refuse("node_id", text, None, ConflictReason::DoubledId);
        }
        if self.graph.record(id).is_some() {
            return Sorted::Known(id);
        }
        if self.graph.is_erased(id) {
            return refuse("node_id", text, None, ConflictReason::Erased);
        }
        if let Some(into) = self.graph.merged_into(id) {
            return refuse("node_id", text, Some(into.to_string()), ConflictReason::Merged);
        }
        self.new_memory(note, Some(id))
    }

    fn new_memory(&self, note: &Note, id: Option<MemoryId>) -> Sorted {
        match store_of(note, id) {
            Ok(mut store) => {
                store.scope.project = self.place(&store.scope.project);
                Sorted::New(Box::new(store))
            }
            Err((bad, reason)) => {
                let mut conflict = bad_field(bad, note, id);
                conflict.reason = reason.unwrap_or(conflict.reason);
                Sorted::Refused(vec![conflict])
            }
        }
    }
}

/// What a file is about.
enum Sorted {
    Known(MemoryId),
    New(Box<StoreMemory>),
    Refused(Vec<Conflict>),
}

/// Changes by sort, until they are put in order.
#[derive(Default)]
struct Found {
    seen: BTreeSet<MemoryId>,
    /// They go first, so that a reworded part is not merged into the one that it replaces.
    note_updates: Vec<Change>,
    stores: Vec<StoreMemory>,
    updates: Vec<Change>,
    deletions: Vec<Change>,
    links: Vec<Change>,
    conflicts: Vec<Conflict>,
}

impl Found {
    fn count(&self) -> usize {
        self.note_updates.len() + self.updates.len() + self.deletions.len() + self.links.len() + self.conflicts.len()
    }

    /// Memories first, so that links find both ends.
    fn into_plan(self, mut plan: Plan, targets: Targets<'_>) -> Plan {
        let unreadable = std::mem::take(&mut plan.changes);
        let changes = &mut plan.changes;
        changes.extend(self.note_updates);
        changes.extend(
            self.stores
                .into_iter()
                .map(|store| Change::StoreMemory(Box::new(store))),
        );
        changes.extend(targets.stubs.into_iter().map(Change::StubNote));
        changes.extend(self.updates);
        changes.extend(self.deletions);
        changes.extend(self.links);
        changes.extend(unreadable);
        changes.extend(self.conflicts.into_iter().map(Change::Conflict));
        plan
    }
}

pub(super) fn skipped(path: &str, why: &str) -> Conflict {
    Conflict {
        node_id: None,
        path: path.chars().take(200).collect(),
        field: "file".to_owned(),
        base: None,
        vault: None,
        current: None,
        reason: ConflictReason::Skipped(why.to_owned()),
    }
}

fn unreadable(path: &str, bad: BadField) -> Conflict {
    Conflict {
        node_id: None,
        path: path.to_owned(),
        field: bad.field.to_owned(),
        base: None,
        vault: None,
        current: None,
        reason: ConflictReason::Invalid(bad.why),
    }
}
