//! Notes without a `node_id`. The metadata of their memories says which note and which revision of it they came from, so that
//! an edit replaces the old text, and an unchanged note undoes no edit that was made here.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use waggle_memory::id::MemoryId;
use waggle_memory::memory::{Memory, State};
use waggle_memory::scope::name_key;
use waggle_memory::time::Millis;

use super::note::Note;
use super::parts::{by_size, is_rule_file, rules};
use super::plan::{StoreMemory, UpdateMemory};
use crate::graph::Graph;
use crate::waggle::fields::derived;

const LABEL_CHARS_MAX: usize = 80;

/// What an import knows about its notes.
#[derive(Clone, Debug, Default)]
pub struct NoteOptions {
    /// Where new memories go, whatever their files say.
    pub project: Option<String>,
    /// The name of the folder, which tells notes with the same path apart.
    pub folder: String,
    /// When a rule or part ends that its note no longer has.
    pub now: Millis,
}

/// The metadata, in canonical order.
#[derive(Deserialize, Serialize)]
struct Origin {
    note: String,
    part: String,
    /// Empty once the note no longer has this part.
    revision: String,
}

impl Origin {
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
        let key = (
            name_key(&whole.scope.project),
            digest(&format!("{}/{}", options.folder, note.path).to_lowercase()),
        );
        let mut earlier: BTreeMap<String, (Origin, &Memory)> = BTreeMap::new();
        for (origin, memory) in self.0.remove(&key).unwrap_or_default() {
            earlier.insert(origin.part.clone(), (origin, memory));
        }
        let mut changes = Changes::default();
        for (position, (part, mut store)) in divide(note, whole).into_iter().enumerate() {
            let said = (
                &store.label,
                &store.content,
                &store.tags,
                store.valid_from.map(|at| at.0),
                store.valid_to.map(|at| at.0),
            );
            let origin = Origin {
                note: key.1.clone(),
                revision: digest(&serde_json::json!(said).to_string()),
                part,
            };
            store.metadata = origin.to_metadata();
            let Some((before, memory)) = earlier.remove(&origin.part) else {
                let name = format!("note/{}/{}/{}", key.0, key.1, origin.part);
                store.stable_id = Some(MemoryId::from_uuid(derived(&name)));
                changes.stores.push(store);
                continue;
            };
            changes.known = changes.known.or((position == 0).then_some(memory.id));
            if before.revision != origin.revision {
                changes.updates.push(UpdateMemory {
                    label: Some(store.label),
                    content: Some(store.content),
                    tags: Some(store.tags),
                    valid_from: store.valid_from,
                    valid_to: store.valid_to,
                    ..update_of(memory, note, store.metadata)
                });
            }
        }
        for (origin, memory) in earlier.into_values() {
            let removed = Origin {
                revision: String::new(),
                ..origin
            };
            let is_open = memory.state_at(options.now) != State::Closed;
            changes.updates.push(UpdateMemory {
                valid_to: is_open.then(|| options.now.max(memory.valid_from.plus(1))),
                ..update_of(memory, note, removed.to_metadata())
            });
        }
        changes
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
