//! Holding writes, deciding on them, and withdrawing them when what they belong to is erased.

use std::collections::BTreeSet;

use super::policy::check_count;
use super::transaction::Transaction;
use super::{audit, requests};
use crate::base::format::FormatVersion;
use crate::base::id::{Principal, TenantId};
use crate::base::owner::person_of;
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::{name_key, namespace_of};
use crate::base::time::{Millis, Stamp};
use crate::governance::approval::{Approval, Approvals, Decide, HOLD, Status};
use crate::governance::audit::Activity;
use crate::governance::projects::PolicyView;
use crate::graph::episode::is_conversation;
use crate::query::approvals::quoted_memory;
use crate::state::clear::ClearTarget;
use crate::state::command::{Command, Entry, TenantCommand};
use crate::state::guards;
use crate::state::outcome::{Effects, Outcome, Rejection};
use crate::state::tables::overlay::{self, Overlay};
use crate::state::tables::typed::{self, TenantRows};
use crate::state::tables::{Key, Row, Tables, TenantKey};

/// Where a write has to wait.
pub(super) struct Place {
    /// The name under which the policy holds it.
    namespace: String,
    /// All projects that it changes.
    projects: BTreeSet<String>,
}

/// `None` if the trial changes no project that holds writes.
pub(super) fn place_that_holds(view: &PolicyView, before: TenantRows<'_>, trial: &Overlay<'_>) -> Option<Place> {
    let projects = changed_projects(trial, before.tenant());
    // A reviewer must not read personal memory.
    let mut reviewed = projects.iter().filter(|project| person_of(project).is_none());
    let namespace = if before.format() >= FormatVersion::TENTH {
        reviewed.find_map(|project| view.held_as(project))?
    } else {
        let mut namespaces = reviewed.map(|project| namespace_of(project));
        namespaces.find(|namespace| view.settings.number(HOLD, namespace) == Some(1))?
    };
    Some(Place { namespace, projects })
}

/// Stores an entry until somebody decides on it, and returns the approval's ID.
pub(super) fn hold(
    tables: &mut dyn Tables,
    tenant: &TenantId,
    now: Millis,
    entry: &Entry,
    guard: guards::Approval,
    Place { namespace, projects }: Place,
) -> Result<u64, Rejection> {
    let guards::Approval::Held(operation) = guard else {
        let why = format!(
            "'{namespace}' holds writes for approval, and imports, restores, hand-offs and links to turns cannot be held; store the \
             items one by one, or use another project"
        );
        return Err(Rejection::Invalid {
            field: "namespace",
            why,
        });
    };
    let mut ledger = Ledger::open(TenantRows::new(&*tables, tenant), now);
    ledger.replace_beginning(TenantRows::new(&*tables, tenant), entry);
    let id = ledger.request(Approval {
        id: 0,
        ended_event: 0,
        status: Status::Pending,
        operation: operation.to_owned(),
        namespace,
        projects: projects.into_iter().collect(),
        requester: entry.principal.clone(),
        created_at: now,
        decided_by: String::new(),
        note: String::new(),
        failure: String::new(),
    })?;
    let held = Row::Held(Box::new(entry.clone()));
    tables.put(Key::Tenant(tenant.clone(), TenantKey::Held(id)), held);
    ledger.save(tables, tenant);
    Ok(id)
}

fn changed_projects(trial: &Overlay<'_>, tenant: &TenantId) -> BTreeSet<String> {
    let rows = TenantRows::new(trial, tenant);
    let mut projects = BTreeSet::new();
    for entry in trial.written_rows() {
        match entry {
            (Key::Tenant(_, TenantKey::Project(key) | TenantKey::Session(key, _)), _) => {
                projects.insert(key.clone());
            }
            (_, Row::Memory(memory)) => {
                projects.insert(memory.scope.project_key());
            }
            (_, Row::Link(link)) => {
                let ends = [link.source, link.target].into_iter().filter_map(|id| rows.memory(id));
                projects.extend(ends.map(|memory| memory.scope.project_key()));
            }
            _ => {}
        }
    }
    projects
}

/// The first decision stands. An approved write runs in the same entry, as its requester, so it runs exactly once.
pub(super) fn decide(
    tables: &mut dyn Tables,
    stamp: Stamp,
    by: &Principal,
    command: &Decide,
    effects: &mut Effects,
) -> Result<Outcome, Rejection> {
    let (tenant, id) = (&command.tenant, command.id);
    check_count("bytes in the note", command.note.len(), Approval::NOTE_BYTES_MAX)?;
    let rows = TenantRows::new(&*tables, tenant);
    let (mut ledger, held) = (Ledger::open(rows, stamp.wall), rows.held(id));
    let status = ledger.row.find(id).map(|approval| approval.status);
    let status = status.ok_or_else(|| Rejection::NotFound {
        what: "approval",
        id: id.to_string(),
    })?;
    if let Some(held) = held.filter(|_| status == Status::Pending) {
        if command.approve && held.principal == *by {
            let why = "a write cannot be approved by its requester; ask another administrator".to_owned();
            return Err(Rejection::Invalid { field: "id", why });
        }
        let result = command
            .approve
            .then(|| super::run(tables, stamp, &held, guards::Approval::Immediate, effects));
        let format = typed::format(&*tables);
        for key in refused_messages(&held.command, format)
            .into_iter()
            .filter(|_| !command.approve)
        {
            tables.put(Key::Tenant(tenant.clone(), key), Row::Mark);
        }
        let event_type = if command.approve {
            "approval.approved"
        } else {
            "approval.rejected"
        };
        let mut decision = Activity::new(event_type, "update", "approval").on([id]);
        decision.actor.clone_from(&by.0);
        if let Some(Err(rejection)) = &result {
            "failed".clone_into(&mut decision.status);
            rejection.code().clone_into(&mut decision.error_code);
        }
        audit::append(tables, tenant, stamp.wall, decision);
        if let Some(Ok(outcome)) = &result {
            audit::record(tables, stamp.wall, &held, outcome, effects);
            // From now on a retry gets the result of the write.
            if let Some(request) = held
                .request
                .as_ref()
                .filter(|_| typed::format(&*tables) >= FormatVersion::THIRD)
            {
                requests::record(tables, tenant, request, stamp.wall, outcome);
            }
        }
        let (status, failure) = match result {
            None => (Status::Rejected, String::new()),
            Some(Ok(_)) => (Status::Executed, String::new()),
            Some(Err(rejection)) => (Status::Failed, format!("{}: {rejection}", rejection.code())),
        };
        if let Some(approval) = ledger.end(id, status) {
            approval.decided_by.clone_from(&by.0);
            approval.note.clone_from(&command.note);
            approval.failure = failure;
        }
    }
    ledger.save(tables, tenant);
    Ok(Outcome::Done)
}

/// Withdraws the held writes of a scope that is being cleared, and drops the notes on its approvals.
pub(super) fn clear(tx: &mut Transaction<'_>, target: &ClearTarget) {
    withdraw(tx, &|rows, approval| {
        let is_in = |project: &str| approval.projects.contains(&name_key(project));
        match target {
            ClearTarget::All => true,
            ClearTarget::Project(project) => is_in(project),
            ClearTarget::Session { project, session } => {
                project.as_deref().is_none_or(is_in)
                    && rows
                        .held(approval.id)
                        .is_some_and(|held| held.command.scope().is_some_and(|scope| scope.session_id == *session))
            }
        }
    });
}

/// Withdraws the selected held writes, and those that quote a memory or turn which is gone. Selected approvals lose their note.
pub(super) fn withdraw(tx: &mut Transaction<'_>, is_selected: &dyn Fn(TenantRows<'_>, &Approval) -> bool) {
    let rows = tx.rows();
    let mut ledger = Ledger::open(rows, tx.now);
    if ledger.row.all.is_empty() {
        return;
    }
    let is_orphan = |id: u64| {
        rows.held(id).is_some_and(|held| match &held.command {
            Command::Tenant(TenantCommand::Curate(curate)) => {
                curate.turns.iter().any(|turn| rows.turn_without_body(*turn).is_none())
            }
            Command::Tenant(TenantCommand::CurateNotes(notes)) => notes
                .curate
                .turns
                .iter()
                .any(|turn| rows.turn_without_body(*turn).is_none()),
            command => quoted_memory(command).is_some_and(|memory| rows.resolved(memory).is_none()),
        })
    };
    let mut withdrawn = Vec::new();
    for approval in &mut ledger.row.all {
        if is_selected(rows, approval) || is_orphan(approval.id) {
            approval.note.clear();
            withdrawn.push(approval.id);
        }
    }
    let format = tx.format;
    for id in withdrawn {
        for key in tx
            .rows()
            .held(id)
            .iter()
            .flat_map(|held| refused_messages(&held.command, format))
        {
            tx.put(key, Row::Mark);
        }
        if let Some(approval) = ledger.end(id, Status::Failed) {
            "erased before it was decided".clone_into(&mut approval.failure);
        }
    }
    for (key, row) in ledger.into_writes() {
        match row {
            Some(row) => tx.put(key, row),
            None => tx.delete(key),
        }
    }
}

/// Hooks send a held conversation until it is stored. These tombstones end that once it was rejected or erased.
fn refused_messages(command: &Command, format: FormatVersion) -> Vec<TenantKey> {
    let Command::Tenant(TenantCommand::StoreMessages(store)) = command else {
        return Vec::new();
    };
    let (project, session) = (store.scope.project_key(), &store.scope.session_id);
    let ids = store
        .messages
        .iter()
        .map(|message| RemovalFlag::MessageGone(&project, session, message.identity, message.content).key());
    let is_marked = format >= FormatVersion::FIFTH && is_conversation(&store.scope);
    let marked = store.messages.iter().filter(|_| is_marked);
    let anywhere = marked.map(|message| RemovalFlag::ConversationMessageGone(session, message.identity).key());
    ids.chain(anywhere).map(TenantKey::Erased).collect()
}

/// A tenant's approvals while a command changes them.
struct Ledger {
    row: Approvals,
    /// Ended by this command; their held writes are deleted.
    ended: Vec<u64>,
}

impl Ledger {
    fn open(rows: TenantRows<'_>, now: Millis) -> Self {
        let row = rows.approvals();
        let expired = row.pending().filter(|approval| now >= approval.expires_at());
        let expired: Vec<u64> = expired.map(|approval| approval.id).collect();
        let mut ledger = Self { row, ended: Vec::new() };
        for id in expired {
            ledger.end(id, Status::Expired);
        }
        ledger
    }

    /// A conversation that has gone on waits under a new ID, so that a reviewer approves only what they have read.
    fn replace_beginning(&mut self, rows: TenantRows<'_>, entry: &Entry) {
        let Command::Tenant(TenantCommand::StoreMessages(longer)) = &entry.command else {
            return;
        };
        for (id, held) in rows.held_conversations(&entry.principal, &longer.scope) {
            if longer.includes(&held)
                && let Some(approval) = self.end(id, Status::Failed)
            {
                "the conversation went on, and waits under a later approval".clone_into(&mut approval.failure);
            }
        }
    }

    /// Returns its ID.
    fn request(&mut self, mut approval: Approval) -> Result<u64, Rejection> {
        let own = self.row.pending().filter(|other| other.requester == approval.requester);
        check_count(
            "writes of this credential would be waiting for approval",
            own.count() + 1,
            Approvals::PENDING_PER_REQUESTER_MAX,
        )?;
        check_count(
            "writes of this tenant would be waiting for approval",
            self.row.pending().count() + 1,
            Approvals::PENDING_MAX,
        )?;
        self.row.last_event = self.row.last_event.saturating_add(1);
        approval.id = self.row.last_event;
        self.row.all.push(approval);
        Ok(self.row.last_event)
    }

    /// Returns the approval if it was pending.
    fn end(&mut self, id: u64, status: Status) -> Option<&mut Approval> {
        let mut all = self.row.all.iter_mut();
        let approval = all.find(|approval| approval.id == id && approval.status == Status::Pending)?;
        self.row.last_event = self.row.last_event.saturating_add(1);
        (approval.status, approval.ended_event) = (status, self.row.last_event);
        self.ended.push(id);
        Some(approval)
    }

    fn into_writes(self) -> Vec<(TenantKey, Option<Row>)> {
        let Self { mut row, ended } = self;
        let mut events: Vec<u64> = row.all.iter().map(|approval| approval.ended_event).collect();
        events.sort_unstable();
        if let Some(forgotten) = events
            .into_iter()
            .rev()
            .nth(Approvals::ENDED_KEPT)
            .filter(|event| *event > 0)
        {
            row.forgotten_event = forgotten;
            row.all
                .retain(|approval| approval.status == Status::Pending || approval.ended_event > forgotten);
        }
        let deleted = ended.into_iter().map(|id| (TenantKey::Held(id), None));
        deleted
            .chain([(TenantKey::Approvals, Some(Row::Approvals(row)))])
            .collect()
    }

    fn save(self, tables: &mut dyn Tables, tenant: &TenantId) {
        let writes = self.into_writes().into_iter();
        overlay::commit(tables, writes.map(|(key, row)| (Key::Tenant(tenant.clone(), key), row)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apply::restore;
    use crate::state::tables::model::Model;

    fn pending(now: Millis) -> Approval {
        Approval {
            id: 0,
            ended_event: 0,
            status: Status::Pending,
            operation: "store".to_owned(),
            namespace: "team".to_owned(),
            projects: Vec::new(),
            requester: Principal("key:a".to_owned()),
            created_at: now,
            decided_by: String::new(),
            note: String::new(),
            failure: String::new(),
        }
    }

    #[test]
    fn a_restore_brings_back_no_held_write() {
        let (mut model, tenant): (Model, TenantId) = (Model::default(), "acme".parse().unwrap());
        let mut ledger = Ledger::open(TenantRows::new(&model, &tenant), Millis(0));
        let id = ledger.request(pending(Millis(0))).unwrap();
        let key = |key: TenantKey| Key::Tenant(tenant.clone(), key);
        assert!(!restore::is_backed_up(&key(TenantKey::Held(id)), &Row::Mark, None));
        restore::load(&mut model, key(TenantKey::Approvals), Row::Approvals(ledger.row));
        let row = TenantRows::new(&model, &tenant).approvals();
        let restored = row.find(id).unwrap();
        assert_eq!((restored.status, restored.ended_event), (Status::Failed, 2));
    }

    #[test]
    fn approvals_are_bounded_and_expire() {
        let (mut model, tenant): (Model, TenantId) = (Model::default(), "acme".parse().unwrap());
        for day in 0..6 {
            let now = Millis(day * Millis::DAY);
            let mut ledger = Ledger::open(TenantRows::new(&model, &tenant), now);
            assert_eq!(ledger.row.pending().count(), 0, "yesterday's have expired");
            let accepted = (0..60).filter(|_| ledger.request(pending(now)).is_ok());
            assert_eq!(accepted.count(), Approvals::PENDING_PER_REQUESTER_MAX);
            ledger.save(&mut model, &tenant);
        }
        let row = TenantRows::new(&model, &tenant).approvals();
        assert_eq!((row.pending().count(), row.all.len()), (50, 250));
        assert_eq!((row.forgotten_event, row.last_event), (100, 550));
    }
}
