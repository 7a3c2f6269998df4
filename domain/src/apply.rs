//! What commands do. Pure and total: a rejected command is a successful apply, and no decodable command panics (I-07).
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
use crate::base::id::TenantId;
use crate::base::time::Stamp;
use crate::cluster::people::{KeyOwner, PersonKind};
use crate::governance::policy::Policies;
use crate::state::command::{Command, Entry};
use crate::state::min_format::upgrade_required;
use crate::state::moving::Access;
use crate::state::outcome::{Applied, Effects, Outcome, Rejection};
use crate::state::retries::first_outcome;
use crate::state::tables::{Key, Row, ShardKey, Tables, typed};
use transaction::Transaction;

/// Applies one entry to the tables of its shard.
pub fn apply(tables: &mut dyn Tables, entry: &Entry) -> Applied {
    let stamp = next_stamp(typed::last_stamp(&*tables), entry.stamp);
    tables.put(Key::Shard(ShardKey::LastStamp), Row::Stamp(stamp));
    let needed = entry.command.min_format();
    if needed > FormatVersion::FIRST && !matches!(entry.command, Command::ActivateFormat(_)) {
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
    let guard = entry.command.guards().approval;
    let entry = match &entry.command {
        Command::Reviewed(_, command) => &Entry {
            stamp: entry.stamp,
            principal: entry.principal.clone(),
            request: entry.request.clone(),
            command: Command::clone(command),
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
    let outcome = match approvals::execute(tables, stamp, entry, guard, &mut effects) {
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

/// Stamps increase strictly per shard, also across leaders whose clocks differ (I-08).
fn next_stamp(last: Stamp, proposed: Stamp) -> Stamp {
    proposed.max(last.next())
}

/// The body of a command on one tenant.
type Body<'a> = &'a dyn Fn(&mut Transaction<'_>) -> Result<Outcome, Rejection>;

#[deny(clippy::wildcard_enum_match_arm, reason = "a forgotten command must not compile")]
fn execute(tables: &mut dyn Tables, stamp: Stamp, entry: &Entry, effects: &mut Effects) -> Result<Outcome, Rejection> {
    let now = stamp.wall;
    let mut on = |tenant: &TenantId, body: Body<'_>| {
        let mut tx = Transaction::begin(tables, tenant, now, &entry.principal, effects);
        tx.removing.cause = Some(removal::cause_of(&entry.command));
        let outcome = federation::capturing(&mut tx, stamp, federation::Cause::of(&entry.command), body)?;
        tx.finish();
        Ok(outcome)
    };
    match &entry.command {
        Command::Remember(c) => on(&c.tenant, &|tx| remember::apply_remember(tx, c)),
        Command::RememberLinked(c) => linked::apply_linked(tables, stamp, entry, c, effects),
        Command::Curate(c) => on(&c.remember.tenant, &|tx| curation::apply_curate(tx, c, None)),
        Command::CurateNotes(c) => on(&c.curate.remember.tenant, &|tx| notes::apply_notes(tx, c)),
        Command::UndoCuration(c) => on(&c.tenant, &|tx| curation::apply_undo(tx, c)),
        Command::UpdateMemory(c) => on(&c.tenant, &|tx| update::apply_update(tx, c)),
        Command::DeleteMemory {
            tenant,
            id,
            expected_version,
        } => on(tenant, &|tx| delete::apply_delete(tx, *id, *expected_version)),
        Command::DeleteLink {
            tenant,
            id,
            expected_version,
        } => on(tenant, &|tx| links::apply_delete_link(tx, *id, *expected_version)),
        Command::StoreLink(c) => on(&c.tenant, &|tx| links::apply_store_link(tx, c)),
        Command::UpdateLink(c) => on(&c.tenant, &|tx| links::apply_update_link(tx, c)),
        Command::ResolveConflict(c) => on(&c.tenant, &|tx| resolve::apply_decision(tx, c)),
        Command::ImportRecords(c) => on(&c.tenant, &|tx| import::apply_import(tx, c)),
        Command::Canonicalize(c) => on(&c.tenant, &|tx| canonicalize::apply_canonicalize(tx, c)),
        Command::SplitAlias(c) => on(&c.tenant, &|tx| split::apply_split(tx, c)),
        Command::Clear(c) => on(&c.tenant, &|tx| Ok(clear::apply(tx, c))),
        Command::Erasure(c) => on(&c.tenant, &|tx| erasure::apply_step(tx, &c.step)),
        Command::AttachVectors(c) => on(&c.tenant, &|tx| Ok(vectors::apply_attach(tx, c))),
        Command::RequeueVectors(c) => on(&c.tenant, &|tx| Ok(vectors::apply_requeue(tx, c))),
        Command::NoteUse(c) => on(&c.tenant, &|tx| Ok(usage::apply_note(tx, c))),
        Command::StoreMessages(c) => on(&c.tenant, &|tx| handoff::apply_store(tx, c)),
        Command::RememberMessages(c) => on(&c.remember.tenant, &|tx| handoff::apply_remember(tx, c)),
        Command::InstallPolicy(tenant, new) if new.is_deleted() => tenant::purge(tables, tenant, new, now, effects),
        Command::InstallPolicy(tenant, new) => on(tenant, &|tx| Ok(policy::install(tx, new))),
        Command::ChangeTurns(c) => on(&c.tenant, &|tx| transcripts::apply_change(tx, &c.change)),
        Command::Federate(command) => federation::apply(tables, stamp, command, effects),
        Command::SetPolicy(tenant, new) => policy::set(tables, tenant, new),
        Command::SetClusterPolicy(new) => policy::set_cluster(tables, new),
        Command::Audit(c) => audit::apply_step(tables, now, entry, c),
        Command::SetSites(sites) => policy::set_sites(tables, sites),
        Command::Decide(c) => approvals::decide(tables, stamp, &entry.principal, c, effects),
        Command::ExpireRequests { before } => Ok(requests::expire(tables, *before)),
        Command::InitCluster(placement) => meta::init_cluster(tables, placement),
        Command::ChangePlacement(placement) => meta::change_placement(tables, placement),
        Command::CreateJoinToken(token) => meta::create_join_token(tables, token, now),
        Command::JoinNode(join) => meta::join_node(tables, join, now),
        Command::CreateTenant(tenant) => meta::create_tenant(tables, tenant, now),
        Command::DeleteTenant(id) => tenant::delete(tables, id),
        Command::CreateKey(key) => people::create_key(tables, key, &KeyOwner::New(PersonKind::Unclaimed), now),
        Command::Forget(c) => on(&c.tenant, &|tx| forget::apply(tx, c)),
        Command::ChangeSections(c) => on(&c.remember.tenant, &|tx| sections::apply(tx, c)),
        Command::Recovery(c) => on(&c.tenant, &|tx| recovery::apply_step(tx, &c.step)),
        Command::ChangeSignIn(c) => sign_in::apply(tables, c, now),
        Command::ChangePeople(c) => people::apply(tables, c, now),
        Command::Reviewed(..) => Err(Rejection::Invalid {
            field: "command",
            why: "is nested".to_owned(),
        }),
        Command::RevokeKey { id, of_tenant } => meta::revoke_key(tables, id, of_tenant.as_ref(), now),
        Command::RotateKey {
            new,
            old,
            old_expires_at,
        } => meta::rotate_key(tables, new, old, *old_expires_at, now).inspect(|_| people::inherit(tables, new, old)),
        Command::MoveStep(step) => moving::apply_move_step(tables, step, now, effects),
        Command::ActivateFormat(version) => {
            let before = typed::format(&*tables);
            if *version > before {
                tables.put(Key::Shard(ShardKey::Format), Row::Format(*version));
            }
            if before < FormatVersion::FOURTH && *version >= FormatVersion::FOURTH {
                people::adopt_keys(tables);
            }
            if before < FormatVersion::FIFTH && *version >= FormatVersion::FIFTH {
                meta::note_format(tables, Policies::FORMAT_5_SINCE, now);
            }
            if before < FormatVersion::TENTH && *version >= FormatVersion::TENTH {
                meta::note_format(tables, Policies::FORMAT_10_SINCE, now);
            }
            Ok(Outcome::Done)
        }
    }
}
