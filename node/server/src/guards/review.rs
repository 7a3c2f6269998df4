//! Decides which conversations and deletions wait for approval, and which writes never do. Only the leader knows who is
//! the same person, so the command carries the decision.

use std::collections::BTreeSet;

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::owner::person_of;
use waggle_domain::base::scope::{name_key, namespace_of};
use waggle_domain::base::time::Millis;
use waggle_domain::governance::approval::{Review, SECTION, Status};
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::record::Record;
use waggle_domain::graph::transcript::storage::TurnChange;
use waggle_domain::state::clear::ClearTarget;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::guards::{self, Permission};
use waggle_domain::state::handoff::StoreMessages;
use waggle_domain::state::min_format::upgrade_required;
use waggle_domain::state::outcome::Rejection;
use waggle_domain::state::tables::typed::TenantRows;

use super::permissions::projects_of;
use crate::call::{Call, ReadAccess};
use crate::error::CallError;

pub(crate) async fn decide(call: &Call, command: TenantCommand) -> Result<TenantCommand, CallError> {
    // The rule and its prompt have each been approved, and their link has no text.
    if let TenantCommand::ChangeTurns(turns) = &command
        && let TurnChange::Link(links) = &turns.change
        && links
            .iter()
            .all(|link| link.evidence == link.evidence.for_prompt_link())
    {
        return Ok(TenantCommand::Reviewed(Review::Waived, Box::new(command)));
    }
    let is_concerned = match command {
        TenantCommand::ImportRecords(_) => call.rights.viewer.is_privileged,
        TenantCommand::StoreMessages(_) | TenantCommand::RememberMessages(_) => true,
        TenantCommand::DeleteMemory { .. } | TenantCommand::UndoCuration(_) | TenantCommand::ChangeTurns(_) => {
            !call.rights.viewer.is_privileged
        }
        TenantCommand::Forget(ref forget) => forget.deletes() && !call.rights.viewer.is_privileged,
        _ => false,
    };
    if !is_concerned || !has_approvals(call).await? {
        return Ok(command);
    }
    call.linearize().await?;
    let caller = call.clone();
    call.with_access(ReadAccess::WholeTenant)
        .read(move |engine, rows| {
            let is_foreign = |id: &MemoryId| is_foreign_memory(&caller, rows, *id);
            let review = match &command {
                TenantCommand::ImportRecords(_) | TenantCommand::RememberMessages(_) => Review::Waived,
                TenantCommand::StoreMessages(store) => match waiting(&caller, rows, store, engine.now(rows)) {
                    Some(id) => return Err(Rejection::PendingApproval { id }.into()),
                    None => Review::Required,
                },
                TenantCommand::DeleteMemory { id, .. } if is_foreign(id) => Review::Required,
                TenantCommand::Forget(forget)
                    if forget.memories.iter().any(is_foreign)
                        || forget.turns.iter().any(|id| is_foreign_turn(&caller, rows, *id)) =>
                {
                    Review::Required
                }
                TenantCommand::UndoCuration(undo) if undo.memories.iter().any(is_foreign) => Review::Required,
                TenantCommand::ChangeTurns(turns) => match &turns.change {
                    TurnChange::Delete(ids) if ids.iter().any(|id| is_foreign_turn(&caller, rows, *id)) => {
                        Review::Required
                    }
                    _ => return Ok(command),
                },
                _ => return Ok(command),
            };
            Ok(TenantCommand::Reviewed(review, Box::new(command)))
        })
        .await
}

/// Before format 10, apply holds a write only by its namespace. One that must wait under another name of its project is refused.
pub(crate) async fn refuse_if_not_holdable(call: &Call, command: &TenantCommand) -> Result<(), CallError> {
    let format = call.engine.placement.load().format;
    if format >= FormatVersion::TENTH || call.rights.viewer.is_privileged || !has_approvals(call).await? {
        return Ok(());
    }
    let guards = command.guards();
    let (mut projects, mut items) = (BTreeSet::new(), Vec::new());
    match (command, guards.permission) {
        _ if guards.approval == guards::Approval::Immediate => return Ok(()),
        (TenantCommand::ImportRecords(import), _) => {
            projects.extend(import.records.iter().filter_map(Record::project).map(name_key));
        }
        (_, Permission::Project(project)) => projects.extend([name_key(project)]),
        (_, Permission::Items(named)) => items = named,
        (_, Permission::Unrestricted) => return Ok(()),
    }
    let whole = call.with_access(ReadAccess::WholeTenant);
    whole
        .read(move |_, rows| {
            projects.extend(
                projects_of(rows, &items)
                    .unwrap_or_default()
                    .iter()
                    .map(|name| name_key(name)),
            );
            let policies = rows.policy_view();
            let is_missed = |key: &String| policies.held_as(key).is_some_and(|name| name != namespace_of(key));
            if projects.iter().any(is_missed) {
                return Err(upgrade_required(FormatVersion::TENTH, format).into());
            }
            Ok(())
        })
        .await
}

async fn has_approvals(call: &Call) -> Result<bool, CallError> {
    call.with_access(ReadAccess::WholeTenant)
        .read_few(|_, rows| Ok(rows.settings().has_section(SECTION)))
        .await
}

fn is_foreign_memory(call: &Call, rows: TenantRows<'_>, id: MemoryId) -> bool {
    let is_foreign = |memory: &Memory| {
        !call.is_own(&memory.author) || rows.editor_of(memory).is_some_and(|editor| !call.is_own(&editor))
    };
    let Some(memory) = rows.resolved(id) else { return false };
    // Deleting a copy ends the lines that it stands for.
    let mut originals = rows
        .line(&memory)
        .originals()
        .into_iter()
        .filter_map(|id| rows.memory(id));
    is_foreign(&memory) || originals.any(|original| is_foreign(&original))
}

fn is_foreign_turn(call: &Call, rows: TenantRows<'_>, id: TurnId) -> bool {
    rows.turn_row(id).is_some_and(|turn| !call.is_own(&turn.author))
}

/// The approval under which these messages wait already. Hooks send them again and again, which must cost no write.
fn waiting(call: &Call, rows: TenantRows<'_>, store: &StoreMessages, now: Millis) -> Option<u64> {
    let approvals = rows.approvals();
    let is_pending = |id: u64| {
        approvals
            .find(id)
            .is_some_and(|approval| approval.status_at(now) == Status::Pending)
    };
    let mut held = rows.held_conversations(&call.principal, &store.scope).into_iter();
    held.find(|(id, held)| is_pending(*id) && held.includes(store))
        .map(|(id, _)| id)
}

/// A clear takes several commands, so it cannot wait. It is refused if it would delete what needs an approval.
pub(crate) async fn check_clear(call: &Call, target: ClearTarget) -> Result<(), CallError> {
    if call.rights.viewer.is_privileged || !has_approvals(call).await? {
        return Ok(());
    }
    call.linearize().await?;
    let caller = call.clone();
    call.read(move |_, rows| {
        let (project, session) = match &target {
            ClearTarget::All => (None, None),
            ClearTarget::Project(project) => (Some(project), None),
            ClearTarget::Session { project, session } => (project.as_ref(), Some(session)),
        };
        let (policies, is_chosen) = (rows.policy_view(), |id: &String| session.is_none_or(|session| session == id));
        let mut keys = project.map_or_else(|| rows.project_keys("", usize::MAX), |name| vec![name_key(name)]);
        keys.retain(|key| person_of(key).is_none() && policies.held_as(key).is_some());
        keys.retain(|key| session.is_none_or(|session| rows.session(key, session).is_some()));
        let has_foreign = |key: &String| {
            let sessions = rows.sessions(Some(key), usize::MAX).into_iter().map(|session| session.session_id).filter(is_chosen);
            let mut turns = sessions.flat_map(|session| rows.turns_of_session(key, &session, usize::MAX));
            let mut memories = rows.memories_of_project(key, None, usize::MAX).into_iter().filter_map(|(_, id)| rows.memory(id));
            turns.any(|(_, id)| is_foreign_turn(&caller, rows, id))
                || memories.any(|memory| is_chosen(&memory.scope.session_id) && is_foreign_memory(&caller, rows, memory.id))
        };
        if keys.iter().any(has_foreign) {
            let why = "this would delete another author's work where that needs an approval; delete the items one by one, or \
                       ask an administrator";
            return Err(CallError::rejected("authorization_failed", why));
        }
        Ok(())
    })
    .await
}
