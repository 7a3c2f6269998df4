//! Notes without a `node_id`. The metadata of their memories says which note and which revision of it they came from, so that
//! an edit replaces the old text. What anyone else has said or edited in such a memory is never replaced.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use waggle_domain::base::id::MemoryId;
use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::facts::{LineFacts, Owner};
use waggle_domain::graph::attributes::{Category, MemoryAttributes, Placement, Provenance, tags};
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::section::{SectionLocation, page_of, unnamed_source};
use waggle_language::deleted::generations;

use super::freeform_fields::{add_own_dates, attributes_of, has_all, has_rules, in_folders_of, stored_tags};
use super::leftovers;
use super::note::Note;
use super::parts::{by_size, rules};
use super::plan::{Conflict, ConflictReason, StoreMemory, UpdateMemory};
use crate::graph::Graph;
use crate::waggle::fields::derived;

const LABEL_CHARS_MAX: usize = 80;
pub const WITHDRAWN_WHOLE: &str = "was imported as one note, which somebody has retired or deleted";

/// What an import knows about its notes.
#[derive(Clone, Debug, Default)]
pub struct NoteOptions {
    /// Where new memories go, whatever their files say.
    pub project: Option<String>,
    /// Identifies the folder, which tells notes with the same path apart. Without it, no note replaces another.
    pub folder: String,
    /// When a rule or part ends that its note no longer has.
    pub now: Millis,
    /// When the notes were last changed. An outdated copy ends nothing that was imported since.
    pub modified_at: Option<Millis>,
}

/// The metadata, in canonical order.
#[derive(Deserialize, Serialize)]
pub struct Origin {
    /// The memory's evidence count after the import. Before format 7, more means that someone else has repeated or edited it.
    evidence: u32,
    pub note: String,
    pub part: String,
    /// Empty once the note no longer has this part.
    pub revision: String,
    /// A digest of the imported text.
    pub text: String,
}

impl Origin {
    fn first_id(&self, project_key: &str) -> MemoryId {
        first_id(project_key, &self.note, &self.part)
    }

    /// Whether the note created `memory`, instead of being merged into it, and is still its only source.
    pub fn owns(&self, memory: &Memory) -> bool {
        let first = self.first_id(&memory.scope.project_key());
        let facts = LineFacts::of(memory);
        let is_only_source = match facts.owner {
            // A peer before format 7 pins a memory without taking it from its file.
            Some(Owner::File(file)) => file == self.note && memory.attributes.placement() != Placement::Pinned,
            Some(_) => false,
            None => facts.writer.is_none() && memory.evidence_count <= self.evidence,
        };
        is_only_source && generations(first).any(|id| id == memory.id)
    }

    pub fn removed(self) -> String {
        let revision = String::new();
        Self { revision, ..self }.to_metadata()
    }

    fn to_metadata(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}

pub fn first_id(project_key: &str, note: &str, part: &str) -> MemoryId {
    MemoryId::from_uuid(derived(&format!("note/{project_key}/{note}/{part}")))
}

/// What one note asks for.
#[derive(Default)]
pub(super) struct Changes {
    /// The memory of its first part, unless that is the first of `stores`.
    pub(super) known: Option<MemoryId>,
    pub(super) stores: Vec<StoreMemory>,
    pub(super) updates: Vec<UpdateMemory>,
    pub(super) conflicts: Vec<Conflict>,
}

/// The memories of earlier imports.
pub(super) struct Imported<'a> {
    graph: &'a Graph,
    /// By project key and note.
    notes: BTreeMap<(String, String), Vec<(Origin, &'a Memory)>>,
    /// By project key and text. A rule that two files share has the origin of only one.
    rules: BTreeMap<(String, &'a str), Vec<&'a Memory>>,
    /// The project key, source and page of the sections that have a place.
    pages: BTreeSet<(String, u64, u64)>,
    /// The sections of sources with a name, by project key and page.
    named_pages: BTreeMap<(String, u64), Vec<&'a Memory>>,
}

impl<'a> Imported<'a> {
    pub(super) fn of(graph: &'a Graph) -> Self {
        let (mut notes, mut rules) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
        let mut pages = BTreeSet::new();
        let mut named_pages = BTreeMap::<_, Vec<_>>::new();
        for memory in graph.memories().map(|record| &record.memory) {
            if let Some(place) = SectionLocation::of(memory) {
                pages.insert((memory.scope.project_key(), place.source, place.page));
                if memory.attributes.source().is_some() {
                    let page = (memory.scope.project_key(), place.page);
                    named_pages.entry(page).or_default().push(memory);
                }
            }
            let (project, origin) = (
                memory.scope.project_key(),
                serde_json::from_str::<Origin>(&memory.metadata).ok(),
            );
            // One that ended because its file dropped it may still be in another file.
            let was_dropped =
                memory.valid_to.is_some() && origin.as_ref().is_some_and(|origin| origin.revision.is_empty());
            if memory.attributes.has(Provenance::Imported) && !was_dropped {
                let texts = memory.aliases.iter().map(|alias| &alias.text).chain([&memory.content]);
                texts.for_each(|text| rules.entry((project.clone(), text.as_str())).or_default().push(memory));
            }
            if let Some(origin) = origin.filter(|origin| !origin.revision.is_empty()) {
                notes
                    .entry((project, origin.note.clone()))
                    .or_default()
                    .push((origin, memory));
            }
        }
        Self {
            graph,
            notes,
            rules,
            pages,
            named_pages,
        }
    }

    /// The rule of another file in these words, if storing them again would only make it newer or undo its retirement.
    fn shared_rule(&self, store: &StoreMemory, wanted: &MemoryAttributes, now: Millis) -> Option<MemoryId> {
        let key = (name_key(&store.scope.project), store.content.as_str());
        let rules: &BTreeMap<(String, &str), Vec<&Memory>> = &self.rules;
        let twins = rules.get(&key).filter(|_| wanted.is(Category::Rule))?;
        let Some(current) = twins.iter().find(|twin| twin.state_at(now) != State::Closed) else {
            return twins.first().map(|retired| retired.id);
        };
        let stored = &current.attributes;
        let has_folder = |folder: &str| stored.folders().any(|own| own == folder);
        let is_covered = stored.folders().next().is_none()
            || (wanted.folders().next().is_some() && wanted.folders().all(has_folder));
        (is_covered && current.evidence_count > 1).then_some(current.id)
    }

    /// Why a file that was imported whole is not divided now, or the reverse.
    fn obstacle(&self, note: &Note, (project, name): &(String, String), options: &NoteOptions) -> Option<&'static str> {
        let now = options.now;
        let earlier = self
            .notes
            .get(&(project.clone(), name.clone()))
            .map_or(&[][..], Vec::as_slice);
        let has_sections = earlier.iter().any(|(_, memory)| memory.attributes.is_document());
        if !note.is_document {
            let page = (
                project.clone(),
                unnamed_source(&options.folder),
                page_of(&note.path, false),
            );
            // A source has no folder, so the text tells its page from another file of that name.
            let text = note.body.content.as_deref().unwrap_or_default();
            let is_in_note = |section: &&Memory| {
                section
                    .content
                    .lines()
                    .skip(1)
                    .max_by_key(|line| line.len())
                    .is_some_and(|line| text.contains(line))
            };
            let named = self.named_pages.get(&(project.clone(), page_of(&note.path, true)));
            let is_in_source = !has_rules(note) && named.is_some_and(|sections| sections.iter().any(is_in_note));
            let has_sections = has_sections || self.pages.contains(&page) || is_in_source;
            return has_sections.then_some("was imported by section, so import it with --documents again");
        }
        let was_retired = earlier.iter().any(|(_, whole)| whole.state_at(now) == State::Closed);
        let was_deleted = earlier.is_empty() && self.graph.is_erased(first_id(project, name, "1"));
        (!has_sections && (was_retired || was_deleted)).then_some(WITHDRAWN_WHOLE)
    }

    /// `whole` is the note as one memory, of any length.
    pub(super) fn compare(&mut self, note: &Note, whole: StoreMemory, options: &NoteOptions) -> Changes {
        let place = Some(&options.folder).filter(|folder| !folder.is_empty());
        let name = format!("{}/{}", place.unwrap_or(&whole.content), note.path);
        let key = (name_key(&whole.scope.project), digest(&name.to_lowercase()));
        if let Some(why) = self.obstacle(note, &key, options) {
            return Changes {
                conflicts: vec![super::import::skipped(&note.path, why)],
                ..Changes::default()
            };
        }
        let mut earlier: BTreeMap<String, (Origin, &Memory)> = BTreeMap::new();
        for (origin, memory) in self.notes.remove(&key).unwrap_or_default() {
            earlier.insert(origin.part.clone(), (origin, memory));
        }
        let mut changes = Changes::default();
        // Such a note has only the name of its file. An emptied file of rules or document ends what it had.
        let is_empty =
            whole.content == note.file_name() && note.body.content.as_deref().is_none_or(|text| text.trim().is_empty());
        if is_empty && !has_rules(note) && !note.is_document && !earlier.is_empty() {
            changes.known = earlier.values().next().map(|(_, memory)| memory.id);
            return changes;
        }
        let (of_rules, of_properties) = (attributes_of(note), MemoryAttributes::default());
        let properties = leftovers::properties(note).filter(|_| has_rules(note));
        let parts = if is_empty { Vec::new() } else { divide(note, whole) };
        for (position, (part, mut store)) in parts.into_iter().enumerate() {
            let is_front_matter = properties.as_ref().is_some_and(|text| store.content.ends_with(text));
            let attributes = if is_front_matter { &of_properties } else { &of_rules };
            let owned = attributes.clone().owned_by(&key.1);
            let said = (
                &store.label,
                &store.content,
                &store.tags,
                store.valid_from.map(|at| at.0),
                store.valid_to.map(|at| at.0),
            );
            let mut origin = Origin {
                evidence: 1,
                note: key.1.clone(),
                revision: digest(&serde_json::json!(said).to_string()),
                part,
                text: digest(&store.content),
            };
            match earlier.remove(&origin.part) {
                Some((before, memory))
                    if before.revision == origin.revision
                        && (has_all(memory, attributes, before.owns(memory)) || memory.content != store.content) =>
                {
                    changes.known = changes.known.or((position == 0).then_some(memory.id));
                    continue;
                }
                // Its new text would stay hidden in a section that has ended.
                Some((before, memory))
                    if note.is_document
                        && memory.state_at(options.now) == State::Closed
                        && store.valid_to.is_none() =>
                {
                    changes.updates.push(update_of(memory, note, before.removed()));
                }
                Some((before, memory)) if before.owns(memory) || memory.content == store.content => {
                    changes.known = changes.known.or((position == 0).then_some(memory.id));
                    origin.evidence = if before.owns(memory) {
                        memory.evidence_count + 1
                    } else {
                        0
                    };
                    // What other sources say too is not this note's to move to other folders.
                    let kept = in_folders_of(attributes, memory);
                    let mut tags = stored_tags(&store.tags, if before.owns(memory) { &owned } else { &kept });
                    let is_pinned = memory.attributes.placement() == Placement::Pinned;
                    tags.extend(is_pinned.then(|| tags::PINNED.to_owned()));
                    changes.updates.push(UpdateMemory {
                        label: Some(store.label),
                        content: Some(store.content),
                        tags: Some(tags),
                        valid_from: store.valid_from,
                        valid_to: store.valid_to,
                        ..update_of(memory, note, origin.to_metadata())
                    });
                    continue;
                }
                Some((before, memory)) if is_edited(&before, memory) => {
                    changes.conflicts.push(conflict(memory, note, Some(store.content)));
                    continue;
                }
                Some((before, memory)) => changes.updates.push(update_of(memory, note, before.removed())),
                None => {
                    if let Some(id) = self.shared_rule(&store, attributes, options.now) {
                        changes.known = changes.known.or((position == 0).then_some(id));
                        continue;
                    }
                }
            }
            // Not part of the revision, so that a note that an earlier release imported stays unchanged.
            add_own_dates(note, &mut store, options.now);
            store.tags = stored_tags(&store.tags, &owned);
            (store.stable_id, store.metadata) = (Some(origin.first_id(&key.0)), origin.to_metadata());
            changes.stores.push(store);
        }
        let body = note.body.content.as_deref().unwrap_or_default().trim();
        for (origin, memory) in earlier.into_values() {
            // An earlier release stored the file as one note, with a number for its part.
            let was_whole = (has_rules(note) && origin.part == "1" && memory.content.contains(body))
                || (note.is_document && !memory.attributes.is_document());
            if !was_whole && options.modified_at.is_some_and(|at| at < memory.recorded_at) {
                changes.conflicts.push(conflict(memory, note, None));
                continue;
            }
            let ends = origin.owns(memory) && memory.state_at(options.now) != State::Closed;
            changes.updates.push(UpdateMemory {
                valid_to: ends.then(|| options.now.max(memory.valid_from.plus(1))),
                ..update_of(memory, note, origin.removed())
            });
        }
        changes
    }
}

/// Whether the memory says neither what was imported, nor the same in other words.
fn is_edited(origin: &Origin, memory: &Memory) -> bool {
    let is_merged = generations(origin.first_id(&memory.scope.project_key())).all(|id| id != memory.id);
    digest(&memory.content) != origin.text
        && !(is_merged && memory.aliases.iter().any(|alias| digest(&alias.text) == origin.text))
}

fn conflict(memory: &Memory, note: &Note, vault: Option<String>) -> Conflict {
    Conflict {
        node_id: Some(memory.id),
        path: note.path.clone(),
        field: "content".to_owned(),
        base: None,
        vault,
        current: Some(memory.content.clone()),
        reason: ConflictReason::BothChanged,
    }
}

fn update_of(memory: &Memory, note: &Note, metadata: String) -> UpdateMemory {
    UpdateMemory {
        id: memory.id,
        path: note.path.clone(),
        expected_version: memory.version,
        label: None,
        content: None,
        tags: None,
        valid_from: None,
        valid_to: None,
        metadata: Some(metadata),
    }
}

/// The memories of a note, each under a name that other edits leave alone: a rule's text, a section's headings, or a
/// part's number.
fn divide(note: &Note, mut whole: StoreMemory) -> Vec<(String, StoreMemory)> {
    let text = std::mem::take(&mut whole.content);
    let part = |label: String, content: &str| StoreMemory {
        label,
        content: content.to_owned(),
        ..whole.clone()
    };
    let short = |text: &str| {
        text.lines()
            .next()
            .unwrap_or_default()
            .chars()
            .take(LABEL_CHARS_MAX)
            .collect::<String>()
    };
    if note.is_document {
        let mut parts = Vec::new();
        for section in super::document::sections(note) {
            parts.push((
                format!("{}.{}", digest(&section.label), section.number),
                part(section.label, &section.content),
            ));
        }
        return parts;
    }
    if has_rules(note) {
        let mut seen = BTreeSet::new();
        let rules = rules(&text);
        let distinct = rules
            .iter()
            .flat_map(|rule| by_size(rule))
            .filter(|rule| seen.insert(*rule));
        return distinct.map(|rule| (digest(rule), part(short(rule), rule))).collect();
    }
    let numbered = (1..).zip(by_size(&text)).map(|(number, content): (u32, &str)| {
        let label = match number {
            1 => whole.label.clone(),
            _ => format!("{} ({number})", short(&whole.label)),
        };
        (number.to_string(), part(label, content))
    });
    numbered.collect()
}

pub fn digest(text: &str) -> String {
    format!("{:016x}", derived(text).as_u64_pair().1)
}
