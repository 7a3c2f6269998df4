//! The facts of a line in records. From format 7.

use super::records::{Projects, Records};
use crate::base::id::{MemoryId, Principal};
use crate::federation::{Attributes, Record, RecordKey, Value, check_site_name, site_of};
use crate::graph::attributes::facts::LineFacts;
use crate::graph::attributes::{Attribute, Placement};
use crate::graph::memory::Memory;

impl Records<'_, '_> {
    /// Names a local writer as other sites see them. A sentence can go while the text stays, so the text's record never has it.
    pub(super) fn prepare_facts(&self, value: &mut Value) {
        let facts = match value {
            Value::Memory(memory) => {
                memory.facts.remove_sentence();
                &mut memory.facts
            }
            Value::Attributes(attributes) => &mut attributes.facts,
            _ => return,
        };
        facts.qualify_writers(&self.state.site);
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

    /// One site may have stated a memory again while another merged it. That makes the survivor newer.
    pub(super) fn pass_on_restatement(&mut self, merged: MemoryId, record: &Record) {
        let Some(stated_at) = self
            .assemble(merged, record)
            .and_then(|memory| LineFacts::of(&memory).stated_at)
        else {
            return;
        };
        let id = self.tx.rows().follow(merged);
        let Some(mut survivor) = self
            .get(RecordKey::Memory(id))
            .and_then(|text| self.assemble(id, &text))
        else {
            return;
        };
        let mut facts = LineFacts::of(&survivor);
        if facts.stated_at.is_some_and(|known| known < stated_at) {
            facts.stated_at = Some(stated_at);
            facts.store(&mut survivor);
            self.write(
                RecordKey::Attributes(id),
                record.projects.clone(),
                Value::Attributes(Attributes::of(&survivor)),
            );
        }
    }

    /// Gives an assembled memory the facts and the pin that win among concurrent revisions, newest first.
    pub(super) fn assign_facts(&self, memory: &mut Memory, of_text: LineFacts, revisions: &[Attributes]) {
        let mut all = Vec::new();
        for revision in revisions {
            all.push(revision.facts.for_text(&memory.label, &memory.content));
        }
        let united = all.iter().cloned().reduce(LineFacts::united);
        let mut winner = united.unwrap_or_else(|| of_text.clone());
        // A site that edited before it shared has no record of the attributes, so its text's record may know more.
        winner.writer = winner.writer.or(of_text.writer);
        winner.stated_at = winner.stated_at.max(of_text.stated_at);
        // An older peer pins without noting when, so among equals the pin stays.
        let mut latest = all
            .iter()
            .zip(revisions)
            .filter(|(facts, _)| facts.pin_changed_at == winner.pin_changed_at);
        if revisions.len() > 1 && !latest.any(|(_, revision)| revision.attributes.placement() == Placement::Pinned) {
            memory.attributes.remove(&Attribute::Pinned);
        }
        winner.store(memory);
        memory.facts.map_writers(|writer| {
            // A writer without a site would pass for somebody here.
            check_site_name(site_of(&writer)?).ok()?;
            let local = writer.0.strip_prefix(&format!("site:{}/", self.state.site));
            Some(Principal(local.unwrap_or(&writer.0).to_owned()))
        });
    }
}
