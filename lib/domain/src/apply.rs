//! What commands do. Pure and total: a rejected command is a successful apply, and no decodable command panics (I-07).
//!
//! [`apply`] refuses what the shard cannot take, `apply_open` answers a retry and writes the audit log, and `run` executes the command
//! within its quotas and approvals.
//!
//! One command, one file. Every command checks first and writes afterwards, so a rejection leaves nothing behind.
//!
//! Below the commands lies a layer that they share, and that imports none of them: `transaction`, `removal`, `conflicts`, `lines`,
//! `changes`, `turn_rows` and `text`.

mod approvals;
mod audit;
mod canonicalize;
mod changes;
mod clear;
mod conflicts;
mod contribution;
mod curation;
mod delete;
mod duplicates;
mod edits;
mod erased_texts;
mod erasure;
mod federation;
mod forget;
mod format3_words;
mod handoff;
mod import;
mod lines;
mod linked;
mod links;
mod meta;
mod moving;
mod notes;
mod people;
mod policy;
mod project_name;
mod quotas;
mod recovery;
mod remember;
mod removal;
mod requests;
mod resolve;
pub mod restore;
mod sections;
mod sign_in;
mod split;
mod tenant;
mod text;
mod transaction;
mod transcripts;
mod turn_rows;
mod update;
mod usage;
mod vectors;

use crate::base::format::FormatVersion;
use crate::base::id::Principal;
use crate::base::time::{Millis, Stamp};
use crate::cluster::people::{KeyOwner, PersonKind};
use crate::governance::policy::Policies;
use crate::governance::{approval, quota};
use crate::state::command::{ClusterCommand, Command, Entry, ShardCommand, TenantCommand};
use crate::state::guards::{Approval, Quota};
use crate::state::min_format::upgrade_required;
use crate::state::moving::Access;
use crate::state::outcome::{Applied, Effects, Outcome, Rejection};
use crate::state::retries::first_outcome;
use crate::state::tables::overlay::{self, Overlay};
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Key, Row, ShardKey, Tables, typed};
use transaction::Transaction;

/// Applies one entry to the tables of its shard.
pub fn apply(tables: &mut dyn Tables, entry: &Entry) -> Applied {
    let stamp = next_stamp(typed::last_stamp(&*tables), entry.stamp);
    tables.put(Key::Shard(ShardKey::LastStamp), Row::Stamp(stamp));
    let needed = entry.command.min_format();
    if needed > FormatVersion::FIRST && !matches!(entry.command, Command::Shard(ShardCommand::ActivateFormat(_))) {
        let active = typed::format(&*tables);
        if needed > active {
            return refused(upgrade_required(needed, active));
        }
    }
    let noted = match entry.command.tenant().map(|tenant| typed::access(&*tables, tenant)) {
        None | Some(Access::Open) => None,
        Some(Access::Noted(id)) => Some(id),
        // Not kept under the request id: the call was not executed, and its repetition finds the new owner (I-12).
        Some(Access::ReadOnly | Access::Closed) => return refused(Rejection::ShardMoving),
        Some(Access::Elsewhere(owner)) => return refused(Rejection::WrongShard { owner }),
    };
    if removal::switch::blocks(&*tables, &entry.command) {
        return refused(Rejection::ShardMoving);
    }
    match noted {
        None => apply_open(tables, stamp, entry),
        Some(id) => {
            let mut noting = moving::Noting::new(tables, id);
            let applied = apply_open(&mut noting, stamp, entry);
            noting.finish();
            applied
        }
    }
}

fn refused(rejection: Rejection) -> Applied {
    Applied {
        outcome: Outcome::Rejected(rejection),
        effects: Effects::default(),
    }
}

/// A command that nothing but its own contents can refuse.
fn apply_open(tables: &mut dyn Tables, stamp: Stamp, entry: &Entry) -> Applied {
    let approval = entry.command.guards().approval;
    let entry = match &entry.command {
        Command::Tenant(TenantCommand::Reviewed(_, command)) => &Entry {
            stamp: entry.stamp,
            principal: entry.principal.clone(),
            request: entry.request.clone(),
            command: Command::Tenant(TenantCommand::clone(command)),
        },
        _ => entry,
    };
    if let Some(outcome) = tenant::after_deletion(&*tables, &entry.command) {
        return Applied {
            outcome,
            effects: Effects::default(),
        };
    }
    let request = entry.request.as_ref().zip(entry.command.tenant());
    if let Some((request, tenant)) = request
        && let Some(outcome) = first_outcome(&*tables, tenant, request)
    {
        return Applied {
            outcome,
            effects: Effects::default(),
        };
    }
    let mut effects = Effects {
        tenant: entry.command.tenant().cloned(),
        ..Effects::default()
    };
    let of_members = audit::members::activities(&*tables, &entry.command);
    let outcome = match run(tables, stamp, entry, approval, &mut effects) {
        Ok(outcome) => outcome,
        Err(rejection) => Outcome::Rejected(rejection),
    };
    // A write that a quota refused may be repeated under its request ID once there is room.
    let request = request.filter(|_| !matches!(outcome, Outcome::Rejected(Rejection::QuotaExceeded { .. })));
    if let Some((request, tenant)) = request {
        requests::record(tables, tenant, request, stamp.wall, &outcome);
    }
    effects.changed.sort_unstable();
    effects.changed.dedup();
    audit::record(tables, stamp.wall, entry, &outcome, &effects);
    if outcome == Outcome::Done {
        audit::members::record(tables, stamp.wall, entry, of_members);
    }
    Applied { outcome, effects }
}

/// Runs a command, checks the quotas, and then holds the command for approval or commits it.
fn run(
    tables: &mut dyn Tables,
    stamp: Stamp,
    entry: &Entry,
    approval: Approval,
    effects: &mut Effects,
) -> Result<Outcome, Rejection> {
    let Some(tenant) = entry.command.tenant() else {
        return execute(tables, stamp, entry, effects);
    };
    let before = TenantRows::new(&*tables, tenant);
    let policies = before.policy_view();
    let policy = &policies.settings.tenant;
    let is_limited = quota::is_set(policy) && entry.command.guards().quota == Quota::Limited;
    let may_wait = approval != Approval::Immediate && policies.settings.has_section(approval::SECTION);
    // A linked write can check its links only after it has stored its memory.
    let may_fail_late = matches!(entry.command, Command::Tenant(TenantCommand::RememberLinked(_)));

    // Most writes meet no quota and no approval, and need not pay for an overlay.
    if !is_limited && !may_wait && !may_fail_late {
        let outcome = execute(tables, stamp, entry, effects)?;
        quotas::charge(tables, tenant, policy, &effects.changed, None);
        return Ok(outcome);
    }

    // What a command adds, and which projects it changes, is known only once it has run. It therefore runs on an overlay.
    let mut trial = Overlay::new(&*tables);
    let mut trial_effects = effects.clone();
    let outcome = execute(&mut trial, stamp, entry, &mut trial_effects)?;
    let payer = is_limited.then_some((&entry.principal, before));
    quotas::charge(&mut trial, tenant, policy, &trial_effects.changed, payer);
    if is_limited {
        quotas::check(policy, before, &trial)?;
    }
    if may_wait && let Some(place) = approvals::place_that_holds(&policies, before, &trial) {
        let id = approvals::hold(tables, tenant, stamp.wall, entry, approval, place)?;
        return Err(Rejection::PendingApproval { id });
    }
    let writes = trial.into_writes();
    overlay::commit(tables, writes);
    *effects = trial_effects;
    Ok(outcome)
}

/// Stamps increase strictly per shard, also across leaders whose clocks differ (I-08).
fn next_stamp(last: Stamp, proposed: Stamp) -> Stamp {
    proposed.max(last.next())
}

/// The body of a command on one tenant.
type Body<'a> = &'a dyn Fn(&mut Transaction<'_>) -> Result<Outcome, Rejection>;

fn execute(tables: &mut dyn Tables, stamp: Stamp, entry: &Entry, effects: &mut Effects) -> Result<Outcome, Rejection> {
    match &entry.command {
        Command::Cluster(command) => execute_on_cluster(tables, stamp.wall, command),
        Command::Shard(command) => execute_on_shard(tables, stamp.wall, entry, command, effects),
        Command::Tenant(command) => execute_on_tenant(tables, stamp, &entry.principal, command, effects),
    }
}

#[deny(clippy::wildcard_enum_match_arm, reason = "a forgotten command must not compile")]
fn execute_on_tenant(
    tables: &mut dyn Tables,
    stamp: Stamp,
    principal: &Principal,
    command: &TenantCommand,
    effects: &mut Effects,
) -> Result<Outcome, Rejection> {
    let now = stamp.wall;
    let tenant = command.tenant();
    let mut on = |body: Body<'_>| {
        let mut tx = Transaction::begin(tables, tenant, now, principal, effects);
        tx.removing.cause = removal::cause_of(command);
        let outcome = federation::capturing(&mut tx, stamp, federation::Cause::of(command), body)?;
        tx.finish();
        Ok(outcome)
    };
    match command {
        TenantCommand::Remember(c) => on(&|tx| remember::apply_remember(tx, c)),
        TenantCommand::RememberLinked(c) => on(&|tx| linked::apply(tx, c)),
        TenantCommand::Curate(c) => on(&|tx| curation::apply_curate(tx, c, None)),
        TenantCommand::CurateNotes(c) => on(&|tx| notes::apply_notes(tx, c)),
        TenantCommand::UndoCuration(c) => on(&|tx| curation::apply_undo(tx, c)),
        TenantCommand::UpdateMemory(c) => on(&|tx| update::apply_update(tx, c)),
        TenantCommand::DeleteMemory {
            id, expected_version, ..
        } => on(&|tx| delete::apply_delete(tx, *id, *expected_version)),
        TenantCommand::DeleteLink {
            id, expected_version, ..
        } => on(&|tx| links::apply_delete_link(tx, *id, *expected_version)),
        TenantCommand::StoreLink(c) => on(&|tx| links::apply_store_link(tx, c)),
        TenantCommand::UpdateLink(c) => on(&|tx| links::apply_update_link(tx, c)),
        TenantCommand::ResolveConflict(c) => on(&|tx| resolve::apply_decision(tx, c)),
        TenantCommand::ImportRecords(c) => on(&|tx| import::apply_import(tx, c)),
        TenantCommand::Canonicalize(c) => on(&|tx| canonicalize::apply_canonicalize(tx, c)),
        TenantCommand::SplitAlias(c) => on(&|tx| split::apply_split(tx, c)),
        TenantCommand::Clear(c) => on(&|tx| Ok(clear::apply(tx, c))),
        TenantCommand::Erasure(c) => on(&|tx| erasure::apply_step(tx, &c.step)),
        TenantCommand::AttachVectors(c) => on(&|tx| Ok(vectors::apply_attach(tx, c))),
        TenantCommand::RequeueVectors(c) => on(&|tx| Ok(vectors::apply_requeue(tx, c))),
        TenantCommand::NoteUse(c) => on(&|tx| Ok(usage::apply_note(tx, c))),
        TenantCommand::StoreMessages(c) => on(&|tx| handoff::apply_store(tx, c)),
        TenantCommand::RememberMessages(c) => on(&|tx| handoff::apply_remember(tx, c)),
        TenantCommand::InstallPolicy(_, new) if new.is_deleted() => tenant::purge(tables, tenant, new, now, effects),
        TenantCommand::InstallPolicy(_, new) => on(&|tx| Ok(policy::install(tx, new))),
        TenantCommand::ChangeTurns(c) => on(&|tx| transcripts::apply_change(tx, &c.change)),
        TenantCommand::Federate(command) => federation::apply(tables, stamp, command, effects),
        TenantCommand::Decide(c) => approvals::decide(tables, stamp, principal, c, effects),
        TenantCommand::Forget(c) => on(&|tx| forget::apply(tx, c)),
        TenantCommand::ChangeSections(c) => on(&|tx| sections::apply(tx, c)),
        TenantCommand::Recovery(c) => on(&|tx| recovery::apply_step(tx, &c.step)),
        TenantCommand::Reviewed(..) => Err(Rejection::Invalid {
            field: "command",
            why: "is nested".to_owned(),
        }),
    }
}

#[deny(clippy::wildcard_enum_match_arm, reason = "a forgotten command must not compile")]
fn execute_on_shard(
    tables: &mut dyn Tables,
    now: Millis,
    entry: &Entry,
    command: &ShardCommand,
    effects: &mut Effects,
) -> Result<Outcome, Rejection> {
    match command {
        ShardCommand::SetClusterPolicy(new) => policy::set_cluster(tables, new),
        ShardCommand::Audit(c) => audit::apply_step(tables, now, entry, c),
        ShardCommand::ExpireRequests { before } => Ok(requests::expire(tables, *before)),
        ShardCommand::MoveStep(step) => moving::apply_move_step(tables, step, now, effects),
        ShardCommand::ActivateFormat(version) => Ok(activate_format(tables, *version, now)),
    }
}

#[deny(clippy::wildcard_enum_match_arm, reason = "a forgotten command must not compile")]
fn execute_on_cluster(tables: &mut dyn Tables, now: Millis, command: &ClusterCommand) -> Result<Outcome, Rejection> {
    match command {
        ClusterCommand::SetPolicy(tenant, new) => policy::set(tables, tenant, new),
        ClusterCommand::SetSites(sites) => policy::set_sites(tables, sites),
        ClusterCommand::InitCluster(placement) => meta::init_cluster(tables, placement),
        ClusterCommand::ChangePlacement(placement) => meta::change_placement(tables, placement),
        ClusterCommand::CreateJoinToken(token) => meta::create_join_token(tables, token, now),
        ClusterCommand::JoinNode(join) => meta::join_node(tables, join, now),
        ClusterCommand::CreateTenant(tenant) => meta::create_tenant(tables, tenant, now),
        ClusterCommand::DeleteTenant(id) => tenant::delete(tables, id),
        ClusterCommand::CreateKey(key) => people::create_key(tables, key, &KeyOwner::New(PersonKind::Unclaimed), now),
        ClusterCommand::ChangeSignIn(c) => sign_in::apply(tables, c, now),
        ClusterCommand::ChangePeople(c) => people::apply(tables, c, now),
        ClusterCommand::RevokeKey { id, of_tenant } => meta::revoke_key(tables, id, of_tenant.as_ref(), now),
        ClusterCommand::RotateKey {
            new,
            old,
            old_expires_at,
        } => meta::rotate_key(tables, new, old, *old_expires_at, now).inspect(|_| people::inherit(tables, new, old)),
    }
}

fn activate_format(tables: &mut dyn Tables, version: FormatVersion, now: Millis) -> Outcome {
    let before = typed::format(&*tables);
    if version > before {
        tables.put(Key::Shard(ShardKey::Format), Row::Format(version));
    }
    if before < FormatVersion::FOURTH && version >= FormatVersion::FOURTH {
        people::adopt_keys(tables);
    }
    if before < FormatVersion::FIFTH && version >= FormatVersion::FIFTH {
        meta::note_format(tables, Policies::FORMAT_5_SINCE, now);
    }
    if before < FormatVersion::TENTH && version >= FormatVersion::TENTH {
        meta::note_format(tables, Policies::FORMAT_10_SINCE, now);
    }
    Outcome::Done
}
