//! What a vault says of memories and settled conflicts that are new here, as records of an import.

use uuid::Uuid;
use waggle_domain::base::id::{EvidenceId, LinkId, MemoryId, Principal};
use waggle_domain::base::kind::{Confidence, Origin};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::Annotations;
use waggle_domain::graph::link::{Link, Resolution};
use waggle_domain::graph::memory::{Alias, Evidence, Memory, Usage};
use waggle_domain::graph::record::{MemoryRecord, Record};
use waggle_formats::vault::{StoreLink, StoreMemory};
use waggle_language::read::{StatementInput, read_statement};

/// A link with the outcome of its conflict. Its id follows from its ends, so that a repetition makes no second one.
pub(super) fn settled_link(
    source: MemoryId,
    target: MemoryId,
    link: &StoreLink,
    settled: &Resolution,
    author: &Principal,
    now: Millis,
) -> Record {
    let name = format!("{} {target}", link.relationship);
    Record::Link(Box::new(Link {
        id: LinkId::from_uuid(Uuid::new_v5(&source.uuid(), name.as_bytes())),
        source,
        target,
        relationship: link.relationship,
        weight_thousandths: link.weight_thousandths.unwrap_or(1_000),
        confidence: link.confidence.unwrap_or(Confidence::Explicit),
        origin: Origin::Import,
        reason: String::new(),
        shared_terms: Vec::new(),
        author: author.clone(),
        created_at: now,
        version: 1,
        resolution: Some(Resolution {
            // A winner that is neither end was merged away since.
            winner: settled.winner.filter(|winner| [source, target].contains(winner)),
            by: Some(author.clone()),
            at: Some(now),
            ..settled.clone()
        }),
    }))
}

/// A memory under the id that its file states.
pub(super) fn record_of(id: MemoryId, store: &StoreMemory, author: &Principal, now: Millis) -> Record {
    let recorded_at = store.recorded_at.unwrap_or(now).min(now);
    let statement = read_statement(&StatementInput {
        label: &store.label,
        content: &store.content,
        kind: store.kind,
        author: &author.0,
        observed_at: recorded_at,
    });
    let evidence = store.evidence.iter().enumerate().map(|(at, claim)| Evidence {
        id: EvidenceId::from_uuid(Uuid::new_v5(&id.uuid(), format!("evidence {at}").as_bytes())),
        turn: None,
        scope: Scope {
            project: store.scope.project.clone(),
            agent_id: claim.agent_id.clone(),
            session_id: claim.session_id.clone(),
        },
        text: claim.text.clone(),
        observed_at: claim.observed_at.unwrap_or(recorded_at),
        author: author.clone(),
    });
    let evidence: Vec<(u32, Evidence)> = (1..).zip(evidence).take(1_000).collect();
    let annotations = Annotations::from_stored(store.tags.clone());
    Record::Memory(Box::new(MemoryRecord {
        memory: Memory {
            id,
            namespace: String::new(),
            scope: store.scope.clone(),
            label: store.label.clone(),
            content: store.content.clone(),
            kind: store.kind,
            tags: annotations.tags,
            attributes: annotations.attributes,
            facts: annotations.facts,
            aliases: store
                .aliases
                .iter()
                .map(|text| Alias {
                    text: text.clone(),
                    author: author.clone(),
                    added_at: recorded_at,
                    exact: None,
                })
                .collect(),
            source_prompt: store.source_prompt.clone(),
            metadata: store.metadata.clone(),
            evidence_count: u32::try_from(evidence.len()).unwrap_or(u32::MAX),
            confidence: store.confidence.unwrap_or(Confidence::Explicit),
            valid_from: store.valid_from.unwrap_or(recorded_at),
            valid_from_stated: store.valid_from.is_some(),
            valid_to: store.valid_to,
            recorded_at,
            updated_at: recorded_at,
            version: 1,
            text_version: 1,
            author: author.clone(),
            due: None,
            superseded_by: None,
            statement,
            // Read again where it is stored.
            rules_version: 0,
            link_count: 0,
            open_conflict_count: 0,
        },
        evidence,
        versions: Vec::new(),
        usage: Usage::default(),
    }))
}
