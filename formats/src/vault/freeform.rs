//! Notes without a `node_id`. The metadata of their memories says which note and which revision of it they came from, so that
//! an edit replaces the old text. What anyone else has said or edited in such a memory is never replaced.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use waggle_domain::base::id::MemoryId;
use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::{Memory, State};
use waggle_language::deleted::generations;

use super::note::{Note, parse_time};
use super::parts::{by_size, is_rule_file, rules};
use super::plan::{Conflict, ConflictReason, StoreMemory, UpdateMemory};
use crate::graph::Graph;
use crate::waggle::fields::derived;

const LABEL_CHARS_MAX: usize = 80;
/// A note's first lines, in which it may state its date.
const DATED_LINES: usize = 12;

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
struct Origin {
    /// The memory's evidence count after the import. More means that someone else has repeated or edited it.
    evidence: u32,
    note: String,
    part: String,
    /// Empty once the note no longer has this part.
    revision: String,
    /// A digest of the imported text.
    text: String,
}

impl Origin {
    fn first_id(&self, project_key: &str) -> MemoryId {
        MemoryId::from_uuid(derived(&format!("note/{project_key}/{}/{}", self.note, self.part)))
    }

    /// Whether the note created `memory`, instead of being merged into it, and is still its only source.
    fn owns(&self, memory: &Memory) -> bool {
        let first = self.first_id(&memory.scope.project_key());
        memory.evidence_count <= self.evidence && generations(first).any(|id| id == memory.id)
    }

    fn removed(self) -> String {
        let revision = String::new();
        Self { revision, ..self }.to_metadata()
    }

    fn to_metadata(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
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

/// The memories of earlier imports, by project key and note.
pub(super) struct Imported<'a>(BTreeMap<(String, String), Vec<(Origin, &'a Memory)>>);

impl<'a> Imported<'a> {
    pub(super) fn of(graph: &'a Graph) -> Self {
        let mut notes = BTreeMap::<_, Vec<_>>::new();
        for memory in graph.memories().map(|record| &record.memory) {
            if let Ok(origin) = serde_json::from_str::<Origin>(&memory.metadata)
                && !origin.revision.is_empty()
            {
                let key = (memory.scope.project_key(), origin.note.clone());
                notes.entry(key).or_default().push((origin, memory));
            }
        }
        Self(notes)
    }

    /// `whole` is the note as one memory, of any length.
    pub(super) fn compare(&mut self, note: &Note, whole: StoreMemory, options: &NoteOptions) -> Changes {
        let place = Some(&options.folder).filter(|folder| !folder.is_empty());
        let name = format!("{}/{}", place.unwrap_or(&whole.content), note.path);
        let key = (name_key(&whole.scope.project), digest(&name.to_lowercase()));
        let mut earlier: BTreeMap<String, (Origin, &Memory)> = BTreeMap::new();
        for (origin, memory) in self.0.remove(&key).unwrap_or_default() {
            earlier.insert(origin.part.clone(), (origin, memory));
        }
        let mut changes = Changes::default();
        // Such a note has only the name of its file. An emptied file of rules ends them.
        let is_empty =
            whole.content == note.file_name() && note.body.content.as_deref().is_none_or(|text| text.trim().is_empty());
        if is_empty && !is_rule_file(note.file_name()) && !earlier.is_empty() {
            changes.known = earlier.values().next().map(|(_, memory)| memory.id);
            return changes;
        }
        let parts = if is_empty { Vec::new() } else { divide(note, whole) };
        for (position, (part, mut store)) in parts.into_iter().enumerate() {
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
                Some((before, memory)) if before.revision == origin.revision => {
                    changes.known = changes.known.or((position == 0).then_some(memory.id));
                    continue;
                }
                Some((before, memory)) if before.owns(memory) || memory.content == store.content => {
                    changes.known = changes.known.or((position == 0).then_some(memory.id));
                    origin.evidence = if before.owns(memory) {
                        memory.evidence_count + 1
                    } else {
                        0
                    };
                    changes.updates.push(UpdateMemory {
                        label: Some(store.label),
                        content: Some(store.content),
                        tags: Some(store.tags),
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
                None => {}
            }
            // Not part of the revision, so that a note that an earlier release imported stays unchanged.
            add_own_dates(note, &mut store, options.now);
            (store.stable_id, store.metadata) = (Some(origin.first_id(&key.0)), origin.to_metadata());
            changes.stores.push(store);
        }
        for (origin, memory) in earlier.into_values() {
            if options.modified_at.is_some_and(|at| at < memory.recorded_at) {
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

/// Takes the start from the front matter or from a decision record's `Date:` line, and the end from `expires`.
fn add_own_dates(note: &Note, store: &mut StoreMemory, now: Millis) {
    let in_front = |keys: &[&'static str]| keys.iter().find_map(|key| parse_time(note.text(key)?));
    let mut lines = note
        .body
        .content
        .as_deref()
        .unwrap_or_default()
        .lines()
        .take(DATED_LINES);
    let in_text = lines.find_map(|line| {
        let (name, date) = line.split_once(':')?;
        parse_time(date.trim_matches(['*', '_', ' ']))
            .filter(|_| name.trim_matches(['*', '_', '-', ' ']).eq_ignore_ascii_case("date"))
    });
    let start = in_front(&["date", "created", "created_at"]).or(in_text);
    store.valid_from = store
        .valid_from
        .or(start.filter(|start| *start < store.valid_to.unwrap_or(now).min(now)));
    if let Some(end) = in_front(&["expires", "expires_at"]).filter(|_| store.valid_to.is_none()) {
        store.valid_from = store.valid_from.or((end <= now).then(|| end.plus(-1)));
        store.valid_to = Some(end).filter(|end| Some(*end) > store.valid_from);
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

/// The memories of a note, each under a name that other edits leave alone: a rule's text, or a part's number.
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
    if is_rule_file(note.file_name()) {
        let mut seen = std::collections::BTreeSet::new();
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

fn digest(text: &str) -> String {
    format!("{:016x}", derived(text).as_u64_pair().1)
}
