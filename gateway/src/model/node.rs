//! Memories in responses.

use serde_json::{Map, Value};
use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::graph::attributes::{MemoryAttributes, extension, tags};
use waggle_formats::vault::documents::original_url;
use waggle_proto::wire;

use super::{ConflictMark, PersonName, Wording, confidence, from_thousandths, id, node_type, output, role, time};
use crate::response::shorten;

/// Content in lists is cut to this size.
pub(crate) const BRIEF_CONTENT_BYTES: usize = 600;

output! {
    /// A memory as lists show it.
    pub(crate) struct BriefNode {
        id: String,
        label?: String,
        content?: String,
        content_truncated?: bool,
        node_type: &'static str,
        tags?: Vec<String>,
        project?: String,
        /// Absent when explicit.
        confidence?: Option<&'static str>,
        /// Absent when current.
        state?: Option<String>,
        valid_from?: Option<String>,
        valid_to?: Option<String>,
        due?: Option<String>,
        superseded_by?: String,
        conflicts?: Vec<ConflictMark>,
        updated_by?: String,
        updated_at: String,
        /// For a section of a document: its source's name, and what its page says of itself, such as "superseded".
        source_name?: String,
        page_status?: String,
        /// Where its page's original is.
        original_url?: String,
        #[serde(flatten)]
        origin: RemoteOrigin,
        #[serde(flatten)]
        wording: Wording,
    }

    /// Present on what another site wrote.
    pub(crate) struct RemoteOrigin {
        origin_site?: String,
        author?: String,
    }

    /// A memory in full. A deleted one has only `id`, `tenant_id` and `state`.
    pub(crate) struct Node {
        id: String,
        tenant_id: String,
        namespace?: String,
        project?: String,
        agent_id?: String,
        session_id?: String,
        label?: String,
        content?: String,
        node_type?: &'static str,
        tags?: Vec<String>,
        /// The parts of the repository that it concerns, if not all.
        folders?: Vec<String>,
        branch?: String,
        /// For a section of a document: where its page's original is.
        original_url?: String,
        aliases?: Vec<Alias>,
        source_prompt?: String,
        metadata?: Map<String, Value>,
        confidence?: &'static str,
        state?: String,
        valid_from?: String,
        valid_to?: Option<String>,
        due?: Option<String>,
        recorded_at?: String,
        created_at?: String,
        updated_at?: String,
        version?: Option<u32>,
        author?: String,
        person?: Option<PersonName>,
        #[serde(flatten)]
        wording: Wording,
        origin_site?: String,
        superseded_by?: String,
        conflicts?: Vec<ConflictMark>,
        updated_by?: String,
        access_count?: Option<u32>,
        last_used_at?: Option<String>,
        evidence_count?: Option<u32>,
        evidence_records?: Vec<Evidence>,
        embedding_status?: &'static str,
    }

    pub(crate) struct Alias {
        text: String,
        author: String,
        added_at: String,
    }

    pub(crate) struct Evidence {
        evidence_id: String,
        /// `turn` or `author`.
        kind: &'static str,
        turn_id?: String,
        turn_index?: Option<u32>,
        source_role?: Option<&'static str>,
        source_text?: String,
        source_span_start?: Option<u32>,
        source_span_end?: Option<u32>,
        session_id?: String,
        agent_id?: String,
        observed_at: String,
        author?: String,
    }

    /// Whether a write created a memory or merged into an existing one.
    pub(crate) struct Deduplication {
        created: bool,
        dedup_reason?: String,
        similarity?: Option<f64>,
        alias_added?: bool,
        aliases_full?: bool,
    }

    pub(crate) struct PossibleDuplicate {
        id: String,
        label: String,
        similarity: f64,
    }

    /// What remains of an erased memory.
    pub(crate) struct Tombstone {
        id: String,
        deleted: bool,
        deleted_at: String,
        author?: String,
        receipt?: String,
        content_hash?: String,
        node_type?: Option<&'static str>,
        project?: String,
        agent_id?: String,
        session_id?: String,
    }
}

impl From<&wire::Memory> for BriefNode {
    fn from(memory: &wire::Memory) -> Self {
        let (content, content_truncated) = shorten(&memory.content, BRIEF_CONTENT_BYTES);
        let is_explicit = memory.confidence == u32::from(Confidence::Explicit.number());
        let stored = stored_tags(memory);
        let attributes = MemoryAttributes::from_tags(&stored);
        Self {
            id: id(&memory.id),
            label: memory.label.clone(),
            content,
            content_truncated,
            node_type: node_type(memory.kind),
            tags: tags::listed(&stored),
            project: memory.scope.clone().unwrap_or_default().project,
            confidence: (!is_explicit).then(|| confidence(memory.confidence)),
            state: Some(memory.state.clone()).filter(|state| state != "current" && !state.is_empty()),
            valid_from: (memory.valid_from != memory.recorded_at).then(|| time(memory.valid_from)),
            valid_to: memory.valid_to.map(time),
            due: memory.due.map(time),
            superseded_by: id(&memory.superseded_by),
            conflicts: memory.conflicts.iter().map(Into::into).collect(),
            updated_by: updated_by(memory),
            updated_at: time(memory.updated_at),
            source_name: attributes.source().unwrap_or_default().to_owned(),
            page_status: attributes.page_status().unwrap_or_default().to_owned(),
            original_url: original_url(&attributes).unwrap_or_default(),
            origin: RemoteOrigin::new(&memory.origin_site, &memory.author),
            wording: Wording::of_memory(memory),
        }
    }
}

impl RemoteOrigin {
    pub(crate) fn new(site: &str, author: &str) -> Self {
        let author = if site.is_empty() { "" } else { author };
        Self {
            origin_site: site.to_owned(),
            author: author.to_owned(),
        }
    }
}

impl Node {
    pub(crate) fn new(memory: wire::Memory, tenant: &str) -> Self {
        let identity = Self {
            id: id(&memory.id),
            tenant_id: tenant.to_owned(),
            state: memory.state.clone(),
            ..Self::default()
        };
        if memory.state == "deleted" {
            return identity;
        }
        let (updated_by, wording) = (updated_by(&memory), Wording::of_memory(&memory));
        let attributes = attributes(&memory);
        let scope = memory.scope.unwrap_or_default();
        let alias = |alias: wire::Alias| Alias {
            text: alias.text,
            author: alias.author,
            added_at: time(alias.added_at),
        };
        Self {
            namespace: memory.namespace,
            project: scope.project,
            agent_id: scope.agent_id,
            session_id: scope.session_id,
            label: memory.label,
            content: memory.content,
            node_type: node_type(memory.kind),
            tags: memory.tags,
            folders: attributes.folders().map(str::to_owned).collect(),
            branch: attributes.branch().unwrap_or_default().to_owned(),
            original_url: original_url(&attributes).unwrap_or_default(),
            aliases: memory.aliases.into_iter().map(alias).collect(),
            source_prompt: memory.source_prompt,
            metadata: serde_json::from_str(&memory.metadata).unwrap_or_default(),
            confidence: confidence(memory.confidence),
            valid_from: time(memory.valid_from),
            valid_to: memory.valid_to.map(time),
            due: memory.due.map(time),
            recorded_at: time(memory.recorded_at),
            created_at: time(memory.recorded_at),
            updated_at: time(memory.updated_at),
            version: Some(memory.version),
            author: memory.author,
            wording,
            origin_site: memory.origin_site,
            superseded_by: id(&memory.superseded_by),
            conflicts: memory.conflicts.iter().map(Into::into).collect(),
            updated_by,
            access_count: Some(memory.used_days),
            last_used_at: (memory.used_days > 0).then(|| time(memory.last_used_day)),
            evidence_count: Some(memory.evidence_count),
            evidence_records: memory.evidence.iter().map(Into::into).collect(),
            embedding_status: match (memory.awaits_vector, memory.has_vector) {
                (true, _) => "pending",
                (_, true) => "ready",
                _ => "none",
            },
            ..identity
        }
    }

    /// Puts the conflicts that a write opened before those that the memory already had.
    pub(crate) fn with_new_conflicts(mut self, opened: &[wire::Link]) -> Self {
        let opened: Vec<_> = opened
            .iter()
            .map(|link| ConflictMark::seen_from(link, &self.id))
            .collect();
        self.conflicts
            .retain(|old| opened.iter().all(|new| new.edge_id != old.edge_id));
        self.conflicts.splice(..0, opened);
        self
    }
}

impl From<&wire::Evidence> for Evidence {
    fn from(evidence: &wire::Evidence) -> Self {
        let is_turn = !evidence.turn_id.is_empty();
        let scope = evidence.scope.clone().unwrap_or_default();
        Self {
            evidence_id: id(&evidence.id),
            kind: if is_turn { "turn" } else { "author" },
            turn_id: id(&evidence.turn_id),
            turn_index: is_turn.then_some(evidence.turn_index),
            source_role: is_turn.then(|| role(evidence.role)),
            source_text: evidence.text.clone(),
            source_span_start: is_turn.then_some(evidence.span_start),
            source_span_end: is_turn.then_some(evidence.span_end),
            session_id: scope.session_id,
            agent_id: scope.agent_id,
            observed_at: time(evidence.observed_at),
            author: evidence.author.clone(),
        }
    }
}

impl From<&wire::StoredMemory> for Deduplication {
    fn from(stored: &wire::StoredMemory) -> Self {
        Self {
            created: stored.created,
            dedup_reason: stored.dedup_reason.clone(),
            similarity: (!stored.created).then(|| from_thousandths(stored.similarity_thousandths)),
            alias_added: stored.alias_added,
            aliases_full: stored.aliases_full,
        }
    }
}

impl From<wire::PossibleDuplicate> for PossibleDuplicate {
    fn from(other: wire::PossibleDuplicate) -> Self {
        Self {
            id: id(&other.id),
            label: other.label,
            similarity: from_thousandths(other.similarity_thousandths),
        }
    }
}

impl From<&wire::Tombstone> for Tombstone {
    fn from(tombstone: &wire::Tombstone) -> Self {
        let scope = tombstone.scope.clone().unwrap_or_default();
        Self {
            id: id(&tombstone.id),
            deleted: true,
            deleted_at: time(tombstone.deleted_at),
            author: tombstone.author.clone(),
            receipt: tombstone.receipt.clone(),
            content_hash: hex::encode(&tombstone.content_hash),
            node_type: (tombstone.kind > 0).then(|| node_type(tombstone.kind)),
            project: scope.project,
            agent_id: scope.agent_id,
            session_id: scope.session_id,
        }
    }
}

/// The other end of an open `updates` link that would replace this memory.
fn updated_by(memory: &wire::Memory) -> String {
    let mark = memory
        .conflicts
        .iter()
        .find(|mark| mark.updated_by_other && !mark.resolved);
    mark.map(|mark| id(&mark.with)).unwrap_or_default()
}

fn stored_tags(memory: &wire::Memory) -> Vec<String> {
    let pairs = memory.attributes.iter().map(|one| (one.key.clone(), one.value.clone()));
    extension::join(memory.tags.clone(), pairs)
}

pub(crate) fn attributes(memory: &wire::Memory) -> MemoryAttributes {
    MemoryAttributes::from_tags(&stored_tags(memory))
}

/// The fields `tags` and `attributes` of a write.
pub(crate) fn tags_with(mut own: Vec<String>, attributes: &MemoryAttributes) -> (Vec<String>, Option<wire::TagList>) {
    let tags = attributes.to_tags();
    own.extend(extension::visible(&tags));
    (own, Some(wire::TagList { tags }))
}

/// Non-zero counts by node type, from counts indexed by the type's number.
pub(crate) fn counts_by_type(counts: &[u64]) -> Map<String, Value> {
    let count = |kind: &Kind| {
        counts
            .get(usize::from(kind.number()))
            .copied()
            .filter(|count| *count > 0)
    };
    Kind::ALL
        .iter()
        .filter_map(|kind| Some((kind.word().to_owned(), count(kind)?.into())))
        .collect()
}
