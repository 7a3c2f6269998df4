//! Domain to wire and back: the only place that knows both.

use waggle_domain::base::format::{FormatRange, FormatVersion};
use waggle_domain::base::id::{LinkId, MemoryId, TenantId};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{
    ApiKey, ClusterId, KeyId, NodeId, NodeInfo, NodeState, Placement, Replica, ReplicaState, ShardId, ShardPlacement,
    Slot,
};
use waggle_domain::cluster::placement::moves::{Measured, Move, MoveState};
use waggle_domain::cluster::unit::{MoveId, Unit};
use waggle_domain::graph::attributes::{Annotated, extension};
use waggle_domain::graph::memory::{Evidence, Memory};

use super::generated as wire;

/// A field of a message that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {why}")]
pub struct BadField {
    /// Name of the field.
    pub field: &'static str,
    /// What is wrong with it.
    pub why: String,
}

impl BadField {
    /// A field that cannot be read, and why.
    pub fn new(field: &'static str, why: impl Into<String>) -> Self {
        Self { field, why: why.into() }
    }
}

fn sixteen(field: &'static str, bytes: &[u8]) -> Result<[u8; 16], BadField> {
    bytes
        .try_into()
        .map_err(|_| BadField::new(field, format!("an id has 16 bytes, this has {}", bytes.len())))
}

/// Reads a memory's id.
pub fn memory_id(field: &'static str, bytes: &[u8]) -> Result<MemoryId, BadField> {
    sixteen(field, bytes).map(MemoryId::from_bytes)
}

/// Reads a memory's id where empty means none.
pub fn optional_memory_id(field: &'static str, bytes: &[u8]) -> Result<Option<MemoryId>, BadField> {
    if bytes.is_empty() {
        Ok(None)
    } else {
        memory_id(field, bytes).map(Some)
    }
}

/// Reads a link's id.
pub fn link_id(field: &'static str, bytes: &[u8]) -> Result<LinkId, BadField> {
    sixteen(field, bytes).map(LinkId::from_bytes)
}

/// A scope as it travels.
pub fn scope(scope: &Scope) -> wire::Scope {
    wire::Scope {
        project: scope.project.clone(),
        agent_id: scope.agent_id.clone(),
        session_id: scope.session_id.clone(),
    }
}

/// Reads a scope; absent means empty. Lengths are checked here too: a gateway is not the only possible caller.
pub fn scope_of(scope: Option<wire::Scope>) -> Result<Scope, BadField> {
    let scope = scope.unwrap_or_default();
    for (field, value) in [
        ("project", &scope.project),
        ("agent_id", &scope.agent_id),
        ("session_id", &scope.session_id),
    ] {
        if value.len() > Scope::FIELD_BYTES_MAX {
            let why = format!("{} bytes; at most {}", value.len(), Scope::FIELD_BYTES_MAX);
            return Err(BadField::new(field, why));
        }
        if value.contains('\0') {
            return Err(BadField::new(field, "must not hold a NUL character"));
        }
    }
    Ok(Scope {
        project: scope.project,
        agent_id: scope.agent_id,
        session_id: scope.session_id,
    })
}

/// A memory as it travels, with the evidence that the caller wants to show. `at` decides its state. Conflicts and the
/// vector's presence and the days of use are the caller's to fill in.
pub fn memory(memory: &Memory, evidence: &[Evidence], at: Millis) -> wire::Memory {
    // The node answers from the facts, in other fields.
    let (tags, attributes) = extension::split(&memory.stored_tags_without_facts());
    let attributes = attributes
        .into_iter()
        .map(|(key, value)| wire::Attribute { key, value });
    wire::Memory {
        attributes: attributes.collect(),
        is_suggestion: false,
        relaying_site: String::new(),
        is_confirmed: false,
        is_undated: false,
        speaker: String::new(),
        editor: String::new(),
        said_at: None,
        said_in: Vec::new(),
        id: memory.id.bytes().to_vec(),
        namespace: memory.namespace.clone(),
        scope: Some(scope(&memory.scope)),
        label: memory.label.clone(),
        content: memory.content.clone(),
        kind: u32::from(memory.kind.number()),
        tags,
        aliases: memory.aliases.iter().map(alias).collect(),
        source_prompt: memory.source_prompt.clone(),
        evidence_count: memory.evidence_count,
        evidence: evidence.iter().map(evidence_record).collect(),
        confidence: u32::from(memory.confidence.number()),
        valid_from: memory.valid_from.0,
        valid_to: memory.valid_to.map(|at| at.0),
        recorded_at: memory.recorded_at.0,
        updated_at: memory.updated_at.0,
        version: memory.version,
        author: memory.author.0.clone(),
        due: memory.due.map(|at| at.0),
        superseded_by: memory.superseded_by.map(|id| id.bytes().to_vec()).unwrap_or_default(),
        state: memory.state_at(at).word().to_owned(),
        conflicts: Vec::new(),
        has_old_label: false,
        has_vector: false,
        awaits_vector: false,
        origin_site: String::new(),
        used_days: 0,
        last_used_day: 0,
        metadata: String::new(),
    }
}

fn alias(alias: &waggle_domain::graph::memory::Alias) -> wire::Alias {
    wire::Alias {
        text: alias.text.clone(),
        author: alias.author.0.clone(),
        added_at: alias.added_at.0,
    }
}

fn evidence_record(evidence: &Evidence) -> wire::Evidence {
    let span = evidence.turn.as_ref();
    wire::Evidence {
        id: evidence.id.bytes().to_vec(),
        turn_id: span.map(|span| span.turn.bytes().to_vec()).unwrap_or_default(),
        turn_index: span.map_or(0, |span| span.turn_index),
        role: span.map_or(0, |span| u32::from(span.role.number())),
        span_start: span.map_or(0, |span| span.start),
        span_end: span.map_or(0, |span| span.end),
        scope: Some(scope(&evidence.scope)),
        text: evidence.text.clone(),
        observed_at: evidence.observed_at.0,
        author: evidence.author.0.clone(),
    }
}

/// A link as it travels.
pub fn link(link: &waggle_domain::graph::link::Link) -> wire::Link {
    wire::Link {
        id: link.id.bytes().to_vec(),
        source: link.source.bytes().to_vec(),
        target: link.target.bytes().to_vec(),
        relationship: u32::from(link.relationship.number()),
        weight_thousandths: link.weight_thousandths,
        confidence: u32::from(link.confidence.number()),
        origin: u32::from(link.origin.number()),
        reason: link.reason.clone(),
        shared_terms: link.shared_terms.clone(),
        author: link.author.0.clone(),
        created_at: link.created_at.0,
        version: link.version,
        resolution: link.resolution.as_ref().map(|resolution| wire::Resolution {
            resolved: resolution.resolved,
            winner: resolution.winner.map(|id| id.bytes().to_vec()).unwrap_or_default(),
            note: resolution.note.clone(),
            stated: resolution.stated,
            by: resolution.by.as_ref().map(|by| by.0.clone()).unwrap_or_default(),
            at: resolution.at.map(|at| at.0),
        }),
        deleted: false,
    }
}

/// A placement as it travels.
pub fn placement(placement: &Placement) -> wire::Placement {
    wire::Placement {
        cluster_id: placement.cluster.0.to_vec(),
        version: placement.version,
        slots: placement.slots.iter().map(|shard| shard.0).collect(),
        shards: placement
            .shards
            .iter()
            .map(|shard| wire::ShardReplicas {
                shard: shard.shard.0,
                replicas: shard
                    .replicas
                    .iter()
                    .map(|replica| wire::Replica {
                        id: replica.id,
                        node: replica.node.0,
                        state: replica.state.number().into(),
                    })
                    .collect(),
            })
            .collect(),
        nodes: placement.nodes.iter().map(node_info).collect(),
        replication: placement.replication,
        next_replica: placement.next_replica,
        pins: placement
            .pins
            .iter()
            .map(|(tenant, shard)| wire::Pin {
                tenant: tenant.as_str().to_owned(),
                shard: shard.0,
            })
            .collect(),
        moves: placement.moves.iter().map(move_of_unit).collect(),
        next_move: placement.next_move,
        format: placement.format.0,
        secret_marks: placement.secret_marks.clone(),
    }
}

/// Reads a placement.
pub fn placement_of(message: wire::Placement) -> Result<Placement, BadField> {
    if message.slots.len() != usize::from(Slot::COUNT) {
        let why = format!("{} slots instead of {}", message.slots.len(), Slot::COUNT);
        return Err(BadField::new("slots", why));
    }
    Ok(Placement {
        cluster: ClusterId(sixteen("cluster_id", &message.cluster_id)?),
        version: message.version,
        slots: message.slots.into_iter().map(ShardId).collect(),
        shards: message
            .shards
            .into_iter()
            .map(|shard| {
                let replicas = shard.replicas.into_iter().map(replica_of);
                Ok(ShardPlacement {
                    shard: ShardId(shard.shard),
                    replicas: replicas.collect::<Result<_, BadField>>()?,
                })
            })
            .collect::<Result<_, BadField>>()?,
        nodes: message
            .nodes
            .into_iter()
            .map(node_info_of)
            .collect::<Result<_, BadField>>()?,
        replication: message.replication,
        next_replica: message.next_replica,
        pins: message
            .pins
            .into_iter()
            .map(|pin| Ok((tenant_of("pin.tenant", &pin.tenant)?, ShardId(pin.shard))))
            .collect::<Result<_, BadField>>()?,
        moves: message
            .moves
            .into_iter()
            .map(move_of)
            .collect::<Result<_, BadField>>()?,
        next_move: message.next_move.max(1),
        format: format_of(message.format),
        secret_marks: message.secret_marks,
    })
}

fn tenant_of(field: &'static str, text: &str) -> Result<TenantId, BadField> {
    text.parse().map_err(|bad| BadField::new(field, format!("{bad}")))
}

/// What moves, as it travels.
pub fn unit(unit: &Unit) -> wire::MoveUnit {
    match unit {
        Unit::Slot(slot) => wire::MoveUnit {
            slot: Some(slot.0.into()),
            tenant: String::new(),
        },
        Unit::Tenant(tenant) => wire::MoveUnit {
            slot: None,
            tenant: tenant.as_str().to_owned(),
        },
    }
}

/// Reads what moves.
pub fn unit_of(message: Option<wire::MoveUnit>) -> Result<Unit, BadField> {
    let message = message.ok_or_else(|| BadField::new("unit", "is missing"))?;
    let Some(number) = message.slot else {
        return tenant_of("unit.tenant", &message.tenant).map(Unit::Tenant);
    };
    let slot = u16::try_from(number).ok().filter(|slot| *slot < Slot::COUNT);
    let slot = slot.ok_or_else(|| BadField::new("unit.slot", "slots are 0 to 4095"))?;
    Ok(Unit::Slot(Slot(slot)))
}

/// A move as it travels.
pub fn move_of_unit(known: &Move) -> wire::Move {
    wire::Move {
        id: known.id.0,
        unit: Some(unit(&known.unit)),
        source: known.source.0,
        target: known.target.0,
        state: known.state.number().into(),
        started_at: known.started_at.0,
        changed_at: known.changed_at.0,
        why: known.why.clone(),
        rows: known.measured.rows,
        waited_ms: known.measured.waited_ms,
    }
}

fn move_of(message: wire::Move) -> Result<Move, BadField> {
    Ok(Move {
        id: MoveId(message.id),
        unit: unit_of(message.unit)?,
        source: ShardId(message.source),
        target: ShardId(message.target),
        state: state("move.state", message.state, MoveState::from_number)?,
        started_at: Millis(message.started_at),
        changed_at: Millis(message.changed_at),
        why: message.why,
        measured: Measured {
            rows: message.rows,
            waited_ms: message.waited_ms,
        },
    })
}

fn replica_of(message: wire::Replica) -> Result<Replica, BadField> {
    Ok(Replica {
        id: message.id,
        node: NodeId(message.node),
        state: state("replica.state", message.state, ReplicaState::from_number)?,
    })
}

fn state<T>(field: &'static str, number: u32, read: fn(u8) -> Option<T>) -> Result<T, BadField> {
    let known = u8::try_from(number).ok().and_then(read);
    known.ok_or_else(|| BadField::new(field, format!("{number} is not known")))
}

/// A node as it travels.
pub fn node_info(node: &NodeInfo) -> wire::NodeInfo {
    wire::NodeInfo {
        id: node.id.0,
        address: node.address.clone(),
        zone: node.zone.clone(),
        state: node.state.number().into(),
        joined_at: node.joined_at.0,
        incarnation: node.incarnation.to_vec(),
        format_lowest: node.formats.lowest.0,
        format_highest: node.formats.highest.0,
        weight: node.weight,
    }
}

/// Reads a node.
pub fn node_info_of(message: wire::NodeInfo) -> Result<NodeInfo, BadField> {
    Ok(NodeInfo {
        id: NodeId(message.id),
        address: message.address,
        zone: message.zone,
        weight: weight_of(message.weight)?,
        state: node_state_of(message.state)?,
        joined_at: Millis(message.joined_at),
        incarnation: sixteen("incarnation", &message.incarnation)?,
        formats: format_range_of(message.format_lowest, message.format_highest),
    })
}

/// Reads a weight; 0: nobody said.
fn weight_of(percent: u32) -> Result<u32, BadField> {
    match percent {
        0 => Ok(NodeInfo::WEIGHT),
        known if NodeInfo::WEIGHTS.contains(&known) => Ok(known),
        other => Err(BadField::new(
            "weight",
            format!("{other} is not in {:?}", NodeInfo::WEIGHTS),
        )),
    }
}

/// Reads a format version; a release that knows none sends 0.
pub fn format_of(number: u32) -> FormatVersion {
    FormatVersion(number.max(FormatVersion::FIRST.0))
}

/// Reads what a release supports.
fn format_range_of(lowest: u32, highest: u32) -> FormatRange {
    FormatRange {
        lowest: format_of(lowest),
        highest: format_of(highest),
    }
}

/// Reads the state of a node.
pub fn node_state_of(number: u32) -> Result<NodeState, BadField> {
    state("node.state", number, NodeState::from_number)
}

/// A key without its hash, as it travels.
pub fn key_info(key: &ApiKey) -> wire::KeyInfo {
    wire::KeyInfo {
        key_id: key.id.0.clone(),
        tenant_id: key.tenant.to_string(),
        name: key.name.clone(),
        created_by: key.created_by.clone(),
        created_at: key.created_at.0,
        expires_at: key.expires_at.map(|at| at.0),
        revoked_at: key.revoked_at.map(|at| at.0),
        unlimited: key.unlimited,
        ..Default::default()
    }
    .granting(key.scopes, key.permissions.as_ref())
}

/// Reads a key with its hash.
pub fn key_of(info: wire::KeyInfo, secret_hash: Vec<u8>) -> Result<ApiKey, BadField> {
    let tenant: TenantId = info
        .tenant_id
        .parse()
        .map_err(|bad| BadField::new("tenant_id", format!("{bad}")))?;
    let (scopes, permissions) = (info.granted_scopes(), info.permissions()?);
    let plain = info.key_id.bytes().all(|b| b.is_ascii_alphanumeric());
    if info.key_id.is_empty() || info.key_id.len() > 32 || !plain {
        return Err(BadField::new("key_id", "1 to 32 letters and digits"));
    }
    if info.name.len() > 256 || info.created_by.len() > 256 {
        return Err(BadField::new("name", "at most 256 bytes"));
    }
    Ok(ApiKey {
        id: KeyId(info.key_id),
        tenant,
        name: info.name,
        secret_hash,
        scopes,
        created_by: info.created_by,
        created_at: Millis(info.created_at),
        expires_at: info.expires_at.map(Millis),
        revoked_at: info.revoked_at.map(Millis),
        unlimited: info.unlimited,
        permissions,
    })
}

/// Four bytes that stand for a shown item in a cursor: enough to leave out what earlier pages showed.
pub fn short_hash(is_turn: bool, id: &[u8]) -> u32 {
    let mut bytes = [0; 8];
    // Ids are UUIDs of version 7: the last eight bytes are random.
    for (place, byte) in bytes.iter_mut().zip(id.iter().rev()) {
        *place = *byte;
    }
    let mixed = u64::from_le_bytes(bytes)
        .wrapping_mul(0x9e37_79b9_7f4a_7c15)
        .rotate_left(u32::from(is_turn));
    u32::try_from(mixed >> 32).unwrap_or(u32::MAX)
}
