//! Keeps a memory's attributes whole where sites of earlier formats have dropped them. From format 7.

use super::records::Records;
use crate::base::id::MemoryId;
use crate::federation::{FederationKey, Record, RecordKey, Value};
use crate::graph::attributes::extension;
use crate::graph::memory::Memory;
use crate::state::federation_rows::FederationRow;

fn has_audience(record: &Record) -> bool {
    record.heads.iter().any(|head| head.value.has_audience())
}

impl Records<'_, '_> {
    /// Takes the attributes of known revisions, which a merge ignores. Their writer's copy replaces ours, and any other fills only
    /// one that has none.
    pub(super) fn complete_attributes(&mut self, sender: &str, sent: &Record) {
        if !self.tx.stores_facts() || !sent.heads.iter().any(|head| head.value.has_extension()) {
            return;
        }
        // An earlier MAC does not vouch for the attributes of this site's own revision. An audience only takes readers away.
        if has_audience(sent) {
            self.hide_from_end_users(sent.key);
        }
        let Some((sequence, stored)) = self.tx.rows().sequenced_record(sent.key) else {
            return;
        };
        let mut completed = stored.clone();
        for head in completed
            .heads
            .iter_mut()
            .filter(|head| head.id.site != self.state.site)
        {
            let copy = sent
                .heads
                .iter()
                .find(|copy| copy.id == head.id && sent.generation == stored.generation);
            let Some(copy) = copy.filter(|copy| copy.value.has_extension()) else {
                continue;
            };
            let is_writers = head.id.site == sender;
            let theirs = copy.value.stored_tags();
            let Some(annotated) = head.value.annotated_mut() else {
                continue;
            };
            let ours = annotated.stored_tags();
            if ours != theirs
                && extension::visible(&ours) == extension::visible(&theirs)
                && (is_writers || !extension::is_in(&ours))
            {
                annotated.set_stored_tags(theirs);
                if head.value == copy.value {
                    head.mac = copy.mac;
                }
            }
        }
        if completed != stored {
            let sequence = self.append_to_feed(sent.key, Some(sequence));
            self.put(
                FederationKey::Record(sent.key),
                FederationRow::Record(sequence, completed),
            );
        }
    }

    fn hide_from_end_users(&mut self, key: RecordKey) {
        if let Some(mut memory) = key.memory().and_then(|id| self.tx.rows().memory(id))
            && memory.scope.project_key().is_empty()
            && !memory.attributes.has_audience()
        {
            memory.attributes.keep_from_end_users();
            self.offer_again(memory.id, None);
            self.tx.rewrite_memory(memory);
        }
    }

    /// No revision opens a line of the team to end users. `text` is the record of its text.
    pub(super) fn keep_audience(&self, id: MemoryId, text: &Record, assembled: &mut Memory) {
        if !text.projects.contains("") {
            return;
        }
        // A conflict copy names its original.
        let mut shown = [id, assembled.id]
            .into_iter()
            .filter_map(|id| self.tx.rows().memory(id));
        if has_audience(text) || shown.any(|memory| memory.attributes.has_audience()) {
            assembled.attributes.keep_from_end_users();
        }
    }

    /// When a note becomes the team's, offers its records again, because the feeds that carry only `.all` have passed over them.
    pub(super) fn offer_to_team(&mut self, old: Option<&Record>, new: &Record) {
        let (RecordKey::Attributes(id) | RecordKey::Memory(id)) = new.key else {
            return;
        };
        if !self.tx.stores_facts() || !has_audience(new) || old.is_some_and(has_audience) {
            return;
        }
        if self.get(RecordKey::Memory(id)).is_none_or(|text| has_audience(&text)) {
            return;
        }
        self.offer_again(id, Some(new.key));
    }

    fn offer_again(&mut self, id: MemoryId, except: Option<RecordKey>) {
        let mut keys = vec![
            RecordKey::Memory(id),
            RecordKey::Attributes(id),
            RecordKey::Validity(id),
        ];
        let at = |key| FederationKey::Dependent(id.bytes(), key);
        for (entry, _) in self
            .tx
            .rows()
            .federation_range(at(RecordKey::FIRST), at(RecordKey::LAST), usize::MAX)
        {
            if let FederationKey::Dependent(_, key) = entry {
                keys.push(key);
            }
        }
        for key in keys.into_iter().filter(|key| Some(*key) != except) {
            self.repeat_if(key, |record| {
                record.value().is_some_and(|value| *value != Value::Removed)
            });
        }
    }
}
