//! How each command is permitted, redacted, held, counted and audited. The table has no default: a tenant's new command does not compile
//! until it has a row. The shard leader enforces the first two columns and the size cap; apply enforces the others.

use crate::base::id::{LinkId, MemoryId, TurnId};
use crate::cluster::people::PeopleChange;
use crate::governance::approval::Review;
use crate::graph::transcript::storage::TurnChange;
use crate::state::clear::ClearTarget;
use crate::state::command::{ClusterCommand, Command, Remember, ShardCommand, TenantCommand};
use crate::state::recovery::RecoveryStep;

/// One row of the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Guards<'a> {
    pub permission: Permission<'a>,
    pub redaction: Redaction,
    pub approval: Approval,
    pub quota: Quota,
    pub audit: Audit,
    /// The bytes of its largest new turn, which the size cap of its project limits.
    pub largest_turn: usize,
}

/// What a caller with namespace permissions needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Permission<'a> {
    /// The right to write to this project.
    Project(&'a str),
    /// The right to write where these are stored.
    Items(Vec<Stored>),
    /// Such a caller is refused.
    Unrestricted,
}

/// Something that a command names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stored {
    Memory(MemoryId),
    Link(LinkId),
    Turn(TurnId),
}

/// Where the redaction rules meet a command's text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Redaction {
    /// In the request, before anything is derived from it. A held write is checked again when it is approved.
    Request,
    /// In each record of an import, or of a peer's batch.
    Records,
    /// It brings no new text of a tenant's users.
    NoText,
}

/// What happens to a command in a namespace that holds writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Approval {
    /// It waits, under this operation name.
    Held(&'static str),
    /// It is one of several commands of a call, whose later ones depend on it.
    Refused,
    /// Deletions, upkeep, and what a peer has already accepted.
    Immediate,
}

/// Whether a quota can refuse a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quota {
    Limited,
    /// It adds nothing that quotas count, or is a peer's batch: later deletions would wait behind it.
    Free,
}

/// Whether apply writes an audit event for a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audit {
    Recorded,
    /// Bookkeeping, derived data, and commands that write their own events.
    Silent,
}

impl Command {
    /// Only a tenant's command brings a user's text, so the others differ in nothing but their audit.
    pub fn guards(&self) -> Guards<'_> {
        let is_recorded = match self {
            Self::Tenant(command) => return command.guards(),
            Self::Cluster(ClusterCommand::ChangeSignIn(c)) => c.event.is_some(),
            Self::Cluster(ClusterCommand::ChangePeople(c)) => !matches!(c.change, PeopleChange::NoteUse(_)),
            Self::Cluster(_) | Self::Shard(ShardCommand::SetClusterPolicy(_)) => true,
            Self::Shard(_) => false,
        };
        Guards {
            permission: Permission::Unrestricted,
            redaction: Redaction::NoText,
            approval: Approval::Immediate,
            quota: Quota::Free,
            audit: if is_recorded { Audit::Recorded } else { Audit::Silent },
            largest_turn: 0,
        }
    }
}

impl TenantCommand {
    /// Its row of the table.
    #[deny(clippy::wildcard_enum_match_arm, reason = "no command is exempt by default")]
    #[rustfmt::skip]
    pub fn guards(&self) -> Guards<'_> {
        use self::{Approval::*, Audit::*, Permission::*, Quota::*, Redaction::*};
        let row = |permission, redaction, approval, quota, audit| {
            Guards { permission, redaction, approval, quota, audit, largest_turn: 0 }
        };
        let memories = |ids: &[MemoryId]| Items(ids.iter().copied().map(Stored::Memory).collect());
        let link = |id: LinkId| Items(vec![Stored::Link(id)]);
        let largest = |remember: &Remember| remember.turns.iter().map(|turn| turn.text.len()).max().unwrap_or(0);
        match self {
            Self::Remember(c) => Guards {
                largest_turn: largest(c),
                ..row(Project(&c.scope.project), Request, Held("store"), Limited, Recorded)
            },
            // Apply requires the stored memories to be in the same project. The leader has checked the original of a copy.
            Self::RememberLinked(c) => Guards {
                largest_turn: largest(&c.remember),
                ..row(Project(&c.remember.scope.project), Request, Held("store"), Limited, Recorded)
            },
            Self::StoreMessages(c) => Guards {
                largest_turn: c.messages.iter().map(|new| new.turn.text.len()).max().unwrap_or(0),
                ..row(Project(&c.scope.project), Request, Refused, Limited, Recorded)
            },
            Self::RememberMessages(c) => row(Project(&c.remember.scope.project), NoText, Refused, Limited, Recorded),
            Self::Curate(c) if c.is_empty() => row(Project(&c.remember.scope.project), NoText, Immediate, Free, Silent),
            Self::Curate(c) => row(Project(&c.remember.scope.project), Request, Held("curate"), Limited, Recorded),
            Self::CurateNotes(c) if c.is_empty() => row(Project(&c.curate.remember.scope.project), NoText, Immediate, Free, Silent),
            Self::CurateNotes(c) => row(Project(&c.curate.remember.scope.project), Request, Held("curate"), Limited, Recorded),
            Self::UndoCuration(c) => row(Project(&c.project), NoText, Immediate, Free, Recorded),
            Self::UpdateMemory(c) => row(memories(&[c.id]), Request, Held("update"), Limited, Recorded),
            Self::SplitAlias(c) => row(memories(&[c.id]), NoText, Held("split"), Limited, Recorded),
            Self::Canonicalize(c) => {
                row(memories(&[&c.memories[..], &[c.canonical]].concat()), NoText, Held("merge"), Limited, Recorded)
            }
            Self::StoreLink(c) => row(memories(&[c.source, c.target]), NoText, Held("link"), Free, Recorded),
            Self::UpdateLink(c) => row(link(c.id), NoText, Held("update_link"), Free, Recorded),
            Self::ResolveConflict(c) => row(link(c.link), Request, Held("resolve"), Free, Recorded),
            Self::ImportRecords(_) => row(Unrestricted, Records, Refused, Limited, Recorded),
            Self::Federate(_) => row(Unrestricted, Records, Immediate, Free, Recorded),
            Self::Decide(_) => row(Unrestricted, Request, Immediate, Free, Silent),
            Self::DeleteMemory { id, .. } => row(memories(&[*id]), NoText, Immediate, Free, Recorded),
            // The leader has found the hidden spans: they repeat a memory that the caller may delete, or are the caller's own.
            Self::Forget(c) => {
                let named = c.memories.iter().copied().map(Stored::Memory);
                let named = named.chain(c.turns.iter().copied().map(Stored::Turn));
                row(Items(named.collect()), NoText, Immediate, Free, if c.deletes() { Recorded } else { Silent })
            }
            // No deletion waits for an approval.
            Self::ChangeSections(c) if c.adds_nothing() => row(Project(&c.remember.scope.project), NoText, Immediate, Free, Recorded),
            Self::ChangeSections(c) => row(Project(&c.remember.scope.project), Request, Refused, Limited, Recorded),
            Self::DeleteLink { id, .. } => row(link(*id), NoText, Immediate, Free, Recorded),
            Self::Clear(c) => match &c.target {
                ClearTarget::Session { project: Some(name), .. } => row(Project(name), NoText, Immediate, Free, Recorded),
                ClearTarget::Session { project: None, .. } | ClearTarget::Project(_) | ClearTarget::All => {
                    row(Unrestricted, NoText, Immediate, Free, Recorded)
                }
            },
            Self::ChangeTurns(c) => match &c.change {
                // Apply requires a linked memory to be in its turn's project.
                TurnChange::Link(links) => {
                    let named = links.iter().map(|link| Stored::Memory(link.memory));
                    row(Items(named.collect()), NoText, Refused, Free, Recorded)
                }
                TurnChange::Delete(ids) => {
                    row(Items(ids.iter().copied().map(Stored::Turn).collect()), NoText, Immediate, Free, Recorded)
                }
                TurnChange::Archive(_) | TurnChange::ArchiveExpired(_) | TurnChange::Prune(_) => {
                    row(Unrestricted, NoText, Immediate, Free, Recorded)
                }
                TurnChange::Compress(_) => row(Unrestricted, NoText, Immediate, Free, Silent),
            },
            Self::Reviewed(review, command) => Guards {
                approval: match (review, &**command) {
                    (Review::Waived, _) => Immediate,
                    (Review::Required, Self::StoreMessages(_)) => Held("conversation"),
                    (Review::Required, _) => Held("delete"),
                },
                ..command.guards()
            },
            Self::Recovery(c) => match &c.step {
                RecoveryStep::Untrash { project, .. } => row(Project(project), NoText, Refused, Limited, Recorded),
                RecoveryStep::Stage(..) | RecoveryStep::Mask { .. } => row(Unrestricted, Records, Immediate, Free, Silent),
                RecoveryStep::Purge { .. } | RecoveryStep::Switch { .. } | RecoveryStep::Continue => {
                    row(Unrestricted, NoText, Immediate, Free, Recorded)
                }
                RecoveryStep::Begin(_) | RecoveryStep::Discard(_) => row(Unrestricted, NoText, Immediate, Free, Silent),
            },
            Self::Erasure(_) => row(Unrestricted, NoText, Immediate, Free, Recorded),
            Self::AttachVectors(_) | Self::RequeueVectors(_) | Self::NoteUse(_) | Self::InstallPolicy(..) => {
                row(Unrestricted, NoText, Immediate, Free, Silent)
            }
        }
    }
}
