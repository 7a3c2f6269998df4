//! The first records of a memory that is older than they are. They are dated from its versions, so that of two sites
//! which hold it from one export, the one with the later change wins, whichever shares last.

use xxhash_rust::xxh3::xxh3_64;

use super::records::{Projects, Records};
use crate::base::time::{Millis, Stamp};
use crate::federation::{Attributes, Record, RecordKey, Revision, RevisionId, Validity, Value};
use crate::graph::attributes::Annotated;
use crate::graph::memory::{ChangeReason, Memory, Version};

/// The newest versions that are read.
const VERSIONS_MAX: usize = 100;

impl Records<'_, '_> {
    pub(super) fn create_memory(&mut self, memory: Memory, projects: Projects) {
        let (id, key) = (memory.id, RecordKey::Memory(memory.id));
        if !self.is_at_least_format_3() || memory.recorded_at == self.tx.now || self.get(key).is_some() {
            return self.create(key, projects, Value::of_memory(memory));
        }
        let mut states = self.tx.rows().versions(id, VERSIONS_MAX);
        states.reverse();
        let has_no_history = states.is_empty() && memory.version > 1;
        states.push(self.tx.version_of(&memory, ChangeReason::Update));
        let text = changes(&states, |a, b| (&a.label, &a.content) != (&b.label, &b.content));
        let attributes = changes(&states, |a, b| (a.kind, a.annotations()) != (b.kind, b.annotations()));
        let validity = changes(&states, |a, b| {
            (a.valid_from, a.valid_to, a.superseded_by) != (b.valid_from, b.valid_to, b.superseded_by)
        });
        let logical = tie_break(&memory);
        let parts = [
            (
                RecordKey::Attributes(id),
                Value::Attributes(Attributes::of(&memory)),
                attributes,
            ),
            (
                RecordKey::Validity(id),
                Value::Validity(Validity::of(&memory)),
                validity,
            ),
        ];
        self.backdate(key, &projects, Value::of_memory(memory), &text, logical);
        for (key, value, times) in parts {
            if (times.len() > 1 || has_no_history) && self.get(key).is_none() {
                self.backdate(key, &projects, value, &times, logical);
            }
        }
    }

    /// Writes a revision at the last of `times` that overwrites one at each of the others.
    fn backdate(&mut self, key: RecordKey, projects: &Projects, value: Value, times: &[Millis], logical: u32) {
        let id = |wall: &Millis, logical| RevisionId {
            stamp: Stamp {
                wall: (*wall).min(self.tx.now.plus(-1)).max(Millis(0)),
                logical,
            },
            site: self.state.site.clone(),
        };
        let Some(last) = times.last().map(|last| id(last, logical)) else {
            return;
        };
        let earlier = times.iter().map(|time| id(time, 0));
        let superseded = earlier.filter(|id| id.stamp.wall < last.stamp.wall).collect();
        let revision = Revision {
            id: last,
            value: self.outgoing(value),
            mac: None,
        };
        self.store(Record {
            key,
            projects: projects.clone(),
            heads: vec![revision],
            superseded,
            generation: self.generation_of(key),
        });
    }
}

/// When a part of a memory got its first value, and each later one. `states` are oldest first.
fn changes(states: &[Version], differs: impl Fn(&Version, &Version) -> bool) -> Vec<Millis> {
    let later = states.iter().zip(states.iter().skip(1)).filter(|(a, b)| differs(a, b));
    let all = states.first().into_iter().chain(later.map(|(_, state)| state));
    all.map(|state| state.recorded_at).collect()
}

/// Between revisions of one date, the higher version wins. The hash keeps different states from sharing an id.
fn tie_break(memory: &Memory) -> u32 {
    let end = memory.valid_to.unwrap_or_default().0.to_string();
    let stored = memory.stored_tags();
    let texts = [&memory.label, &memory.content, &memory.metadata, &end]
        .into_iter()
        .chain(&stored);
    let hash = xxh3_64(texts.map(String::as_str).collect::<Vec<_>>().join("\0").as_bytes());
    RevisionId::BACKDATED | memory.version.min(0x3fff) << 16 | u32::from(hash as u16)
}
