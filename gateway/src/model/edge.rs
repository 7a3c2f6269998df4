//! Links and conflicts in responses.

use waggle_domain::base::kind::Relationship;
use waggle_proto::wire;

use super::{confidence, from_thousandths, id, origin, output, relationship, time};

output! {
    /// A link as lists show it.
    pub(crate) struct BriefEdge {
        id: String,
        source_id: String,
        target_id: String,
        relationship: &'static str,
        /// Absent when 1.
        weight?: Option<f64>,
        confidence: &'static str,
        reason?: String,
        /// `open` or `resolved`, on conflicts only.
        state?: Option<&'static str>,
    }

    /// A link in full. A deleted one has only `id` and `state`.
    pub(crate) struct Edge {
        id: String,
        source_id?: String,
        target_id?: String,
        relationship?: &'static str,
        weight?: Option<f64>,
        confidence?: &'static str,
        origin?: &'static str,
        reason?: String,
        shared_terms?: Vec<String>,
        author?: String,
        created_at?: String,
        version?: Option<u32>,
        resolution?: Option<Resolution>,
        metadata?: Option<EdgeMetadata>,
        state?: &'static str,
    }

    pub(crate) struct EdgeMetadata {
        edge_confidence: &'static str,
    }

    pub(crate) struct Resolution {
        state: &'static str,
        winner?: String,
        note?: String,
        /// `stated` or `decided`.
        kind?: Option<&'static str>,
        by?: String,
        at?: Option<String>,
    }

    pub(crate) struct Conflict {
        edge_id: String,
        relationship: &'static str,
        source_id: String,
        target_id: String,
        state: &'static str,
        reason?: String,
    }

    /// A conflict as seen from one of its memories.
    pub(crate) struct ConflictMark {
        edge_id: String,
        relationship: &'static str,
        with: String,
        state: &'static str,
        reason?: String,
    }
}

impl From<&wire::Link> for BriefEdge {
    fn from(link: &wire::Link) -> Self {
        let kind = u8::try_from(link.relationship).ok().and_then(Relationship::from_number);
        let is_conflict = link.resolution.is_some() || kind.is_some_and(Relationship::is_conflict);
        Self {
            id: id(&link.id),
            source_id: id(&link.source),
            target_id: id(&link.target),
            relationship: relationship(link.relationship),
            weight: (link.weight_thousandths != 1000).then(|| from_thousandths(link.weight_thousandths)),
            confidence: confidence(link.confidence),
            reason: link.reason.clone(),
            state: is_conflict.then(|| conflict_state(link)),
        }
    }
}

impl From<&wire::Link> for Edge {
    fn from(link: &wire::Link) -> Self {
        if link.deleted {
            return Self {
                id: id(&link.id),
                state: "deleted",
                ..Self::default()
            };
        }
        let resolution = link.resolution.clone().map(|resolution| Resolution {
            state: conflict_state(link),
            winner: id(&resolution.winner),
            note: resolution.note,
            kind: resolution
                .resolved
                .then_some(if resolution.stated { "stated" } else { "decided" }),
            by: resolution.by,
            at: resolution.at.map(time),
        });
        Self {
            id: id(&link.id),
            source_id: id(&link.source),
            target_id: id(&link.target),
            relationship: relationship(link.relationship),
            weight: Some(from_thousandths(link.weight_thousandths)),
            confidence: confidence(link.confidence),
            origin: origin(link.origin),
            reason: link.reason.clone(),
            shared_terms: link.shared_terms.clone(),
            author: link.author.clone(),
            created_at: time(link.created_at),
            version: Some(link.version),
            resolution,
            metadata: Some(EdgeMetadata {
                edge_confidence: confidence(link.confidence),
            }),
            state: "",
        }
    }
}

impl From<&wire::Link> for Conflict {
    fn from(link: &wire::Link) -> Self {
        Self {
            edge_id: id(&link.id),
            relationship: relationship(link.relationship),
            source_id: id(&link.source),
            target_id: id(&link.target),
            state: conflict_state(link),
            reason: link.reason.clone(),
        }
    }
}

impl From<&wire::ConflictMark> for ConflictMark {
    fn from(mark: &wire::ConflictMark) -> Self {
        Self {
            edge_id: id(&mark.link_id),
            relationship: relationship(mark.relationship),
            with: id(&mark.with),
            state: if mark.resolved { "resolved" } else { "open" },
            reason: String::new(),
        }
    }
}

impl ConflictMark {
    pub(super) fn seen_from(link: &wire::Link, own_id: &str) -> Self {
        let Conflict {
            edge_id,
            relationship,
            source_id,
            target_id,
            state,
            reason,
        } = link.into();
        let with = if source_id == own_id { target_id } else { source_id };
        Self {
            edge_id,
            relationship,
            with,
            state,
            reason,
        }
    }
}

pub(crate) fn conflict_state(link: &wire::Link) -> &'static str {
    let resolved = link.resolution.as_ref().is_some_and(|resolution| resolution.resolved);
    if resolved { "resolved" } else { "open" }
}
