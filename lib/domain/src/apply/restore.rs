//! The rules of a restore: which rows a backup holds, which of them record erasures, and how later erasures are replayed.
//!
//! These functions run on the tables of a cluster that has not started yet, so they are not commands of any log.

mod repeat;

use std::collections::BTreeSet;

use super::text::prefix;
use super::transaction::Transaction;
use super::{federation, moving, next_stamp, removal};
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, LinkId, MemoryId, Principal, TenantId, TurnId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::{Millis, Stamp};
use crate::cluster::meta::ApiKey;
use crate::cluster::sign_in::{PeerName, SignInRecord};
use crate::governance::approval::Status;
use crate::governance::members::Entries;
use crate::governance::projects::Projects;
use crate::graph::change::ChangeKind;
use crate::graph::memory::{Evidence, Memory};
use crate::graph::removal::{Removal, RemovalCause, RemovalKey};
use crate::graph::transcript::Session;
use crate::state::moving::MovedRow;
use crate::state::outcome::{Effects, Outcome};
use crate::state::recovery::RemovalRow;
use crate::state::tables::typed::{self, TenantRows};
use crate::state::tables::{Key, ReadTables, Row, ShardKey, Tables, TenantKey};

pub use repeat::{adopt_records, erase_page, erased_names};

/// Erasure records or memories read at once.
const PAGE: usize = 256;
/// Sessions swept in one step, each with all its turns.
const SESSIONS_PER_STEP: usize = 16;

/// Whether a row belongs in a backup of the whole cluster, or of `only` that tenant. Unlisted kinds of meta rows belong to
/// the cluster as a whole.
pub fn is_backed_up(key: &Key, row: &Row, only: Option<&TenantId>) -> bool {
    let owner = match (key, row) {
        (Key::Shard(ShardKey::LastStamp), _) => return true,
        // A later erasure or rejection of a held write leaves no record that a restore could replay.
        (Key::Tenant(_, TenantKey::Held(_)), _) => return false,
        // Sign-ins are left out so that no ended grant returns. The names of peers' authors are stored like them.
        (Key::Shard(ShardKey::SignIn(key)), _) => {
            return PeerName::of_row(key).is_some_and(|name| only.is_none_or(|tenant| *tenant == name.tenant));
        }
        // These describe the old nodes and shards.
        (
            Key::Shard(
                ShardKey::Placement
                | ShardKey::JoinToken(_)
                | ShardKey::Format
                | ShardKey::RequestAge(..)
                | ShardKey::Gate(_)
                | ShardKey::MoveNote(..),
            ),
            _,
        ) => return false,
        (
            Key::Tenant(tenant, _)
            | Key::Shard(ShardKey::TenantInfo(tenant) | ShardKey::KeyOfTenant(tenant, _) | ShardKey::Policy(tenant)),
            _,
        ) => Some(tenant),
        (
            Key::Shard(
                ShardKey::Audit(tenant, _)
                | ShardKey::Person(tenant, _)
                | ShardKey::Credential(tenant, _)
                | ShardKey::AuthorOfPerson(tenant, ..),
            ),
            _,
        ) => Some(tenant),
        (_, Row::ApiKey(key)) => Some(&key.tenant),
        _ => None,
    };
    only.is_none() || only == owner
}

/// Whether a meta row must override its state in an older backup. A rotation ends a key by moving its expiry, and a policy
/// closes the projects that have members, and has their names and finished states.
pub fn is_revocation(row: &Row) -> bool {
    matches!(row, Row::ApiKey(key) if key.revoked_at.is_some() || key.expires_at.is_some())
        || matches!(row, Row::Person(person) if person.removed_at.is_some())
        || matches!(row, Row::Policy(policy) if policy.is_deleted() || Entries::are_in(policy) || Projects::need_format_9(policy))
}

/// Visits the erasure records of a tenant. They never expire, so the newest set replaces all earlier ones.
pub fn erasures<E>(
    tables: &dyn ReadTables,
    tenant: &TenantId,
    visit: &mut dyn FnMut(Key, Row) -> Result<(), E>,
) -> Result<(), E> {
    let rows = TenantRows::new(tables, tenant);
    if rows.format() >= FormatVersion::FIFTH {
        for record in rows.erasure_records(None, usize::MAX).0 {
            let key = Key::Tenant(tenant.clone(), TenantKey::Removal(record.row_key()));
            visit(key, Row::Removal(Box::new(RemovalRow::Erasure(record))))?;
        }
    }
    let kinds: [fn([u8; 16]) -> TenantKey; 6] = [
        // First, because they decide what the others do.
        |id| TenantKey::Removal(RemovalKey::Record(ErasedId::from_bytes(id))),
        |id| TenantKey::Tombstone(MemoryId::from_bytes(id)),
        |id| TenantKey::Redirect(MemoryId::from_bytes(id)),
        |id| TenantKey::Erased(ErasedId::from_bytes(id)),
        |id| TenantKey::Removal(RemovalKey::Hidden(ErasedId::from_bytes(id))),
        |id| TenantKey::Removal(RemovalKey::ErasedText(ErasedId::from_bytes(id))),
    ];
    for kind in kinds {
        let mut next = Some(kind([0; 16]));
        while let Some(from) = next.take() {
            let mut page = rows.range(from, kind([0xff; 16]), PAGE + 1);
            if page.len() > PAGE {
                next = page.pop().map(|(key, _)| key);
            }
            for (key, row) in page {
                let (key, row) = match key {
                    // An older backup may hold this memory unmerged.
                    TenantKey::Redirect(id) => match rows.tombstone(rows.follow(id)) {
                        Some(tombstone) => (TenantKey::Tombstone(id), Row::Tombstone(tombstone)),
                        None => continue,
                    },
                    key => (key, row),
                };
                visit(Key::Tenant(tenant.clone(), key), row)?;
            }
        }
    }
    let retention = rows.retention();
    if rows.format() >= FormatVersion::FOURTH && retention.unmarked_until() > Millis(0) {
        visit(
            Key::Tenant(tenant.clone(), TenantKey::Retention),
            Row::Retention(Box::new(retention)),
        )?;
    }
    Ok(())
}

/// Writes a row of a backup.
pub fn load(tables: &mut dyn Tables, key: Key, mut row: Row) {
    if let Row::Sites(sites) = &mut row {
        // The original site may still be running, and peers must not hear from two sites with one key.
        sites.peers.iter_mut().for_each(|peer| peer.paused = true);
    }
    if let (Key::Shard(ShardKey::Policy(_)), Row::Policy(policy)) = (&key, &mut row) {
        crate::federation::Sharing::note_restore(policy);
    }
    if let Row::Approvals(approvals) = &mut row {
        for approval in &mut approvals.all {
            if approval.status == Status::Pending {
                approvals.last_event = approvals.last_event.saturating_add(1);
                (approval.status, approval.ended_event) = (Status::Failed, approvals.last_event);
                "held writes are not restored from a backup".clone_into(&mut approval.failure);
            }
        }
    }
    match key {
        Key::Tenant(tenant, key) => {
            let row = Some(row);
            moving::write(tables, &MovedRow { tenant, key, row });
        }
        Key::Shard(_) => tables.put(key, row),
    }
}

/// Writes a name from a backup, with the rows that count and expire it, which a backup lacks.
pub fn load_peer_name(tables: &mut dyn Tables, now: Millis, name: PeerName, record: SignInRecord) {
    // Only a change that expects a version can be rejected.
    drop(super::sign_in::apply(
        tables,
        &PeerName::change(name.name, Some(record)),
        now,
    ));
}

/// The effect of one erasure record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Replayed {
    /// Nothing that was restored is affected.
    Nothing,
    /// A memory was erased.
    Memory,
    /// A key was revoked or rotated.
    Key,
    /// The tenant needs a [`sweep`] once all records are in.
    Marked(TenantId),
    /// A tenant was deleted in the meta shard. The caller removes the rows of its data shard.
    Tenant(TenantId),
}

/// Applies a record from [`erasures`], or a revoked key, to restored tables.
pub fn replay(tables: &mut dyn Tables, now: Stamp, key: Key, row: Row) -> Replayed {
    if let (Key::Shard(ShardKey::Policy(tenant)), Row::Policy(policy)) = (&key, &row) {
        if !policy.is_deleted() || super::tenant::delete(tables, tenant).is_err() {
            return Replayed::Nothing;
        }
        let tenant = tenant.clone();
        if typed::format(&*tables) < FormatVersion::THIRD {
            // An earlier format has no tombstone.
            tables.delete(key);
        }
        return Replayed::Tenant(tenant);
    }
    if let Key::Shard(ShardKey::Person(tenant, _)) = &key {
        let is_known =
            typed::tenant_info(&*tables, tenant).is_some() && typed::format(&*tables) >= FormatVersion::FOURTH;
        if is_known && is_revocation(&row) {
            tables.put(key, row);
        }
        return Replayed::Nothing;
    }
    let Key::Tenant(tenant, place) = key.clone() else {
        return end_key(tables, key, &row);
    };
    let rows = TenantRows::new(&*tables, &tenant);
    if rows.get(TenantKey::State).is_none() {
        return Replayed::Nothing;
    }
    // An older backup may know a deletion that was undone.
    let is_undone = |id: ErasedId| {
        rows.removal(id)
            .is_some_and(|removal| removal.cause == RemovalCause::Restored)
    };
    match place {
        TenantKey::Removal(RemovalKey::Record(id)) => replay_removal(tables, now, tenant, id, row),
        TenantKey::Removal(RemovalKey::ErasedText(_)) => {
            if let Row::Removal(row) = &row
                && let RemovalRow::ErasedText(record) = **row
                && rows.lacks_erased_text(&record)
            {
                change(tables, &tenant, now, &|tx| super::erased_texts::keep(tx, &[record]));
            }
            Replayed::Nothing
        }
        TenantKey::Removal(RemovalKey::Hidden(_)) => {
            if let Row::Removal(row) = &row
                && let RemovalRow::Hidden(hidden) = &**row
                && rows.turn_row(hidden.turn).is_some()
            {
                change(tables, &tenant, now, &|tx| {
                    removal::hide_spans_in_any_format(tx, hidden)
                });
            }
            Replayed::Nothing
        }
        TenantKey::Retention => {
            if matches!(row, Row::Retention(later) if later.unmarked_until() > rows.retention().unmarked_until()) {
                change(tables, &tenant, now, &drop_replaced_metadata);
            }
            Replayed::Nothing
        }
        _ if rows.get(place.clone()).is_some() => Replayed::Nothing,
        TenantKey::Tombstone(id) if is_undone(id.into()) => Replayed::Nothing,
        TenantKey::Erased(id) if is_undone(id) => Replayed::Nothing,
        TenantKey::Tombstone(id) if rows.redirect(id).is_none() => {
            let memory = rows.memory(id);
            if let Some(memory) = &memory {
                change(tables, &tenant, now, &|tx| {
                    removal::reopen_replaced(tx, memory);
                    removal::delete_memory(tx, memory);
                });
            }
            // The original tombstone has the receipt that the caller was given.
            tables.put(key, row);
            memory.map_or(Replayed::Nothing, |_| Replayed::Memory)
        }
        TenantKey::Erased(id) => {
            if let Some(link) = rows.link(LinkId::from_bytes(id.bytes())) {
                change(tables, &tenant, now, &|tx| tx.cut_link(&link));
            }
            tables.put(key, row);
            Replayed::Marked(tenant)
        }
        _ => Replayed::Nothing,
    }
}

/// An erasure since the backup could not search metadata that had been replaced, so that metadata does not return.
fn drop_replaced_metadata(tx: &mut Transaction<'_>) {
    for is_trash in [false, true] {
        let mut after = None;
        loop {
            let read = |rows: TenantRows<'_>| rows.memories_after(after, PAGE);
            let page = if is_trash {
                tx.rows().in_trash(read)
            } else {
                read(tx.rows())
            };
            let Some(last) = page.last() else { break };
            after = Some(last.id);
            for old in page.into_iter().filter(|memory| !memory.metadata.is_empty()) {
                let mut later = old.version..old.version.saturating_add(Memory::VERSIONS_KEPT_MAX);
                if !later.any(|version| tx.rows().has_flag(RemovalFlag::MetadataReplaced(old.id, version))) {
                    continue;
                }
                let new = Memory {
                    metadata: String::new(),
                    ..old.clone()
                };
                if is_trash {
                    removal::put_trashed(tx, TenantKey::Memory(old.id), Row::Memory(Box::new(new)));
                } else {
                    tx.replace_memory(&old, new, ChangeKind::Updated);
                }
            }
        }
    }
}

/// Keeps the later of two removal records. The item itself goes with its tombstone or mark, which a link does not have.
fn replay_removal(tables: &mut dyn Tables, now: Stamp, tenant: TenantId, id: ErasedId, row: Row) -> Replayed {
    let Row::Removal(row) = row else {
        return Replayed::Nothing;
    };
    let RemovalRow::Record(later) = *row else {
        return Replayed::Nothing;
    };
    let rows = TenantRows::new(&*tables, &tenant);
    let order = |one: &Removal| (one.cause == RemovalCause::Erased, one.at, one.batch, one.gone_at);
    if rows.format() < FormatVersion::FOURTH || rows.removal(id).is_some_and(|known| order(&known) >= order(&later)) {
        return Replayed::Nothing;
    }
    change(tables, &tenant, now, &|tx| {
        removal::put(tx, RemovalKey::Record(id), RemovalRow::Record(later.clone()));
        removal::change_state(tx, |state| state.last_batch = state.last_batch.max(later.batch));
        match later.cause {
            RemovalCause::Restored => return,
            RemovalCause::Erased => removal::erase(tx, id),
            _ if later.gone_at.is_some() => removal::purge(tx, id),
            _ => {}
        }
        let is_own_removal = !later.is_dependent || later.cause == RemovalCause::Erased;
        if let Some(link) = tx
            .rows()
            .link(LinkId::from_bytes(id.bytes()))
            .filter(|_| is_own_removal)
        {
            removal::record_link(tx, &link, false);
            tx.cut_link(&link);
        }
    });
    Replayed::Marked(tenant)
}

/// Brings back what was in the backup's trash and was restored later.
fn sweep_trash(tx: &mut Transaction<'_>) {
    removal::switch::discard(tx, Millis(i64::MAX));
    for (_, id) in tx.rows().trash_page(0..=u64::MAX, None, false, usize::MAX) {
        let memory = tx
            .rows()
            .in_trash(|trash| trash.memory(MemoryId::from_bytes(id.bytes())));
        if memory.is_some_and(|memory| has_erased_edit(tx, &memory) && !super::edits::replay(tx, &memory)) {
            removal::purge(tx, id);
        } else if tx
            .rows()
            .removal(id)
            .is_some_and(|removal| removal.cause == RemovalCause::Restored)
        {
            removal::untrash::item(tx, id);
        }
    }
}

fn has_erased_edit(tx: &Transaction<'_>, memory: &Memory) -> bool {
    tx.rows()
        .has_flag(RemovalFlag::VersionErased(memory.id, memory.version))
}

/// Ends a restored key no later than a newer backup says.
fn end_key(tables: &mut dyn Tables, key: Key, later: &Row) -> Replayed {
    let (Some(Row::ApiKey(restored)), Row::ApiKey(later)) = (tables.get(&key), later) else {
        return Replayed::Nothing;
    };
    let earliest = |one: Option<Millis>, other: Option<Millis>| one.into_iter().chain(other).min();
    let ended = ApiKey {
        revoked_at: earliest(restored.revoked_at, later.revoked_at),
        expires_at: earliest(restored.expires_at, later.expires_at),
        ..restored.clone()
    };
    if ended == restored {
        return Replayed::Nothing;
    }
    tables.put(key, Row::ApiKey(ended));
    Replayed::Key
}

/// Where a sweep continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sweep {
    /// The evidence of the memories after this one.
    Evidence(Option<MemoryId>),
    /// The turns of the sessions after this project key and session.
    Turns(Option<(String, String)>),
}

impl Sweep {
    /// The first step.
    pub const START: Self = Self::Evidence(None);
}

/// One step of removing the evidence, turns and sessions that are marked as erased. Returns the next step, if any.
pub fn sweep(tables: &mut dyn Tables, now: Stamp, tenant: &TenantId, at: &Sweep) -> Option<Sweep> {
    let rows = TenantRows::new(&*tables, tenant);
    match at {
        Sweep::Evidence(after) => {
            let memories = rows.memories_after(*after, PAGE);
            change(tables, tenant, now, &|tx| {
                // Read again, because removing one memory changes those that are linked to it.
                for id in memories.iter().map(|memory| memory.id) {
                    if let Some(memory) = tx.rows().memory(id) {
                        sweep_evidence(tx, &memory);
                    }
                }
            });
            let last = memories.last();
            Some(last.map_or(Sweep::Turns(None), |last| Sweep::Evidence(Some(last.id))))
        }
        Sweep::Turns(after) => {
            let sessions = rows.sessions_after(after.as_ref(), SESSIONS_PER_STEP);
            change(tables, tenant, now, &|tx| {
                for (project, session) in &sessions {
                    sweep_session(tx, project, session.clone());
                }
                if sessions.is_empty() {
                    sweep_trash(tx);
                    super::project_name::replay(tx);
                }
            });
            let (project, last) = sessions.last()?;
            Some(Sweep::Turns(Some((project.clone(), last.session_id.clone()))))
        }
    }
}

/// Changes a tenant as a command would, so that federation records lose their copies of the text, too.
fn change(tables: &mut dyn Tables, tenant: &TenantId, now: Stamp, body: &dyn Fn(&mut Transaction<'_>)) {
    change_for(federation::Cause::Projection, tables, tenant, now, body);
}

fn change_for(
    cause: federation::Cause,
    tables: &mut dyn Tables,
    tenant: &TenantId,
    now: Stamp,
    body: &dyn Fn(&mut Transaction<'_>),
) {
    let stamp = next_stamp(typed::last_stamp(&*tables), now);
    tables.put(Key::Shard(ShardKey::LastStamp), Row::Stamp(stamp));
    let (principal, mut effects) = (Principal("system".to_owned()), Effects::default());
    let mut tx = Transaction::begin(tables, tenant, stamp.wall, &principal, &mut effects);
    // Only the body could reject, and this one does not.
    let _ = federation::capturing(&mut tx, stamp, cause, &|tx| {
        body(tx);
        Ok(Outcome::Done)
    });
    tx.finish();
}

fn sweep_evidence(tx: &mut Transaction<'_>, memory: &Memory) {
    if has_erased_edit(tx, memory) {
        if super::edits::replay(tx, memory) {
            return tx
                .rows()
                .memory(memory.id)
                .iter()
                .for_each(|reverted| sweep_evidence(tx, reverted));
        }
        // A peer erased the edit. This site's copy goes, and the peer keeps its own.
        tx.removing.cause = Some(RemovalCause::Expired);
        removal::delete_memory(tx, memory);
        tx.removing.cause = None;
        return;
    }
    let rows = tx.rows();
    let turn_of = |evidence: &Evidence| evidence.turn.as_ref().map(|span| span.turn);
    let is_going = |turn: TurnId| rows.has_flag(RemovalFlag::gone(turn)) && rows.turn(turn).is_some();
    let (erased, kept): (Vec<_>, Vec<_>) = rows
        .evidence_of(memory, Memory::EVIDENCE_KEPT_MAX as usize + 1)
        .into_iter()
        .partition(|(_, evidence)| {
            rows.has_flag(RemovalFlag::gone(evidence.id))
                || rows.was_erased(evidence.id)
                || turn_of(evidence).is_some_and(is_going)
        });
    if erased.is_empty() {
        return;
    }
    for (number, evidence) in &erased {
        removal::record_evidence(tx, memory.id, *number, evidence);
        tx.delete(TenantKey::Evidence(memory.id, *number));
    }
    let turns = |all: &[(u32, Evidence)]| -> BTreeSet<TurnId> {
        all.iter().filter_map(|(_, evidence)| turn_of(evidence)).collect()
    };
    removal::unlink_from_turns(tx, &(&turns(&erased) - &turns(&kept)), memory.id);
    if kept.is_empty() {
        // It rests on its author alone (I-22).
        tx.rewrite_memory(Memory {
            evidence_count: 0,
            ..memory.clone()
        });
    }
    let versions = tx.rows().versions(memory.id, Memory::VERSIONS_KEPT_MAX as usize);
    let numbers = versions.iter().map(|version| version.version);
    let merges: Vec<u32> = numbers
        .filter(|number| tx.rows().has_flag(RemovalFlag::MergeErased(memory.id, *number)))
        .collect();
    super::duplicates::undo(tx, memory.id, &merges);
}

fn sweep_session(tx: &mut Transaction<'_>, project: &str, mut session: Session) {
    let name = session.session_id.clone();
    let rows = tx.rows();
    let (erased, kept): (Vec<_>, Vec<_>) = rows
        .turns_of_session(project, &name, usize::MAX)
        .into_iter()
        .partition(|(_, id)| rows.has_flag(RemovalFlag::gone(*id)));
    let is_marked = rows.has_flag(RemovalFlag::TitleRemoved(project, &name));
    if erased.is_empty() && !is_marked {
        return;
    }
    for (index, id) in &erased {
        removal::delete_turn_rows(tx, project, &name, *index, *id);
    }
    let key = TenantKey::Session(project.to_owned(), name.clone());
    if is_marked && kept.is_empty() && !erased.is_empty() {
        if !name.is_empty() {
            tx.count(project, |c| c.sessions = c.sessions.saturating_sub(1));
        }
        removal::record_session(tx, project, &name);
        removal::remove_trashed_title(tx, project, &name);
        tx.delete(key);
        return;
    }
    // The title quotes the first turn.
    let first = kept.first().and_then(|(_, id)| tx.rows().turn(*id));
    session.title = first.map_or_else(String::new, |turn| {
        prefix(&turn.text, Session::TITLE_BYTES_MAX).to_owned()
    });
    tx.put(key, Row::Session(session));
}
