//! Entries and commands.

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::{EvidenceId, LinkId, MemoryId, Principal, RequestId};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{ApiKey, JoinToken, KeyId, Placement, Tenant};
use waggle_domain::governance::approval::Review;
use waggle_domain::state::clear::Clear;
use waggle_domain::state::command::{
    AttachVectors, Canonicalize, Command, Entry, JoinNode, LateVector, NewEvidence, NewLink, NewMemory, NewSpan,
    NewTurn, NoteUse, Remember, Request, ResolveConflict, SimilarMemory, StoreLink, UpdateLink, UpdateMemory,
};
use waggle_domain::state::handoff::{RememberMessages, StoreMessages};
use waggle_domain::state::import::ImportRecords;
use waggle_domain::state::moving::MoveStep;

use super::field::persisted;
use super::generated as pb;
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

fn command_to_message(command: &Command) -> pb::entry::Command {
    use pb::entry::Command as Case;
    match command {
        Command::Remember(remember) => Case::Remember(remember.to_message()),
        Command::RememberLinked(linked) => Case::RememberLinked(linked.to_message()),
        Command::Curate(curate) => Case::Curate(curate.to_message()),
        Command::CurateNotes(curate) => Case::CurateNotes(curate.to_message()),
        Command::ChangeSections(change) => Case::ChangeSections(change.to_message()),
        Command::Forget(forget) => Case::Forget(forget.to_message()),
        Command::Recovery(recovery) => Case::Recovery(recovery.to_message()),
        Command::ChangeSignIn(change) => Case::ChangeSignIn(change.to_message()),
        Command::ChangePeople(people) => Case::ChangePeople(people.to_message()),
        Command::Reviewed(review, command) => Case::Reviewed(Box::new(pb::Reviewed {
            required: *review == Review::Required,
            inner: Some(Box::new(pb::Entry {
                command: Some(command_to_message(command)),
                ..pb::Entry::default()
            })),
        })),
        Command::UndoCuration(undo) => Case::UndoCuration(undo.to_message()),
        Command::DeleteTenant(tenant) => Case::DeleteTenant(tenant.to_string()),
        Command::UpdateMemory(update) => Case::UpdateMemory(update.to_message()),
        Command::DeleteMemory {
            tenant,
            id,
            expected_version,
        } => Case::DeleteMemory(pb::DeleteMemory {
            tenant: tenant.as_str().to_owned(),
            id: id.bytes().to_vec(),
            expected_version: *expected_version,
        }),
        Command::DeleteLink {
            tenant,
            id,
            expected_version,
        } => Case::DeleteLink(pb::DeleteLink {
            tenant: tenant.as_str().to_owned(),
            id: id.bytes().to_vec(),
            expected_version: *expected_version,
        }),
        Command::UpdateLink(update) => Case::UpdateLink(update.to_message()),
        Command::StoreLink(store) => Case::StoreLink(store.to_message()),
        Command::ResolveConflict(resolve) => Case::ResolveConflict(resolve.to_message()),
        Command::AttachVectors(attach) => Case::AttachVectors(attach.to_message()),
        Command::ImportRecords(import) => Case::ImportRecords(import.to_message()),
        Command::Canonicalize(merge) => Case::Canonicalize(merge.to_message()),
        Command::Decide(decide) => Case::Decide(decide.to_message()),
        Command::Clear(clear) => Case::Clear(clear.to_message()),
        Command::Audit(audit) => Case::Audit(audit.to_message()),
        Command::Erasure(erasure) => Case::Erasure(erasure.to_message()),
        Command::ExpireRequests { before } => Case::ExpireRequests(pb::ExpireRequests { before: before.0 }),
        Command::InitCluster(placement) => Case::InitCluster(placement.to_message()),
        Command::ChangePlacement(placement) => Case::ChangePlacement(placement.to_message()),
        Command::CreateJoinToken(token) => Case::CreateJoinToken(token.to_message()),
        Command::JoinNode(join) => Case::JoinNode(join.to_message()),
        Command::MoveStep(step) => Case::MoveStep(step.to_message()),
        Command::SplitAlias(split) => Case::SplitAlias(split.to_message()),
        Command::RequeueVectors(requeue) => Case::RequeueVectors(requeue.to_message()),
        Command::NoteUse(used) => Case::NoteUse(used.to_message()),
        Command::CreateTenant(tenant) => Case::CreateTenant(tenant.to_message()),
        Command::SetSites(sites) => Case::SetSites(sites.to_message()),
        Command::SetPolicy(tenant, policy) => Case::SetPolicy(super::policy::of_tenant(tenant, policy)),
        Command::InstallPolicy(tenant, policy) => Case::InstallPolicy(super::policy::of_tenant(tenant, policy)),
        Command::Federate(command) => Case::Federate(command.to_message()),
        Command::SetClusterPolicy(policy) => Case::SetClusterPolicy(policy.to_message()),
        Command::ChangeTurns(command) => Case::ChangeTurns(command.to_message()),
        Command::ActivateFormat(version) => Case::ActivateFormat(version.0),
        Command::CreateKey(key) => Case::CreateKey(key.to_message()),
        Command::RevokeKey { id, of_tenant } => Case::RevokeKey(pb::RevokeKey {
            id: id.0.clone(),
            of_tenant: of_tenant.as_ref().map(|tenant| tenant.as_str().to_owned()),
        }),
        Command::RotateKey {
            new,
            old,
            old_expires_at,
        } => Case::RotateKey(pb::RotateKey {
            successor: Some(new.to_message()),
            old_id: old.0.clone(),
            old_expires_at: old_expires_at.0,
        }),
        Command::StoreMessages(store) => Case::StoreMessages(store.to_message()),
        Command::RememberMessages(remember) => Case::RememberMessages(remember.to_message()),
    }
}

fn command_from_message(case: pb::entry::Command) -> Result<Command, Malformed> {
    use pb::entry::Command as Case;
    Ok(match case {
        Case::Remember(m) => Command::Remember(Box::new(Remember::from_message(m)?)),
        Case::Curate(m) => Command::Curate(Box::new(Persisted::from_message(m)?)),
        Case::CurateNotes(m) => Command::CurateNotes(Box::new(Persisted::from_message(m)?)),
        Case::ChangeSections(m) => Command::ChangeSections(Box::new(Persisted::from_message(m)?)),
        Case::Forget(m) => Command::Forget(Box::new(Persisted::from_message(m)?)),
        Case::Recovery(m) => Command::Recovery(Box::new(Persisted::from_message(m)?)),
        Case::ChangeSignIn(m) => Command::ChangeSignIn(Box::new(Persisted::from_message(m)?)),
        Case::ChangePeople(m) => Command::ChangePeople(Box::new(Persisted::from_message(m)?)),
        Case::Reviewed(m) => {
            // These two contain commands themselves, and would nest without limit.
            let inner = m
                .inner
                .and_then(|inner| inner.command)
                .filter(|inner| !matches!(inner, Case::Reviewed(_) | Case::MoveStep(_)));
            let review = if m.required { Review::Required } else { Review::Waived };
            Command::Reviewed(
                review,
                Box::new(command_from_message(need("reviewed.command", inner)?)?),
            )
        }
        Case::UndoCuration(m) => Command::UndoCuration(Box::new(Persisted::from_message(m)?)),
        Case::RememberLinked(m) => Command::RememberLinked(Box::new(Persisted::from_message(m)?)),
        Case::DeleteTenant(id) => Command::DeleteTenant(tenant("delete_tenant", &id)?),
        Case::UpdateMemory(m) => Command::UpdateMemory(Box::new(UpdateMemory::from_message(m)?)),
        Case::DeleteMemory(m) => Command::DeleteMemory {
            tenant: tenant("delete.tenant", &m.tenant)?,
            id: id("delete.id", &m.id, MemoryId::from_bytes)?,
            expected_version: m.expected_version,
        },
        Case::DeleteLink(m) => Command::DeleteLink {
            tenant: tenant("delete_link.tenant", &m.tenant)?,
            id: id("delete_link.id", &m.id, LinkId::from_bytes)?,
            expected_version: m.expected_version,
        },
        Case::UpdateLink(m) => Command::UpdateLink(UpdateLink::from_message(m)?),
        Case::StoreLink(m) => Command::StoreLink(StoreLink::from_message(m)?),
        Case::ResolveConflict(m) => Command::ResolveConflict(ResolveConflict::from_message(m)?),
        Case::AttachVectors(m) => Command::AttachVectors(AttachVectors::from_message(m)?),
        Case::ImportRecords(m) => Command::ImportRecords(Box::new(ImportRecords::from_message(m)?)),
        Case::Canonicalize(m) => Command::Canonicalize(Canonicalize::from_message(m)?),
        Case::Decide(m) => Command::Decide(Persisted::from_message(m)?),
        Case::Clear(m) => Command::Clear(Clear::from_message(m)?),
        Case::Audit(m) => Command::Audit(Box::new(Persisted::from_message(m)?)),
        Case::Erasure(m) => Command::Erasure(Box::new(Persisted::from_message(m)?)),
        Case::ExpireRequests(m) => Command::ExpireRequests {
            before: Millis(m.before),
        },
        Case::InitCluster(m) => Command::InitCluster(Placement::from_message(m)?),
        Case::ChangePlacement(m) => Command::ChangePlacement(Placement::from_message(m)?),
        Case::CreateJoinToken(m) => Command::CreateJoinToken(JoinToken::from_message(m)?),
        Case::JoinNode(m) => Command::JoinNode(Box::new(JoinNode::from_message(m)?)),
        Case::MoveStep(m) => Command::MoveStep(Box::new(MoveStep::from_message(m)?)),
        Case::SplitAlias(m) => Command::SplitAlias(Box::new(Persisted::from_message(m)?)),
        Case::RequeueVectors(m) => Command::RequeueVectors(Persisted::from_message(m)?),
        Case::NoteUse(m) => Command::NoteUse(NoteUse::from_message(m)?),
        Case::CreateTenant(m) => Command::CreateTenant(Tenant::from_message(m)?),
        Case::SetSites(m) => Command::SetSites(Persisted::from_message(m)?),
        Case::SetPolicy(m) => Command::SetPolicy(tenant("policy.tenant", &m.tenant)?, needed("policy", m.policy)?),
        Case::InstallPolicy(m) => {
            Command::InstallPolicy(tenant("policy.tenant", &m.tenant)?, needed("policy", m.policy)?)
        }
        Case::Federate(m) => Command::Federate(Box::new(Persisted::from_message(m)?)),
        Case::SetClusterPolicy(m) => Command::SetClusterPolicy(Persisted::from_message(m)?),
        Case::ChangeTurns(m) => Command::ChangeTurns(Box::new(Persisted::from_message(m)?)),
        Case::ActivateFormat(version) => Command::ActivateFormat(FormatVersion(version)),
        Case::CreateKey(m) => Command::CreateKey(ApiKey::from_message(m)?),
        Case::RevokeKey(m) => Command::RevokeKey {
            id: KeyId(m.id),
            of_tenant: m.of_tenant.map(|text| tenant("revoke.of_tenant", &text)).transpose()?,
        },
        Case::RotateKey(m) => Command::RotateKey {
            new: needed("rotate.successor", m.successor)?,
            old: KeyId(m.old_id),
            old_expires_at: Millis(m.old_expires_at),
        },
        Case::StoreMessages(m) => Command::StoreMessages(Box::new(StoreMessages::from_message(m)?)),
        Case::RememberMessages(m) => Command::RememberMessages(Box::new(RememberMessages::from_message(m)?)),
    })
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
