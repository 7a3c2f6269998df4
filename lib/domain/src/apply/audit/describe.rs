//! The audit events of each command. Only IDs, counts and fixed words may appear here: erasure does not reach the log.

use crate::base::id::{LinkId, MemoryId, TenantId};
use crate::cluster::people::{KeyOwner, PeopleChange, PersonKind};
use crate::federation::{Action, Federate};
use crate::governance::audit::{Activity, CLUSTER_TENANT};
use crate::governance::erasure::Step;
use crate::governance::policy::Policy;
use crate::graph::transcript::storage::TurnChange;
use crate::state::command::{ClusterCommand, Command, ShardCommand, TenantCommand};
use crate::state::curation::{Curate, NoteChange};
use crate::state::guards::Audit;
use crate::state::outcome::{Outcome, Rejection, Remembered};
use crate::state::recovery::RecoveryStep;
use crate::state::tables::{ReadTables, typed};

/// The events of an executed command, the main one first. A command that is not listed gets a generic event.
pub(super) fn activities(command: &Command, outcome: &Outcome) -> Vec<Activity> {
    let (main, conflicts): (_, &[LinkId]) = match outcome {
        Outcome::Rejected(Rejection::PendingApproval { id }) => {
            return vec![Activity::new("approval.requested", "create", "approval").on([id])];
        }
        _ if command.guards().audit == Audit::Silent => return Vec::new(),
        // Nothing changed. The gateway records the call if it failed.
        Outcome::Rejected(_)
        | Outcome::MessageReused { .. }
        | Outcome::AlreadyExtracted
        | Outcome::MessagesStored { written: 0, .. }
        | Outcome::Deleted { deleted: false, .. }
        | Outcome::LinkDeleted { deleted: false, .. } => return Vec::new(),
        Outcome::Remembered(stored) if command.as_tenant().and_then(TenantCommand::as_curate).is_some() => {
            let created = stored.memories.iter().map(|memory| memory.id);
            let applied = of_command(command).map(|activity| activity.on(created));
            (applied, stored.conflicts.as_slice())
        }
        Outcome::Remembered(stored) => (Some(remembered(stored)), stored.conflicts.as_slice()),
        Outcome::Done if matches!(command, Command::Tenant(TenantCommand::Forget(_))) => return of_forgetting(command),
        Outcome::Updated { conflicts, .. } => (of_command(command), conflicts.as_slice()),
        _ => (of_outcome(outcome).or_else(|| of_command(command)), [].as_slice()),
    };
    let detected =
        (!conflicts.is_empty()).then(|| Activity::new("graph.conflict.detected", "create", "edge").on(conflicts));
    let superseded = match command {
        Command::Tenant(TenantCommand::RememberLinked(linked)) if !linked.supersedes.is_empty() => {
            let replaced = linked.supersedes.iter().map(|(id, _)| id);
            Some(Activity::new("graph.conflict.resolved", "update", "node").on(replaced))
        }
        _ => None,
    };
    main.into_iter().chain(detected).chain(superseded).collect()
}

/// Whose control chain records a command that has no tenant rows. `None` in a data shard, which only keeps copies.
pub(super) fn control_tenant(tables: &dyn ReadTables, command: &Command) -> Option<TenantId> {
    match command {
        Command::Cluster(ClusterCommand::CreateTenant(tenant)) => Some(tenant.id.clone()),
        Command::Cluster(ClusterCommand::CreateKey(key))
        | Command::Cluster(ClusterCommand::RotateKey { new: key, .. }) => Some(key.tenant.clone()),
        Command::Cluster(ClusterCommand::RevokeKey { id, .. }) => typed::api_key(tables, id).map(|key| key.tenant),
        Command::Cluster(ClusterCommand::ChangeSignIn(change)) => {
            change.event.as_ref().map(|(tenant, _)| tenant.clone())
        }
        Command::Cluster(ClusterCommand::ChangePeople(people)) => Some(people.tenant.clone()),
        Command::Cluster(ClusterCommand::SetPolicy(tenant, _)) => Some(tenant.clone()),
        _ => typed::placement(tables).and_then(|_| CLUSTER_TENANT.parse().ok()),
    }
}

fn remembered(stored: &Remembered) -> Activity {
    let merged = stored.memories.iter().filter(|memory| memory.merged.is_some()).count();
    let activity = match stored.memories.len() {
        0 => Activity::new("transcript.stored", "create", "transcript"),
        all if all == merged => Activity::new("graph.node.merged", "update", "node"),
        _ => Activity::new("graph.node.created", "create", "node"),
    };
    activity
        .on(stored.memories.iter().map(|memory| memory.id))
        .count("nodes", (stored.memories.len() - merged) as u64)
        .count("merged", merged as u64)
        .count("edges", stored.links.len() as u64)
        .count("transcripts", stored.turns.len() as u64)
}

fn of_outcome(outcome: &Outcome) -> Option<Activity> {
    Some(match outcome {
        Outcome::LinkStored { id, created: true } => {
            Activity::new("graph.relationship.created", "create", "edge").on([id])
        }
        Outcome::LinkStored { id, .. } => Activity::new("graph.relationship.updated", "update", "edge").on([id]),
        Outcome::Canonicalized(merge) => Activity::new("graph.node.merged", "update", "node")
            .on([merge.id])
            .on(&merge.merged),
        Outcome::Imported(imported) => Activity::new("import.applied", "create", "graph")
            .count("nodes", imported.memories.created + imported.memories.updated)
            .count("edges", imported.links.created + imported.links.updated)
            .count("transcripts", imported.turns.created + imported.turns.updated),
        Outcome::Cleared(cleared) => Activity::new("graph.scope_cleared", "delete", "graph")
            .count("nodes", cleared.memories_by_kind.iter().sum())
            .count("edges", cleared.links)
            .count("transcripts", cleared.turns),
        Outcome::MessagesStored { written, .. } => {
            Activity::new("transcript.stored", "create", "transcript").count("transcripts", u64::from(*written))
        }
        _ => return None,
    })
}

fn of_forgetting(command: &Command) -> Vec<Activity> {
    let mut all = Vec::new();
    if let Command::Tenant(TenantCommand::Forget(forget)) = command {
        for id in &forget.memories {
            all.push(Activity::new("graph.node.deleted", "delete", "node").on([id]));
        }
        if !forget.turns.is_empty() {
            all.push(Activity::new("transcript.deleted", "delete", "transcript").on(&forget.turns));
        }
    }
    all
}

fn of_command(command: &Command) -> Option<Activity> {
    match command {
        Command::Tenant(command) => of_tenant(command),
        Command::Cluster(command) => of_cluster(command),
        Command::Shard(ShardCommand::SetClusterPolicy(policy)) => Some(policy_changed(policy)),
        // They are silent, or write their own events.
        Command::Shard(_) => None,
    }
}

fn of_tenant(command: &TenantCommand) -> Option<Activity> {
    Some(match command {
        TenantCommand::UpdateMemory(update) => Activity::new("graph.node.updated", "update", "node").on([update.id]),
        TenantCommand::DeleteMemory { id, .. } => Activity::new("graph.node.deleted", "delete", "node").on([id]),
        TenantCommand::Curate(curate) => curation(curate, &[]),
        TenantCommand::CurateNotes(notes) => {
            curation(&notes.curate, &notes.changes).count("changed", notes.changes.len() as u64)
        }
        TenantCommand::UndoCuration(undo) => Activity::new("curation.undone", "delete", "node").on(&undo.memories),
        TenantCommand::ChangeSections(change) if change.is_release => {
            Activity::new("import.released", "create", "graph")
                .count("nodes", change.remember.memories.len() as u64)
                .count("changed", change.revised.len() as u64)
        }
        TenantCommand::ChangeSections(change) if change.size() == change.removed.len() => {
            Activity::new("graph.node.deleted", "delete", "node").on(&change.removed)
        }
        TenantCommand::ChangeSections(change) => Activity::new("import.applied", "create", "graph")
            .count("nodes", (change.remember.memories.len() + change.returned.len()) as u64)
            .count("changed", change.revised.len() as u64)
            .count("retired", change.ended.len() as u64)
            .count("removed", change.removed.len() as u64),
        TenantCommand::SplitAlias(_) => Activity::new("graph.node.split", "update", "node"),
        TenantCommand::UpdateLink(update) => {
            Activity::new("graph.relationship.updated", "update", "edge").on([update.id])
        }
        TenantCommand::DeleteLink { id, .. } => Activity::new("graph.relationship.deleted", "delete", "edge").on([id]),
        TenantCommand::ResolveConflict(resolve) => {
            Activity::new("graph.conflict.resolved", "update", "edge").on([resolve.link])
        }
        TenantCommand::ChangeTurns(turns) => return of_turns(&turns.change),
        TenantCommand::Erasure(erasure) => of_erasure(&erasure.step),
        TenantCommand::Recovery(recovery) => match &recovery.step {
            RecoveryStep::Untrash { ids, .. } => {
                Activity::new("trash.restored", "create", "graph").count("items", ids.len() as u64)
            }
            RecoveryStep::Purge { ids, .. } => {
                Activity::new("trash.emptied", "delete", "graph").count("items", ids.len() as u64)
            }
            _ => Activity::new("import.applied", "create", "graph").count("restore", 1),
        },
        TenantCommand::Federate(federate) => return of_federation(federate),
        _ => Activity::new("tenant.changed", "update", "tenant"),
    })
}

fn of_cluster(command: &ClusterCommand) -> Option<Activity> {
    Some(match command {
        ClusterCommand::ChangeSignIn(change) => {
            let action = if change.value.is_some() { "create" } else { "delete" };
            Activity::new(&change.event.as_ref()?.1, action, "grant").on([&change.name])
        }
        ClusterCommand::ChangePeople(people) => return of_people(&people.change),
        ClusterCommand::CreateTenant(tenant) => Activity::new("tenant.created", "create", "tenant").on([&tenant.id]),
        ClusterCommand::DeleteTenant(id) => Activity::new("tenant.deleted", "delete", "tenant").on([id]),
        ClusterCommand::CreateKey(key) => Activity::new("api_key.created", "create", "api_key").on([&key.id]),
        ClusterCommand::RevokeKey { id, .. } => Activity::new("api_key.revoked", "delete", "api_key").on([id]),
        ClusterCommand::RotateKey { new, old, .. } => {
            Activity::new("api_key.rotated", "update", "api_key").on([old, &new.id])
        }
        ClusterCommand::SetPolicy(_, policy) => policy_changed(policy),
        ClusterCommand::SetSites(sites) => {
            Activity::new("site.changed", "update", "site").count("version", sites.version)
        }
        ClusterCommand::CreateJoinToken(_) => Activity::new("join_token.created", "create", "cluster"),
        ClusterCommand::JoinNode(join) => {
            Activity::new("member.joined", "create", "cluster").count("node", join.node.id.0)
        }
        _ => Activity::new("cluster.changed", "update", "cluster"),
    })
}

fn policy_changed(policy: &Policy) -> Activity {
    Activity::new("policy.changed", "update", "policy").count("version", policy.version)
}

/// The IDs are those that the command named; apply skips turns that no longer qualify.
fn of_turns(change: &TurnChange) -> Option<Activity> {
    Some(match change {
        TurnChange::Compress(_) => return None,
        TurnChange::Archive(ids) | TurnChange::ArchiveExpired(ids) => {
            Activity::new("transcript.archived", "update", "transcript").on(ids)
        }
        TurnChange::Prune(ids) => Activity::new("transcript.pruned", "delete", "transcript").on(ids),
        TurnChange::Delete(ids) => Activity::new("transcript.deleted", "delete", "transcript").on(ids),
        TurnChange::Link(links) => {
            Activity::new("transcript.linked", "update", "transcript").on(links.iter().map(|link| link.turn))
        }
    })
}

fn of_people(change: &PeopleChange) -> Option<Activity> {
    Some(match change {
        PeopleChange::NoteUse(_) => return None,
        PeopleChange::Add(person, authors) => Activity::new("person.added", "create", "person")
            .on([&person.id])
            .on(authors),
        PeopleChange::Edit(id, edit) => Activity::new("person.changed", "update", "person")
            .on([id])
            .on(&edit.authors),
        PeopleChange::Remove(id) => Activity::new("person.removed", "delete", "person").on([id]),
        PeopleChange::Claim(author) => Activity::new("person.claimed", "update", "person").on([author]),
        PeopleChange::CreateKey(key, owner) => {
            let created = Activity::new("api_key.created", "create", "api_key").on([&key.id]);
            match owner {
                KeyOwner::Existing(person) => created.on([person]),
                KeyOwner::New(kind) => created.count("restore", u64::from(*kind == PersonKind::Restore)),
            }
        }
    })
}

fn of_erasure(step: &Step) -> Activity {
    match step {
        Step::Remove(targets) => {
            Activity::new("erase.applied", "delete", "graph").count("targets", targets.len() as u64)
        }
        Step::MarkReviewed(ids) => Activity::new("erase.reviewed", "update", "node").on(ids.iter().copied()),
        Step::KeepTexts(records) => {
            let is_lift = records.iter().all(|record| record.hash.is_none());
            let event = if is_lift { "erase.lifted" } else { "erase.recorded" };
            Activity::new(event, "update", "erased_text").on(records.iter().map(|record| record.id))
        }
        Step::ConfirmScrub(number) => Activity::new("erase.verified", "update", "graph").count("erasure", *number),
        Step::Configure { enabled, days, .. } => Activity::new("retention.policy.updated", "update", "retention")
            .count("enabled", u64::from(*enabled == Some(true)))
            .count("disabled", u64::from(*enabled == Some(false)))
            .count("retention_days", u64::from(days.unwrap_or(0))),
        Step::BeginRun { .. } => Activity::new("retention.prune.started", "create", "retention"),
        Step::Prune { run, .. } => Activity::new("retention.prune.applied", "delete", "graph").count("run", *run),
        Step::FinishRun { run, error, .. } if error.is_empty() => {
            Activity::new("retention.prune.completed", "update", "retention").count("run", *run)
        }
        Step::FinishRun { run, .. } => Activity {
            status: "failed".to_owned(),
            ..Activity::new("retention.prune.failed", "update", "retention").count("run", *run)
        },
    }
}

fn of_federation(federate: &Federate) -> Option<Activity> {
    let activity = match &federate.action {
        Action::Scan
        | Action::NoteRules(_)
        | Action::NotePull(_)
        | Action::NoteSearch(_)
        | Action::Hide(_)
        | Action::HideSpans(..)
        | Action::NoteMoves(_)
        | Action::MarkParts(_)
        | Action::NoteImports(_)
        | Action::Settle(_) => {
            return None;
        }
        Action::Erase { keys, .. } => Activity {
            actor: format!("site:{}", federate.site),
            ..Activity::new("federation.erased", "delete", "site").count("records", keys.len() as u64)
        },
        Action::Evict(keys) => {
            Activity::new("federation.evicted", "delete", "site").count("records", keys.len() as u64)
        }
        Action::Withhold(keys) => {
            Activity::new("federation.withheld", "update", "site").count("records", keys.len() as u64)
        }
        Action::Merge(batch) if batch.records.is_empty() && batch.refused.is_empty() => return None,
        Action::Merge(batch) => Activity {
            actor: format!("site:{}", federate.site),
            ..Activity::new("federation.received", "update", "site")
                .count("records", batch.records.len() as u64)
                .count("refused", batch.refused.len() as u64)
        },
        Action::Acknowledge(sequence) => {
            Activity::new("federation.delivered", "read", "site").count("sequence", *sequence)
        }
        Action::Drop(keys) => Activity::new("federation.dropped", "delete", "site").count("records", keys.len() as u64),
    };
    Some(activity.on([&federate.site]))
}

fn curation(curate: &Curate, changes: &[(MemoryId, NoteChange)]) -> Activity {
    Activity::new("curation.applied", "create", "node")
        .on(curate.retired.iter().chain(changes.iter().map(|(id, _)| id)))
        .count("nodes", curate.remember.memories.len() as u64)
        .count("edges", curate.links.len() as u64)
        .count("retired", curate.retired.len() as u64)
}
