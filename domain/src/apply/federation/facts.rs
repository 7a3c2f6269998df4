//! The facts of a line in records. From format 7.

use super::records::{Projects, Records};
use crate::base::id::{MemoryId, Principal};
use crate::federation::{Attributes, RecordKey, Value, site_of};
use crate::graph::attributes::facts::{self, LineFacts};
use crate::graph::attributes::tags::PINNED;
use crate::graph::memory::Memory;

impl Records<'_, '_> {
    /// Names a local writer as other sites see them. A sentence can go while the text stays, so the text's record never has it.
    pub(super) fn prepare_facts(&self, value: &mut Value) {
        let tags = match value {
            Value::Memory(memory) => {
                memory.tags.retain(|tag| !facts::is_sentence(tag));
                &mut memory.tags
            }
            Value::Attributes(attributes) => &mut attributes.tags,
            _ => return,
        };
        facts::qualify_writers(tags, &self.state.site);
    }

    /// Gives a memory that has a sentence the record of its attributes, unless it has one.
    pub(super) fn record_sentence(&mut self, id: MemoryId, projects: Projects) {
        if self.tx.stores_facts()
            && let Some(memory) = self.tx.rows().memory(id)
            && LineFacts::of(&memory).sentence.is_some()
        {
            self.create(
                RecordKey::Attributes(id),
                projects,
                Value::Attributes(Attributes::of(&memory)),
            );
        }
    }

    /// Gives an assembled memory the facts and the pin that win among the tags of concurrent revisions, newest first.
    pub(super) fn assign_facts(&self, memory: &mut Memory, revisions: &[Vec<String>]) {
        let mut all = Vec::new();
        for tags in revisions {
            all.push(LineFacts::read(tags, &memory.label, &memory.content));
        }
        let united = all.iter().cloned().reduce(LineFacts::united);
        let winner = united.unwrap_or_else(|| LineFacts::of(memory));
        // An older peer pins without noting when, so among equals the pin stays.
        let mut latest = all
            .iter()
            .zip(revisions)
            .filter(|(facts, _)| facts.pin_changed_at == winner.pin_changed_at);
        if revisions.len() > 1 && !latest.any(|(_, tags)| tags.iter().any(|tag| tag == PINNED)) {
            memory.tags.retain(|tag| tag != PINNED);
        }
        winner.store(memory);
        facts::map_writer(&mut memory.tags, |writer| {
            // A writer without a site would pass for somebody here.
            site_of(&writer)?;
            let local = writer.0.strip_prefix(&format!("site:{}/", self.state.site));
            Some(Principal(local.unwrap_or(&writer.0).to_owned()))
        });
    }
}
