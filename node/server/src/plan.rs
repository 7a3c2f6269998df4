//! From what a caller said to a command: ids, reading by the rules, vectors and duplicates. Everything uncertain happens
//! here, before the proposal. Similarity only suggests possible duplicates; it never merges.

use std::sync::LazyLock;

use uuid::Uuid;
use waggle_config::runtime::clock::System;
use waggle_domain::base::id::{EvidenceId, Item, LinkId, MemoryId, PairId, TurnId};
use waggle_domain::base::kind::Kind;
use waggle_domain::base::statement::Statement;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::MemoryAttributes;
use waggle_domain::graph::memory::{Memory, VectorDraft};
use waggle_domain::state::command::{NewEvidence, NewMemory, NewSpan};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::extract::{Draft, RULES_VERSION};
use waggle_language::read::StatementInput;
use waggle_language::repeats::Lookup;
use waggle_recall::index::Filter;

use crate::call::Call;
use crate::engine::Engine;
pub(crate) use crate::engine::embed::passages::meaning_of;
use crate::engine::indexes::Reach;
use crate::error::CallError;

/// Below it two memories are not even possible duplicates.
pub(crate) const CANDIDATE_THOUSANDTHS: u32 = 850;
/// Most similar memories that are compared and shown.
const SIMILAR_MAX: usize = 8;

/// An ID carries its time, and lists and lookups rely on that. So it follows the wall clock where a test has moved that.
fn new_uuid() -> Uuid {
    static OFFSET_MS: LazyLock<i64> = LazyLock::new(|| System::new().offset_ms());
    let id = Uuid::now_v7().as_u128();
    Uuid::from_u128(id.wrapping_add_signed(i128::from(*OFFSET_MS) << 80))
}

pub(crate) fn new_memory_id() -> MemoryId {
    MemoryId::from_uuid(new_uuid())
}

pub(crate) fn new_turn_id() -> TurnId {
    TurnId::from_uuid(new_uuid())
}

pub(crate) fn new_pair_id() -> PairId {
    PairId::from_uuid(new_uuid())
}

pub(crate) fn new_link_id() -> LinkId {
    LinkId::from_uuid(new_uuid())
}

pub(crate) fn new_evidence_id() -> EvidenceId {
    EvidenceId::from_uuid(new_uuid())
}

/// A memory that a caller gave as such.
pub(crate) struct Given {
    pub(crate) label: String,
    pub(crate) content: String,
    pub(crate) kind: Kind,
    pub(crate) tags: Vec<String>,
    pub(crate) source_prompt: String,
    pub(crate) metadata: String,
    pub(crate) valid_from: Option<Millis>,
    pub(crate) valid_to: Option<Millis>,
}

/// The command form of a memory that a caller gave.
pub(crate) fn given(given: Given, author: &str, now: Millis, vector: VectorDraft) -> NewMemory {
    let input = StatementInput {
        label: &given.label,
        content: &given.content,
        kind: given.kind,
        author,
        observed_at: now,
    };
    let statement = statement_of(&input, &MemoryAttributes::from_tags(&given.tags));
    NewMemory {
        id: new_memory_id(),
        evidence: NewEvidence {
            id: new_evidence_id(),
            span: None,
            text: given.content.clone(),
            observed_at: None,
        },
        label: given.label,
        content: given.content,
        kind: given.kind,
        tags: given.tags,
        source_prompt: given.source_prompt,
        metadata: given.metadata,
        confidence: waggle_domain::base::kind::Confidence::Explicit,
        valid_from: given.valid_from,
        default_valid_from: None,
        valid_to: given.valid_to,
        due: None,
        statement,
        rules_version: RULES_VERSION,
        vector,
        similar: None,
    }
}

pub(crate) fn statement_of(input: &StatementInput<'_>, attributes: &MemoryAttributes) -> Statement {
    let statement = waggle_language::read::read_statement(input);
    if attributes.is_document() {
        waggle_documents::as_section(statement)
    } else {
        statement
    }
}

/// The command form of what extraction proposes. `turn_of` gives the position of a speaker's turn in the command.
pub(crate) fn drafted(
    draft: Draft,
    turn: Option<u32>,
    turn_text: &str,
    observed_at: Millis,
    vector: VectorDraft,
) -> NewMemory {
    let (start, end) = draft.span;
    let position = |offset: usize| u32::try_from(offset).unwrap_or(u32::MAX);
    let span = turn.map(|turn| NewSpan {
        turn,
        start: position(start),
        end: position(end),
    });
    NewMemory {
        id: new_memory_id(),
        evidence: NewEvidence {
            id: new_evidence_id(),
            span,
            text: turn_text.get(start..end).unwrap_or(&draft.content).to_owned(),
            observed_at: Some(observed_at),
        },
        label: draft.label,
        content: draft.content,
        kind: draft.kind,
        tags: draft.tags,
        source_prompt: String::new(),
        metadata: String::new(),
        confidence: draft.confidence,
        valid_from: draft.valid_from,
        default_valid_from: Some(observed_at),
        valid_to: draft.valid_to,
        due: draft.due,
        statement: draft.statement,
        rules_version: RULES_VERSION,
        vector,
        similar: None,
    }
}

/// A stored memory that is near to a new one.
#[derive(Clone, Debug)]
pub(crate) struct Near {
    pub(crate) memory: Memory,
    pub(crate) similarity_thousandths: u32,
}

/// Memories of the same project that are near in meaning, nearest first. Nothing without a vector: similarity is then
/// left out, and near duplicates stay candidates.
pub(crate) fn near(
    engine: &Engine,
    rows: TenantRows<'_>,
    shard: waggle_domain::cluster::meta::ShardId,
    project_key: &str,
    text: &str,
    vector: &VectorDraft,
    now: Millis,
) -> Vec<Near> {
    let found = neighbours(engine, rows, shard, project_key, text, vector, now);
    near_among(rows, project_key, &found.unwrap_or_default())
}

/// Memories with their cosines, nearest first.
pub(crate) type Neighbours = Vec<(Item, f32)>;

/// The nearest current memories of a project, however far. `None` if there is nothing to search with.
pub(crate) fn neighbours(
    engine: &Engine,
    rows: TenantRows<'_>,
    shard: waggle_domain::cluster::meta::ShardId,
    project_key: &str,
    text: &str,
    vector: &VectorDraft,
    now: Millis,
) -> Option<Neighbours> {
    let VectorDraft::Ready(vector) = vector else {
        return None;
    };
    if vector.model != engine.embedder.model() {
        return None;
    }
    let index = engine
        .index_for(shard, rows.tenant(), &Reach::Project(project_key.to_owned()))
        .ok()?;
    let filter = Filter {
        items: waggle_recall::index::Items::Memories,
        projects: Some(vec![project_key.to_owned()]),
        tenant_wide: project_key.is_empty(),
        ..Filter::current(now)
    };
    let found = index
        .read()
        .nearest_stored(text, vector, &filter, SIMILAR_MAX, &|item| rows.vector(item));
    Some(found)
}

/// The neighbours that may be duplicates.
pub(crate) fn near_among(rows: TenantRows<'_>, project_key: &str, found: &[(Item, f32)]) -> Vec<Near> {
    found
        .iter()
        .map(|&(item, cosine)| (item, thousandths(cosine)))
        .filter(|(_, similarity)| *similarity >= CANDIDATE_THOUSANDTHS)
        .filter_map(|(item, similarity_thousandths)| match item {
            Item::Memory(id) => rows.memory(id).map(|memory| Near {
                memory,
                similarity_thousandths,
            }),
            Item::Turn(_) => None,
        })
        .filter(|near| near.memory.scope.project_key() == project_key)
        .collect()
}

fn thousandths(cosine: f32) -> u32 {
    // In 0..=1000 by the clamp.
    (cosine.clamp(0.0, 1.0) * 1_000.0).floor() as u32
}

pub(crate) fn mark_repeats(
    rows: TenantRows<'_>,
    project_key: &str,
    author: &str,
    observed_at: Millis,
    now: Millis,
    memories: &mut [NewMemory],
) {
    let lookup = Lookup {
        rows,
        project_key,
        author,
        observed_at,
        now,
    };
    for memory in memories {
        lookup.mark(memory);
    }
}

/// Marks the memories that repeat a stored one which apply cannot match by fingerprint.
pub(crate) async fn with_repeats(
    call: &Call,
    project_key: &str,
    mut memories: Vec<NewMemory>,
    observed_at: Millis,
) -> Result<Vec<NewMemory>, CallError> {
    // On a follower the proposal fails and names the leader.
    if memories.is_empty() || !call.engine.shard(call.shard)?.leads() {
        return Ok(memories);
    }
    let (project_key, author) = (project_key.to_owned(), call.principal.0.clone());
    call.read(move |engine, rows| {
        mark_repeats(
            rows,
            &project_key,
            &author,
            observed_at,
            engine.now(rows),
            &mut memories,
        );
        Ok(memories)
    })
    .await
}
