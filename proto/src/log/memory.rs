//! Memories, their versions, aliases, evidence and tombstones.

use waggle_domain::base::id::{MemoryId, Principal};
use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::{Annotated, Annotations, extension};
use waggle_domain::graph::memory::{
    Alias, ChangeReason, Erased, Evidence, Memory, Tombstone, TurnSpan, Usage, Version,
};
use waggle_domain::state::import::check::TAGS_MAX;

use super::field::persisted;
use super::generated as pb;
use super::malformed::{Malformed, id, texts, word};
use super::message::{Persisted, from_messages, needed, to_messages};

/// A memory's tags as every release reads them, and the extension beside them.
pub(super) fn split_tags(annotated: &dyn Annotated) -> (Vec<String>, Vec<pb::Attribute>) {
    let (tags, extension) = extension::split(&annotated.stored_tags());
    let attributes = extension.into_iter().map(|(key, value)| pb::Attribute { key, value });
    (tags, attributes.collect())
}

pub(super) fn join_tags(
    field: &'static str,
    tags: Vec<String>,
    attributes: Vec<pb::Attribute>,
) -> Result<Vec<String>, Malformed> {
    // Joining compares the two lists, so a peer must not choose their lengths.
    if attributes.len() > TAGS_MAX {
        return Err(Malformed::TooMany {
            field,
            count: attributes.len(),
            count_max: TAGS_MAX,
        });
    }
    let pairs = attributes.into_iter().map(|one| (one.key, one.value));
    Ok(extension::join(texts(field, tags)?, pairs))
}

impl Persisted for Memory {
    type Message = pb::Memory;

    fn to_message(&self) -> pb::Memory {
        let (tags, attributes) = split_tags(self);
        pb::Memory {
            id: self.id.bytes().to_vec(),
            namespace: self.namespace.clone(),
            scope: Some(self.scope.to_message()),
            label: self.label.clone(),
            content: self.content.clone(),
            kind: self.kind.number().into(),
            tags,
            attributes,
            aliases: to_messages(&self.aliases),
            source_prompt: self.source_prompt.clone(),
            evidence_count: self.evidence_count,
            confidence: self.confidence.number().into(),
            valid_from: self.valid_from.0,
            valid_from_stated: self.valid_from_stated,
            valid_to: self.valid_to.map(|at| at.0),
            recorded_at: self.recorded_at.0,
            updated_at: self.updated_at.0,
            version: self.version,
            author: self.author.0.clone(),
            due: self.due.map(|at| at.0),
            superseded_by: self.superseded_by.map(|id| id.bytes().to_vec()),
            statement: Some(self.statement.to_message()),
            rules_version: self.rules_version,
            link_count: self.link_count,
            open_conflict_count: self.open_conflict_count,
            text_version: self.text_version,
            metadata: self.metadata.clone(),
        }
    }

    fn from_message(m: pb::Memory) -> Result<Self, Malformed> {
        let annotations = Annotations::from_stored(join_tags("memory.tags", m.tags, m.attributes)?);
        Ok(Self {
            id: id("memory.id", &m.id, MemoryId::from_bytes)?,
            namespace: m.namespace,
            scope: needed("memory.scope", m.scope)?,
            label: m.label,
            content: m.content,
            kind: word("memory.kind", m.kind, Kind::from_number)?,
            tags: annotations.tags,
            attributes: annotations.attributes,
            facts: annotations.facts,
            aliases: from_messages("memory.aliases", m.aliases)?,
            source_prompt: m.source_prompt,
            metadata: m.metadata,
            evidence_count: m.evidence_count,
            confidence: word("memory.confidence", m.confidence, Confidence::from_number)?,
            valid_from: Millis(m.valid_from),
            valid_from_stated: m.valid_from_stated,
            valid_to: m.valid_to.map(Millis),
            recorded_at: Millis(m.recorded_at),
            updated_at: Millis(m.updated_at),
            version: m.version,
            text_version: m.text_version,
            author: Principal(m.author),
            due: m.due.map(Millis),
            superseded_by: superseded_by(m.superseded_by)?,
            statement: needed("memory.statement", m.statement)?,
            rules_version: m.rules_version,
            link_count: m.link_count,
            open_conflict_count: m.open_conflict_count,
        })
    }
}

persisted!(Alias as pb::Alias, "alias" { text, author, added_at, exact });

impl Persisted for Version {
    type Message = pb::Version;

    fn to_message(&self) -> pb::Version {
        let (tags, attributes) = split_tags(self);
        pb::Version {
            version: self.version,
            recorded_at: self.recorded_at.0,
            replaced_at: self.replaced_at.0,
            replaced_by: self.replaced_by.0.clone(),
            reason: self.reason.number().into(),
            label: self.label.clone(),
            content: self.content.clone(),
            kind: self.kind.number().into(),
            tags,
            attributes,
            valid_from: self.valid_from.0,
            valid_to: self.valid_to.map(|at| at.0),
            superseded_by: self.superseded_by.map(|id| id.bytes().to_vec()),
            note: self.note.clone(),
        }
    }

    fn from_message(m: pb::Version) -> Result<Self, Malformed> {
        let annotations = Annotations::from_stored(join_tags("version.tags", m.tags, m.attributes)?);
        Ok(Self {
            version: m.version,
            recorded_at: Millis(m.recorded_at),
            replaced_at: Millis(m.replaced_at),
            replaced_by: Principal(m.replaced_by),
            reason: word("version.reason", m.reason, ChangeReason::from_number)?,
            label: m.label,
            content: m.content,
            kind: word("version.kind", m.kind, Kind::from_number)?,
            tags: annotations.tags,
            attributes: annotations.attributes,
            facts: annotations.facts,
            valid_from: Millis(m.valid_from),
            valid_to: m.valid_to.map(Millis),
            superseded_by: superseded_by(m.superseded_by)?,
            note: m.note,
        })
    }
}

fn superseded_by(bytes: Option<Vec<u8>>) -> Result<Option<MemoryId>, Malformed> {
    bytes
        .map(|bytes| id("superseded_by", &bytes, MemoryId::from_bytes))
        .transpose()
}

persisted!(Evidence as pb::Evidence, "evidence" { id, turn, scope, text, observed_at, author });

persisted!(TurnSpan as pb::TurnSpan, "span" { turn, turn_index, role, start, end });

persisted!(Tombstone as pb::Tombstone, "tombstone" { deleted_at, author, receipt, deleted_links, turns_kept, of });

persisted!(Usage as pb::Usage, "usage" { days, last_day });

impl Persisted for Erased {
    type Message = pb::Erased;

    fn to_message(&self) -> pb::Erased {
        pb::Erased {
            scope: Some(self.scope.to_message()),
            kind: self.kind.number().into(),
            recorded_at: self.recorded_at.0,
            content_hash: self.content_hash.to_vec(),
        }
    }

    fn from_message(m: pb::Erased) -> Result<Self, Malformed> {
        Ok(Self {
            scope: needed("erased.scope", m.scope)?,
            kind: word("erased.kind", m.kind, Kind::from_number)?,
            recorded_at: Millis(m.recorded_at),
            content_hash: id("erased.content_hash", &m.content_hash, |bytes| bytes)?,
        })
    }
}
