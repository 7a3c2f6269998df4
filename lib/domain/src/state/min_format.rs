//! The format that each command needs.

use crate::base::format::FormatVersion;
use crate::federation::{Action, Sharing};
use crate::governance::erasure;
use crate::governance::members::Entries;
use crate::governance::policy::{Pattern, Policy};
use crate::governance::projects::Projects;
use crate::graph::attributes::{Annotated, extension};
use crate::graph::record::Record;
use crate::graph::removal::RemovalKey;
use crate::graph::transcript::storage::TurnChange;
use crate::state::command::{ClusterCommand, Command, ShardCommand, TenantCommand, UpdateMemory};
use crate::state::curation::NoteChange;
use crate::state::forget::WatchChange;
use crate::state::moving::Step;
use crate::state::outcome::Rejection;
use crate::state::recovery::{Difference, RecoveryStep};
use crate::state::tables::{Row, TenantKey};

impl Command {
    /// The lowest format in which every replica decodes this command completely and applies it identically.
    ///
    /// A command that gains a field must return the new format whenever that field is set: an older replica would drop it.
    pub fn min_format(&self) -> FormatVersion {
        match self {
            Self::Cluster(command) => command.min_format(),
            Self::Shard(command) => command.min_format(),
            Self::Tenant(command) => command.min_format(),
        }
    }
}

impl ClusterCommand {
    fn min_format(&self) -> FormatVersion {
        match self {
            Self::SetPolicy(_, policy) if Projects::need_format_9(policy) => FormatVersion::NINTH,
            Self::SetPolicy(_, policy) if names_members_or_projects(policy) => FormatVersion::EIGHTH,
            Self::ChangePeople(_) | Self::ChangeSignIn(_) => FormatVersion::FOURTH,
            Self::DeleteTenant(_) => FormatVersion::THIRD,
            Self::SetSites(sites) if !sites.removed.is_empty() || !sites.first_key.is_empty() => FormatVersion::THIRD,
            Self::CreateKey(key) if key.permissions.is_some() => FormatVersion::SECOND,
            Self::SetSites(_) | Self::SetPolicy(..) | Self::RotateKey { .. } => FormatVersion::SECOND,
            Self::InitCluster(_)
            | Self::ChangePlacement(_)
            | Self::CreateJoinToken(_)
            | Self::JoinNode(_)
            | Self::CreateTenant(_)
            | Self::CreateKey(_)
            | Self::RevokeKey { .. } => FormatVersion::FIRST,
        }
    }
}

impl ShardCommand {
    fn min_format(&self) -> FormatVersion {
        match self {
            Self::ExpireRequests { .. } => FormatVersion::FIRST,
            Self::SetClusterPolicy(_) | Self::Audit(_) => FormatVersion::SECOND,
            Self::ActivateFormat(version) => FormatVersion::SECOND.max(*version),
            Self::MoveStep(step) => match &step.step {
                Step::Import(chunk) => {
                    let formats = chunk.rows.iter().map(|row| of_moved_row(&row.key, row.row.as_ref()));
                    formats.max().unwrap_or(FormatVersion::FIRST)
                }
                _ => FormatVersion::FIRST,
            },
        }
    }
}

impl TenantCommand {
    fn min_format(&self) -> FormatVersion {
        match self {
            _ if is_of_format_10(self) => FormatVersion::TENTH,
            _ if is_of_format_9(self) => FormatVersion::NINTH,
            _ if is_of_format_8(self) => FormatVersion::EIGHTH,
            _ if has_extension(self) => FormatVersion::SIXTH,
            _ if is_of_format_5(self) => FormatVersion::FIFTH,
            Self::Forget(_) | Self::ChangeSections(_) => FormatVersion::EIGHTH,
            Self::CurateNotes(_) | Self::Reviewed(..) | Self::Recovery(_) => FormatVersion::FOURTH,
            Self::Federate(command) if has_generations(&command.action) => FormatVersion::FOURTH,
            Self::Erasure(erasure) if has_target_of_format_4(&erasure.step) => FormatVersion::FOURTH,
            Self::RememberLinked(_) | Self::Curate(_) | Self::UndoCuration(_) => FormatVersion::THIRD,
            Self::UpdateMemory(update) if update.valid_to == Some(UpdateMemory::NO_END) => FormatVersion::THIRD,
            Self::InstallPolicy(_, policy) if policy.is_deleted() => FormatVersion::THIRD,
            Self::ChangeTurns(turns) if matches!(turns.change, TurnChange::ArchiveExpired(_)) => FormatVersion::THIRD,
            Self::Erasure(erasure) if has_target_of_format_3(&erasure.step) => FormatVersion::THIRD,
            Self::Federate(command) if is_of_format_3(&command.action) => FormatVersion::THIRD,
            Self::InstallPolicy(..)
            | Self::Federate(_)
            | Self::ChangeTurns(_)
            | Self::Erasure(_)
            | Self::Decide(_)
            | Self::RequeueVectors(_)
            | Self::SplitAlias(_) => FormatVersion::SECOND,
            Self::Remember(_)
            | Self::UpdateMemory(_)
            | Self::DeleteMemory { .. }
            | Self::StoreLink(_)
            | Self::UpdateLink(_)
            | Self::DeleteLink { .. }
            | Self::ResolveConflict(_)
            | Self::AttachVectors(_)
            | Self::ImportRecords(_)
            | Self::StoreMessages(_)
            | Self::RememberMessages(_)
            | Self::Canonicalize(_)
            | Self::Clear(_)
            | Self::NoteUse(_) => FormatVersion::FIRST,
        }
    }
}

/// The format that a shard needs to take this row from another.
fn of_moved_row(key: &TenantKey, row: Option<&Row>) -> FormatVersion {
    use RemovalKey::{
        ErasedParts, ErasedText, Erasure, FolderCompared, FolderImported, Former, GuardsChanged, Hidden, Moved,
        OrphanImported, Retired, Watches,
    };
    match key {
        TenantKey::Removal(ErasedText(_)) => FormatVersion::TENTH,
        _ if matches!(row, Some(Row::Section(section)) if section.needs_format_9()) => FormatVersion::NINTH,
        TenantKey::Removal(
            Moved(_) | ErasedParts(_) | FolderImported(..) | GuardsChanged | OrphanImported(_) | FolderCompared(..),
        ) => FormatVersion::NINTH,
        TenantKey::Removal(Hidden(_) | Watches(_)) | TenantKey::Section(_) => FormatVersion::EIGHTH,
        TenantKey::Removal(Erasure(..) | Retired(..) | Former(..)) => FormatVersion::FIFTH,
        // Key kinds are declared in the order of their introduction.
        _ if *key >= TenantKey::Removal(RemovalKey::State) => FormatVersion::FOURTH,
        _ if *key >= TenantKey::Policy => FormatVersion::SECOND,
        _ => FormatVersion::FIRST,
    }
}

fn names_members_or_projects(policy: &Policy) -> bool {
    Entries::are_in(policy) || Sharing::names_projects(policy)
}

/// Whether a command brings in a review, the record of an erased text, or the end of a wait for a chat.
fn is_of_format_10(command: &TenantCommand) -> bool {
    match command {
        TenantCommand::Erasure(erasure) => match &erasure.step {
            erasure::Step::MarkReviewed(_) | erasure::Step::KeepTexts(_) => true,
            erasure::Step::Remove(targets) => targets
                .iter()
                .any(|one| matches!(one, erasure::Target::Parts(parts) if parts.text.is_some())),
            _ => false,
        },
        TenantCommand::Federate(federate) => {
            matches!(&federate.action, Action::MarkParts(all) if all.iter().any(|parts| parts.text.is_some()))
        }
        TenantCommand::Forget(forget) => matches!(forget.watch, Some((_, WatchChange::ChatCame(_)))),
        TenantCommand::Recovery(recovery) => match &recovery.step {
            RecoveryStep::Stage(_, all) => all.iter().any(|one| match one {
                Difference::Section(record) => record.parts.as_ref().is_some_and(|parts| parts.text.is_some()),
                _ => false,
            }),
            _ => false,
        },
        _ => false,
    }
}

/// Whether a command brings in the names and states of projects, the record of a move, or the long digests and marks of sections.
fn is_of_format_9(command: &TenantCommand) -> bool {
    match command {
        TenantCommand::InstallPolicy(_, policy) => Projects::need_format_9(policy),
        TenantCommand::Federate(federate) => matches!(
            federate.action,
            Action::NoteMoves(_) | Action::MarkParts(_) | Action::NoteImports(_)
        ),
        TenantCommand::Forget(forget) => !forget.moves.is_empty(),
        TenantCommand::ChangeSections(change) => change.needs_format_9(),
        TenantCommand::Erasure(erasure) => match &erasure.step {
            erasure::Step::Remove(targets) => targets.iter().any(|one| matches!(one, erasure::Target::Parts(_))),
            _ => false,
        },
        TenantCommand::Recovery(recovery) => match &recovery.step {
            RecoveryStep::Stage(_, all) => all.iter().any(|one| matches!(one, Difference::Section(_))),
            _ => false,
        },
        TenantCommand::Reviewed(_, command) => is_of_format_9(command),
        _ => false,
    }
}

/// Whether a command brings in members, hidden spans, sections, or a share rule for a project without a namespace of its own.
fn is_of_format_8(command: &TenantCommand) -> bool {
    match command {
        TenantCommand::InstallPolicy(_, policy) => names_members_or_projects(policy),
        TenantCommand::Federate(federate) => match &federate.action {
            Action::NoteRules(Some(rules)) => rules.keys().any(Pattern::is_project_name),
            Action::NotePull(pull) => pull.rules.keys().any(Pattern::is_project_name),
            Action::HideSpans(..) | Action::Erase { .. } | Action::Settle(_) => true,
            _ => false,
        },
        TenantCommand::Reviewed(_, command) => {
            matches!(**command, TenantCommand::Forget(_) | TenantCommand::ChangeSections(_))
        }
        TenantCommand::Erasure(erasure) => match &erasure.step {
            erasure::Step::Remove(targets) => targets.iter().any(|one| matches!(one, erasure::Target::Marks(_))),
            _ => false,
        },
        TenantCommand::Recovery(recovery) => match &recovery.step {
            RecoveryStep::Stage(_, all) => all.iter().any(|one| matches!(one, Difference::HideSpans(_))),
            _ => false,
        },
        _ => false,
    }
}

/// Whether a command brings in attributes of format 6. Rows that move between shards have them only once that is active.
fn has_extension(command: &TenantCommand) -> bool {
    let of_record = |record: &Record| match record {
        Record::Memory(record) => {
            extension::is_in(&record.memory.stored_tags())
                || record.versions.iter().any(|one| extension::is_in(&one.stored_tags()))
        }
        _ => false,
    };
    let of_difference = |difference: &Difference| match difference {
        Difference::Put(record, _) => of_record(record),
        Difference::Version(_, version) => extension::is_in(&version.stored_tags()),
        Difference::Remove(..) | Difference::Hide(_) | Difference::HideSpans(_) | Difference::Section(_) => false,
    };
    match command {
        TenantCommand::Reviewed(_, command) => has_extension(command),
        TenantCommand::UpdateMemory(update) => update.tags.as_deref().is_some_and(extension::is_in),
        TenantCommand::ImportRecords(import) => import.records.iter().any(of_record),
        TenantCommand::Recovery(recovery) => match &recovery.step {
            RecoveryStep::Stage(_, items) | RecoveryStep::Mask { items, .. } => items.iter().any(of_difference),
            _ => false,
        },
        TenantCommand::Federate(federate) => match &federate.action {
            Action::Merge(batch) => {
                let mut heads = batch.records.iter().flat_map(|shipped| &shipped.record.heads);
                heads.any(|head| head.value.has_extension())
            }
            _ => false,
        },
        TenantCommand::RememberMessages(one) => one.remember.memories.iter().any(|new| extension::is_in(&new.tags)),
        other => other
            .as_remember()
            .is_some_and(|one| one.memories.iter().any(|new| extension::is_in(&new.tags))),
    }
}

fn is_of_format_5(command: &TenantCommand) -> bool {
    use erasure::Target::{Contribution, Curation, Record};
    match command {
        TenantCommand::Reviewed(_, command) => is_of_format_5(command),
        TenantCommand::Erasure(erasure) => match &erasure.step {
            erasure::Step::Remove(targets) => targets
                .iter()
                .any(|target| matches!(target, Contribution(_) | Curation(_) | Record(_))),
            _ => false,
        },
        TenantCommand::CurateNotes(notes) => notes
            .changes
            .iter()
            .any(|(_, change)| matches!(change, NoteChange::RetireBy(_))),
        TenantCommand::Federate(federate) => matches!(federate.action, Action::NoteSearch(_) | Action::Hide(_)),
        TenantCommand::Recovery(recovery) => match &recovery.step {
            RecoveryStep::Stage(_, all) => all.iter().any(|one| matches!(one, Difference::Hide(_))),
            step => matches!(step, RecoveryStep::Mask { .. }),
        },
        _ => false,
    }
}

fn has_target_of_format_4(step: &erasure::Step) -> bool {
    let is_new = |target: &erasure::Target| {
        matches!(
            target,
            erasure::Target::ProjectName(_) | erasure::Target::Edits(_) | erasure::Target::Closure(_)
        )
    };
    matches!(step, erasure::Step::Remove(targets) if targets.iter().any(is_new))
}

fn has_target_of_format_3(step: &erasure::Step) -> bool {
    let is_new =
        |target: &erasure::Target| matches!(target, erasure::Target::Merges(..) | erasure::Target::EarlierDeletions);
    matches!(step, erasure::Step::Remove(targets) if targets.iter().any(is_new))
}

fn has_generations(action: &Action) -> bool {
    matches!(action, Action::Merge(batch) if batch.records.iter().any(|shipped| shipped.record.generation > 0))
}

fn is_of_format_3(action: &Action) -> bool {
    match action {
        Action::Merge(batch) => batch.records.iter().any(|shipped| shipped.erased),
        Action::Scan | Action::Acknowledge(_) | Action::Drop(_) => false,
        Action::NoteRules(_)
        | Action::NotePull(_)
        | Action::Evict(_)
        | Action::Withhold(_)
        | Action::NoteSearch(_)
        | Action::Hide(_)
        | Action::HideSpans(..)
        | Action::NoteMoves(_)
        | Action::MarkParts(_)
        | Action::NoteImports(_)
        | Action::Erase { .. }
        | Action::Settle(_) => true,
    }
}

/// The error for a command that needs a format which is not active yet.
pub fn upgrade_required(needed: FormatVersion, active: FormatVersion) -> Rejection {
    Rejection::Invalid {
        field: "format_version",
        why: format!(
            "this operation needs format {needed} and the cluster uses format {active}; upgrade every node and gateway, then \
             run `waggle cluster finalize-upgrade`"
        ),
    }
}
