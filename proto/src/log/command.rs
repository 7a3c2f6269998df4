//! Entries and commands.

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::{EvidenceId, LinkId, MemoryId, Principal, RequestId};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{ApiKey, JoinToken, KeyId, Placement, Tenant};
use waggle_domain::governance::approval::Review;
use waggle_domain::state::clear::Clear;
use waggle_domain::state::command::{
    AttachVectors, Canonicalize, ClusterCommand, Command, Entry, JoinNode, LateVector, NewEvidence, NewLink, NewMemory,
    NewSpan, NewTurn, NoteUse, Remember, Request, ResolveConflict, ShardCommand, SimilarMemory, StoreLink,
    TenantCommand, UpdateLink, UpdateMemory,
};
use waggle_domain::state::handoff::{RememberMessages, StoreMessages};
use waggle_domain::state::import::ImportRecords;
use waggle_domain::state::moving::MoveStep;

use super::field::persisted;
use super::generated as pb;
use super::generated::entry::Command as Case;
use super::malformed::{Malformed, bounded, id, need, tenant, texts};
use super::message::{Persisted, from_messages, needed, optional, to_messages};

/// The format that this release writes, and the latest that it reads.
pub(super) const ENTRY_FORMAT: u32 = 1;

impl Persisted for Entry {
    type Message = pb::Entry;

    fn to_message(&self) -> pb::Entry {
        pb::Entry {
            format: ENTRY_FORMAT,
            stamp: Some(self.stamp.to_message()),
            principal: self.principal.0.clone(),
            request: self.request.as_ref().map(|request| pb::Request {
                id: request.id.0.clone(),
                arguments: request.arguments,
            }),
            command: Some(command_to_message(&self.command)),
        }
    }

    fn from_message(m: pb::Entry) -> Result<Self, Malformed> {
        if m.format != ENTRY_FORMAT {
            return Err(Malformed::UnknownFormat(m.format));
        }
        Ok(Self {
            stamp: needed("entry.stamp", m.stamp)?,
            principal: Principal(m.principal),
            request: m.request.map(|request| Request {
                id: RequestId(request.id),
                arguments: request.arguments,
            }),
            command: command_from_message(need("entry.command", m.command)?)?,
        })
    }
}

fn command_to_message(command: &Command) -> Case {
    match command {
        Command::Cluster(command) => of_cluster(command),
        Command::Shard(command) => of_shard(command),
        Command::Tenant(command) => of_tenant(command),
    }
}

fn of_cluster(command: &ClusterCommand) -> Case {
    match command {
        ClusterCommand::ChangeSignIn(change) => Case::ChangeSignIn(change.to_message()),
        ClusterCommand::ChangePeople(people) => Case::ChangePeople(people.to_message()),
        ClusterCommand::DeleteTenant(tenant) => Case::DeleteTenant(tenant.to_string()),
        ClusterCommand::InitCluster(placement) => Case::InitCluster(placement.to_message()),
        ClusterCommand::ChangePlacement(placement) => Case::ChangePlacement(placement.to_message()),
        ClusterCommand::CreateJoinToken(token) => Case::CreateJoinToken(token.to_message()),
        ClusterCommand::JoinNode(join) => Case::JoinNode(join.to_message()),
        ClusterCommand::CreateTenant(tenant) => Case::CreateTenant(tenant.to_message()),
        ClusterCommand::SetSites(sites) => Case::SetSites(sites.to_message()),
        ClusterCommand::SetPolicy(tenant, policy) => Case::SetPolicy(super::policy::of_tenant(tenant, policy)),
        ClusterCommand::CreateKey(key) => Case::CreateKey(key.to_message()),
        ClusterCommand::RevokeKey { id, of_tenant } => Case::RevokeKey(pb::RevokeKey {
            id: id.0.clone(),
            of_tenant: of_tenant.as_ref().map(|tenant| tenant.as_str().to_owned()),
        }),
        ClusterCommand::RotateKey {
            new,
            old,
            old_expires_at,
        } => Case::RotateKey(pb::RotateKey {
            successor: Some(new.to_message()),
            old_id: old.0.clone(),
            old_expires_at: old_expires_at.0,
        }),
    }
}

fn of_shard(command: &ShardCommand) -> Case {
    match command {
        ShardCommand::Audit(audit) => Case::Audit(audit.to_message()),
        ShardCommand::ExpireRequests { before } => Case::ExpireRequests(pb::ExpireRequests { before: before.0 }),
        ShardCommand::MoveStep(step) => Case::MoveStep(step.to_message()),
        ShardCommand::SetClusterPolicy(policy) => Case::SetClusterPolicy(policy.to_message()),
        ShardCommand::ActivateFormat(version) => Case::ActivateFormat(version.0),
    }
}

fn of_tenant(command: &TenantCommand) -> Case {
    match command {
        TenantCommand::Remember(remember) => Case::Remember(remember.to_message()),
        TenantCommand::RememberLinked(linked) => Case::RememberLinked(linked.to_message()),
        TenantCommand::Curate(curate) => Case::Curate(curate.to_message()),
        TenantCommand::CurateNotes(curate) => Case::CurateNotes(curate.to_message()),
        TenantCommand::ChangeSections(change) => Case::ChangeSections(change.to_message()),
        TenantCommand::Forget(forget) => Case::Forget(forget.to_message()),
        TenantCommand::Recovery(recovery) => Case::Recovery(recovery.to_message()),
        TenantCommand::Reviewed(review, command) => Case::Reviewed(Box::new(pb::Reviewed {
            required: *review == Review::Required,
            inner: Some(Box::new(pb::Entry {
                command: Some(of_tenant(command)),
                ..pb::Entry::default()
            })),
        })),
        TenantCommand::UndoCuration(undo) => Case::UndoCuration(undo.to_message()),
        TenantCommand::UpdateMemory(update) => Case::UpdateMemory(update.to_message()),
        TenantCommand::DeleteMemory {
            tenant,
            id,
            expected_version,
        } => Case::DeleteMemory(pb::DeleteMemory {
            tenant: tenant.as_str().to_owned(),
            id: id.bytes().to_vec(),
            expected_version: *expected_version,
        }),
        TenantCommand::DeleteLink {
            tenant,
            id,
            expected_version,
        } => Case::DeleteLink(pb::DeleteLink {
            tenant: tenant.as_str().to_owned(),
            id: id.bytes().to_vec(),
            expected_version: *expected_version,
        }),
        TenantCommand::UpdateLink(update) => Case::UpdateLink(update.to_message()),
        TenantCommand::StoreLink(store) => Case::StoreLink(store.to_message()),
        TenantCommand::ResolveConflict(resolve) => Case::ResolveConflict(resolve.to_message()),
        TenantCommand::AttachVectors(attach) => Case::AttachVectors(attach.to_message()),
        TenantCommand::ImportRecords(import) => Case::ImportRecords(import.to_message()),
        TenantCommand::Canonicalize(merge) => Case::Canonicalize(merge.to_message()),
        TenantCommand::Decide(decide) => Case::Decide(decide.to_message()),
        TenantCommand::Clear(clear) => Case::Clear(clear.to_message()),
        TenantCommand::Erasure(erasure) => Case::Erasure(erasure.to_message()),
        TenantCommand::SplitAlias(split) => Case::SplitAlias(split.to_message()),
        TenantCommand::RequeueVectors(requeue) => Case::RequeueVectors(requeue.to_message()),
        TenantCommand::NoteUse(used) => Case::NoteUse(used.to_message()),
        TenantCommand::InstallPolicy(tenant, policy) => Case::InstallPolicy(super::policy::of_tenant(tenant, policy)),
        TenantCommand::Federate(command) => Case::Federate(command.to_message()),
        TenantCommand::ChangeTurns(command) => Case::ChangeTurns(command.to_message()),
        TenantCommand::StoreMessages(store) => Case::StoreMessages(store.to_message()),
        TenantCommand::RememberMessages(remember) => Case::RememberMessages(remember.to_message()),
    }
}

fn command_from_message(case: Case) -> Result<Command, Malformed> {
    Ok(match case {
        Case::Remember(m) => TenantCommand::Remember(Box::new(Remember::from_message(m)?)).into(),
        Case::Curate(m) => TenantCommand::Curate(Box::new(Persisted::from_message(m)?)).into(),
        Case::CurateNotes(m) => TenantCommand::CurateNotes(Box::new(Persisted::from_message(m)?)).into(),
        Case::ChangeSections(m) => TenantCommand::ChangeSections(Box::new(Persisted::from_message(m)?)).into(),
        Case::Forget(m) => TenantCommand::Forget(Box::new(Persisted::from_message(m)?)).into(),
        Case::Recovery(m) => TenantCommand::Recovery(Box::new(Persisted::from_message(m)?)).into(),
        Case::ChangeSignIn(m) => ClusterCommand::ChangeSignIn(Box::new(Persisted::from_message(m)?)).into(),
        Case::ChangePeople(m) => ClusterCommand::ChangePeople(Box::new(Persisted::from_message(m)?)).into(),
        Case::Reviewed(m) => reviewed_from_message(*m)?.into(),
        Case::UndoCuration(m) => TenantCommand::UndoCuration(Box::new(Persisted::from_message(m)?)).into(),
        Case::RememberLinked(m) => TenantCommand::RememberLinked(Box::new(Persisted::from_message(m)?)).into(),
        Case::DeleteTenant(id) => ClusterCommand::DeleteTenant(tenant("delete_tenant", &id)?).into(),
        Case::UpdateMemory(m) => TenantCommand::UpdateMemory(Box::new(UpdateMemory::from_message(m)?)).into(),
        Case::DeleteMemory(m) => TenantCommand::DeleteMemory {
            tenant: tenant("delete.tenant", &m.tenant)?,
            id: id("delete.id", &m.id, MemoryId::from_bytes)?,
            expected_version: m.expected_version,
        }
        .into(),
        Case::DeleteLink(m) => TenantCommand::DeleteLink {
            tenant: tenant("delete_link.tenant", &m.tenant)?,
            id: id("delete_link.id", &m.id, LinkId::from_bytes)?,
            expected_version: m.expected_version,
        }
        .into(),
        Case::UpdateLink(m) => TenantCommand::UpdateLink(UpdateLink::from_message(m)?).into(),
        Case::StoreLink(m) => TenantCommand::StoreLink(StoreLink::from_message(m)?).into(),
        Case::ResolveConflict(m) => TenantCommand::ResolveConflict(ResolveConflict::from_message(m)?).into(),
        Case::AttachVectors(m) => TenantCommand::AttachVectors(AttachVectors::from_message(m)?).into(),
        Case::ImportRecords(m) => TenantCommand::ImportRecords(Box::new(ImportRecords::from_message(m)?)).into(),
        Case::Canonicalize(m) => TenantCommand::Canonicalize(Canonicalize::from_message(m)?).into(),
        Case::Decide(m) => TenantCommand::Decide(Persisted::from_message(m)?).into(),
        Case::Clear(m) => TenantCommand::Clear(Clear::from_message(m)?).into(),
        Case::Audit(m) => ShardCommand::Audit(Box::new(Persisted::from_message(m)?)).into(),
        Case::Erasure(m) => TenantCommand::Erasure(Box::new(Persisted::from_message(m)?)).into(),
        Case::ExpireRequests(m) => ShardCommand::ExpireRequests {
            before: Millis(m.before),
        }
        .into(),
        Case::InitCluster(m) => ClusterCommand::InitCluster(Placement::from_message(m)?).into(),
        Case::ChangePlacement(m) => ClusterCommand::ChangePlacement(Placement::from_message(m)?).into(),
        Case::CreateJoinToken(m) => ClusterCommand::CreateJoinToken(JoinToken::from_message(m)?).into(),
        Case::JoinNode(m) => ClusterCommand::JoinNode(Box::new(JoinNode::from_message(m)?)).into(),
        Case::MoveStep(m) => ShardCommand::MoveStep(Box::new(MoveStep::from_message(m)?)).into(),
        Case::SplitAlias(m) => TenantCommand::SplitAlias(Box::new(Persisted::from_message(m)?)).into(),
        Case::RequeueVectors(m) => TenantCommand::RequeueVectors(Persisted::from_message(m)?).into(),
        Case::NoteUse(m) => TenantCommand::NoteUse(NoteUse::from_message(m)?).into(),
        Case::CreateTenant(m) => ClusterCommand::CreateTenant(Tenant::from_message(m)?).into(),
        Case::SetSites(m) => ClusterCommand::SetSites(Persisted::from_message(m)?).into(),
        Case::SetPolicy(m) => {
            ClusterCommand::SetPolicy(tenant("policy.tenant", &m.tenant)?, needed("policy", m.policy)?).into()
        }
        Case::InstallPolicy(m) => {
            TenantCommand::InstallPolicy(tenant("policy.tenant", &m.tenant)?, needed("policy", m.policy)?).into()
        }
        Case::Federate(m) => TenantCommand::Federate(Box::new(Persisted::from_message(m)?)).into(),
        Case::SetClusterPolicy(m) => ShardCommand::SetClusterPolicy(Persisted::from_message(m)?).into(),
        Case::ChangeTurns(m) => TenantCommand::ChangeTurns(Box::new(Persisted::from_message(m)?)).into(),
        Case::ActivateFormat(version) => ShardCommand::ActivateFormat(FormatVersion(version)).into(),
        Case::CreateKey(m) => ClusterCommand::CreateKey(ApiKey::from_message(m)?).into(),
        Case::RevokeKey(m) => ClusterCommand::RevokeKey {
            id: KeyId(m.id),
            of_tenant: m.of_tenant.map(|text| tenant("revoke.of_tenant", &text)).transpose()?,
        }
        .into(),
        Case::RotateKey(m) => ClusterCommand::RotateKey {
            new: needed("rotate.successor", m.successor)?,
            old: KeyId(m.old_id),
            old_expires_at: Millis(m.old_expires_at),
        }
        .into(),
        Case::StoreMessages(m) => TenantCommand::StoreMessages(Box::new(StoreMessages::from_message(m)?)).into(),
        Case::RememberMessages(m) => {
            TenantCommand::RememberMessages(Box::new(RememberMessages::from_message(m)?)).into()
        }
    })
}

fn reviewed_from_message(m: pb::Reviewed) -> Result<TenantCommand, Malformed> {
    let review = if m.required { Review::Required } else { Review::Waived };
    let inner = m.inner.and_then(|inner| inner.command);
    // These two contain commands themselves, and would nest without limit.
    let inner = inner.filter(|inner| !matches!(inner, Case::Reviewed(_) | Case::MoveStep(_)));
    let command = match inner.map(command_from_message).transpose()? {
        Some(Command::Tenant(command)) => Some(Box::new(command)),
        _ => None,
    };
    Ok(TenantCommand::Reviewed(review, need("reviewed.command", command)?))
}

persisted!(Remember as pb::Remember, "remember" { tenant, scope, namespace, origin, pair, turns, memories, links });

persisted!(NewTurn as pb::NewTurn, "turn" { id, role, text, observed_at, vector });

persisted!(NewMemory as pb::NewMemory, "memory" {
    id, label, content, kind, tags, source_prompt, metadata, confidence, valid_from, default_valid_from, valid_to, due,
    statement, rules_version, evidence, vector, similar,
});

impl Persisted for NewEvidence {
    type Message = pb::NewEvidence;

    fn to_message(&self) -> pb::NewEvidence {
        pb::NewEvidence {
            id: self.id.bytes().to_vec(),
            span: self.span.as_ref().map(|s| pb::NewSpan {
                turn: s.turn,
                start: s.start,
                end: s.end,
            }),
            text: self.text.clone(),
            observed_at: self.observed_at.map(|at| at.0),
        }
    }

    fn from_message(m: pb::NewEvidence) -> Result<Self, Malformed> {
        Ok(Self {
            id: id("evidence.id", &m.id, EvidenceId::from_bytes)?,
            span: m.span.map(|s| NewSpan {
                turn: s.turn,
                start: s.start,
                end: s.end,
            }),
            text: m.text,
            observed_at: m.observed_at.map(Millis),
        })
    }
}

persisted!(SimilarMemory as pb::SimilarMemory, "similar" { id, text_version, reason, similarity_thousandths });

persisted!(NewLink as pb::NewLink, "link" {
    id, source, target, relationship, confidence, weight_thousandths, reason, shared_terms,
});

impl Persisted for UpdateMemory {
    type Message = pb::UpdateMemory;

    fn to_message(&self) -> pb::UpdateMemory {
        pb::UpdateMemory {
            tenant: self.tenant.as_str().to_owned(),
            id: self.id.bytes().to_vec(),
            expected_version: self.expected_version,
            based_on_version: self.based_on_version,
            label: self.label.clone(),
            content: self.content.clone(),
            tags: self
                .tags
                .as_ref()
                .map(|tags| pb::update_memory::Tags { tags: tags.clone() }),
            valid_from: self.valid_from.map(|at| at.0),
            valid_to: self.valid_to.map(|at| at.0),
            statement: self.statement.as_ref().map(Persisted::to_message),
            rules_version: self.rules_version,
            note: self.note.clone(),
            metadata: self.metadata.clone(),
            vector: self.vector.as_ref().map(Persisted::to_message),
        }
    }

    fn from_message(m: pb::UpdateMemory) -> Result<Self, Malformed> {
        Ok(Self {
            tenant: tenant("update.tenant", &m.tenant)?,
            id: id("update.id", &m.id, MemoryId::from_bytes)?,
            expected_version: m.expected_version,
            based_on_version: m.based_on_version,
            label: m.label,
            content: m.content,
            tags: m.tags.map(|tags| texts("update.tags", tags.tags)).transpose()?,
            valid_from: m.valid_from.map(Millis),
            valid_to: m.valid_to.map(Millis),
            statement: optional(m.statement)?,
            rules_version: m.rules_version,
            note: m.note,
            metadata: m.metadata,
            vector: optional(m.vector)?,
        })
    }
}

persisted!(StoreLink as pb::StoreLink, "store_link" { tenant, id, source, target, relationship, weight_thousandths });

persisted!(UpdateLink as pb::UpdateLink, "update_link" { tenant, id, expected_version, weight_thousandths });

persisted!(ResolveConflict as pb::ResolveConflict, "resolve" { tenant, link, winner, note, valid_to });

persisted!(AttachVectors as pb::AttachVectors, "attach" { tenant, items });

impl Persisted for waggle_domain::state::command::RequeueVectors {
    type Message = pb::RequeueVectors;

    fn to_message(&self) -> pb::RequeueVectors {
        pb::RequeueVectors {
            tenant: self.tenant.as_str().to_owned(),
            items: to_messages(&self.items),
        }
    }

    fn from_message(m: pb::RequeueVectors) -> Result<Self, Malformed> {
        Ok(Self {
            tenant: tenant("requeue.tenant", &m.tenant)?,
            items: from_messages("requeue.items", m.items)?,
        })
    }
}

impl Persisted for NoteUse {
    type Message = pb::NoteUse;

    fn to_message(&self) -> pb::NoteUse {
        pb::NoteUse {
            tenant: self.tenant.as_str().to_owned(),
            day: self.day.0,
            memories: self.memories.iter().map(|id| id.bytes().to_vec()).collect(),
        }
    }

    fn from_message(m: pb::NoteUse) -> Result<Self, Malformed> {
        bounded("use.memories", m.memories.len())?;
        let memories = m
            .memories
            .iter()
            .map(|bytes| id("use.memory", bytes, MemoryId::from_bytes));
        Ok(Self {
            tenant: tenant("use.tenant", &m.tenant)?,
            day: Millis(m.day),
            memories: memories.collect::<Result<_, Malformed>>()?,
        })
    }
}

persisted!(LateVector as pb::LateVector, "late_vector" { item, text_version, vector });
