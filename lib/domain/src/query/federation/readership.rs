//! Tells the records of the team's lines from the other records without a project. From format 7.

use crate::base::format::FormatVersion;
use crate::base::id::MemoryId;
use crate::federation::{Readership, Record, RecordKey, Revision, Share, Sharing, Value};
use crate::state::tables::typed::TenantRows;

impl TenantRows<'_> {
    /// What rules allow for a record that is stored here.
    pub fn share_of(&self, sharing: &Sharing, record: &Record) -> Share {
        sharing.of_record_for(record, self.readership(record))
    }

    /// Of a stored record. One whose memory is not here may have anybody's text, and a removal has none.
    pub(crate) fn readership(&self, record: &Record) -> Readership {
        if !self.may_be_teams(record) {
            return Readership::Everybody;
        }
        let is_removal = record.heads.iter().all(|head| head.value == Value::Removed);
        match self.readership_of(record.key.memory().into_iter().chain(record.references())) {
            Readership::Unknown if !is_removal => Readership::Everybody,
            found => found,
        }
    }

    /// Whether a record is about a memory that was stored without a project, and not for `.all`. Only a rule for `default` sends it.
    pub(super) fn names_no_readers(&self, record: &Record) -> bool {
        for id in record.key.memory().into_iter().chain(record.references()) {
            let id = self.follow(id);
            let memory = self.live_or_trashed(|rows| rows.memory(id));
            if memory.is_some_and(|memory| memory.attributes.names_no_readers()) {
                return true;
            }
        }
        false
    }

    /// Of a record that a peer has sent. With only `.all`, it must neither change nor add anything that end users read.
    pub(super) fn readership_of_arrival(&self, record: &Record) -> Readership {
        if !self.may_be_teams(record) {
            return Readership::Everybody;
        }
        let stored = self.record(record.key);
        let mut memories = Vec::from_iter(record.key.memory());
        for state in stored.iter().chain([record]) {
            memories.extend(state.references());
        }
        // A note may have become the team's after the backup that this site was restored from. The leader has checked the MAC.
        let own = self.feed_state().unwrap_or_default().site;
        let is_returned = |head: &Revision| head.id.site == own && head.value.has_audience();
        let mut found = if record.heads.iter().any(is_returned) {
            Readership::Team
        } else {
            self.readership_of(memories)
        };
        for head in &record.heads {
            let Value::Memory(memory) = &head.value else { continue };
            let is_known = stored
                .as_ref()
                .is_some_and(|stored| stored.generation == record.generation && stored.knows(&head.id));
            if !memory.attributes.has_audience() && !is_known {
                return Readership::Everybody;
            }
            if found == Readership::Unknown {
                found = Readership::Team;
            }
        }
        found
    }

    fn may_be_teams(&self, record: &Record) -> bool {
        record.projects.contains("")
            && !matches!(record.key, RecordKey::Turn(_))
            && self.format() >= FormatVersion::SEVENTH
    }

    fn readership_of(&self, memories: impl IntoIterator<Item = MemoryId>) -> Readership {
        let mut found = Readership::Team;
        let mut is_empty = true;
        for id in memories {
            is_empty = false;
            let id = self.follow(id);
            match self.live_or_trashed(|rows| rows.memory(id)) {
                Some(memory) if memory.scope.project_key().is_empty() && !memory.attributes.has_audience() => {
                    return Readership::Everybody;
                }
                Some(_) => {}
                None => found = Readership::Unknown,
            }
        }
        if is_empty { Readership::Unknown } else { found }
    }
}
