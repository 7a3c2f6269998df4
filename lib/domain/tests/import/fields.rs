//! Records with a value in every field, and what is done to single ones.

use waggle_domain::base::id::Principal;
use waggle_domain::base::kind::Kind;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::{Alias, ChangeReason, Version};
use waggle_domain::graph::record::{MemoryRecord, Record};

use super::memory_of;

/// Sets what commands set rarely.
pub(crate) fn set_every_field(records: &mut [Record]) {
    let other = memory_of(records).memory.id;
    for record in records.iter_mut() {
        let Record::Memory(record) = record else { continue };
        let MemoryRecord { memory, versions, .. } = &mut **record;
        // Nothing supersedes itself.
        memory.superseded_by = Some(other).filter(|other| *other != memory.id);
        memory.source_prompt = "where it came from".to_owned();
        memory.aliases.push(Alias {
            text: format!("another wording of {}", memory.id),
            author: Principal("user:x#y".to_owned()),
            added_at: Millis(5),
            exact: Some(Fingerprint(77)),
        });
        memory.aliases.dedup_by(|a, b| a.text == b.text);
        let last = memory.version;
        memory.version = last + 1;
        versions.push(Version {
            note: "why".to_owned(),
            version: last,
            recorded_at: memory.updated_at,
            replaced_at: memory.updated_at.plus(9),
            replaced_by: Principal("key:1".to_owned()),
            reason: ChangeReason::Import,
            label: "an old label".to_owned(),
            content: "an old text".to_owned(),
            kind: Kind::Question,
            tags: vec!["old".to_owned()],
            attributes: Default::default(),
            facts: Default::default(),
            valid_from: Millis(3),
            valid_to: Some(Millis(4)),
            superseded_by: Some(other),
        });
    }
}
