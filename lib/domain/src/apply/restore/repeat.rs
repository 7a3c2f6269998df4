//! Repeats on an unpacked backup the erasures that came after it, with the search and the rules of the first time.

use std::collections::BTreeSet;

use super::{PAGE, change, change_for};
use crate::apply::federation::Cause;
use crate::apply::{erasure, removal};
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, Principal, TenantId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::Scope;
use crate::base::time::Stamp;
use crate::governance::erasure::Target;
use crate::governance::erasure::record::{ErasureRecord, Name, SelectorKind};
use crate::graph::link::Link;
use crate::graph::memory::Memory;
use crate::graph::removal::RemovalCause;
use crate::graph::transcript::{Session, Turn};
use crate::query::erasure::records::names_of;
use crate::query::erasure::search::{Found, Search};
use crate::query::erasure::select::Cursor;
use crate::query::ownership::Sources;
use crate::query::tenant_restore::walk;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, Tables, TenantKey};

/// The names in a backup that have the digest of a later erasure.
pub fn erased_names(rows: TenantRows<'_>, records: &[ErasureRecord]) -> BTreeSet<Name> {
    let later = records
        .iter()
        .filter(|record| record.kind == SelectorKind::Name && !rows.has_erasure(record));
    let (keys, digests): (BTreeSet<[u8; 16]>, BTreeSet<ErasedId>) =
        later.map(|record| (record.key, record.digest)).unzip();
    let mut erased = BTreeSet::new();
    if !digests.is_empty() {
        let mut visit = |name: Name| {
            erased.extend(
                keys.iter()
                    .any(|key| digests.contains(&name.digest(*key)))
                    .then_some(name),
            )
        };
        each_name(rows, rows, &mut visit);
        rows.in_trash(|trash| each_name(rows, trash, &mut visit));
    }
    erased
}

/// `part` is the tenant's live rows or its trash.
fn each_name(rows: TenantRows<'_>, part: TenantRows<'_>, visit: &mut dyn FnMut(Name)) {
    let memories = walk(|last: Option<&Memory>| part.memories_after(last.map(|memory| memory.id), PAGE));
    for Sources {
        memory, all, versions, ..
    } in memories.filter_map(|memory| Sources::read(rows, memory.id))
    {
        visit(Name::Memory(memory.id));
        let origins = all
            .iter()
            .flat_map(|source| names_of(&source.evidence.scope, &source.evidence.author));
        origins
            .chain(names_of(&memory.scope, &memory.author))
            .for_each(&mut *visit);
        let editors = versions.into_iter().map(|version| version.replaced_by);
        editors
            .chain(memory.aliases.into_iter().map(|alias| alias.author))
            .for_each(|author| visit(Name::Author(author.0)));
    }
    for (turn, _) in walk(|last: Option<&(Turn, _)>| part.turns_without_body(last.map(|(turn, _)| turn.id), PAGE)) {
        names_of(&turn.scope, &turn.author).into_iter().for_each(&mut *visit);
    }
    for link in walk(|last: Option<&Link>| part.links_after(last.map(|link| link.id), PAGE)) {
        let resolver = link.resolution.and_then(|resolution| resolution.by);
        resolver
            .into_iter()
            .chain([link.author])
            .for_each(|author| visit(Name::Author(author.0)));
    }
    let place = |(key, session): &(String, Session)| (key.clone(), session.session_id.clone());
    for (project, session) in walk(|last| part.sessions_after(last.map(place).as_ref(), PAGE)) {
        let scope = Scope {
            project,
            session_id: session.session_id,
            ..Scope::default()
        };
        names_of(&scope, &Principal(String::new()))
            .into_iter()
            .for_each(&mut *visit);
    }
}

/// Erases what one page of the search finds, once `prepare` has seen it. Returns where to continue, or `None` at the end.
pub fn erase_page(
    tables: &mut dyn Tables,
    now: Stamp,
    tenant: &TenantId,
    search: &Search<'_>,
    cursor: Cursor,
    prepare: &dyn Fn(TenantRows<'_>, &mut Found),
) -> Option<Cursor> {
    let (rows, mut found) = (TenantRows::new(&*tables, tenant), Found::default());
    let next = search.scan_page(rows, cursor, &mut found);
    prepare(rows, &mut found);
    // A memory without a later tombstone gained other support after the backup, so peers keep their copies of it.
    let (memories, others): (Vec<_>, Vec<_>) = found
        .targets
        .iter()
        .partition(|target| matches!(target, Target::Memory(_)));
    for (cause, targets) in [(Cause::Eviction, memories), (Cause::Projection, others)] {
        change_for(cause, tables, tenant, now, &|tx| {
            tx.removing.cause = Some(RemovalCause::Erased);
            targets.iter().for_each(|target| erasure::remove(tx, target));
        });
    }
    change(tables, tenant, now, &|tx| {
        if let (None, Search::Names(names)) = (&next, search) {
            for name in names {
                if let Name::Project(key) = name {
                    tx.set_flag(RemovalFlag::ProjectErased(key));
                }
            }
        }
    });
    next
}

/// Gives a restored tenant the records of later erasures, so that they also hold in its own restores.
pub fn adopt_records(tables: &mut dyn Tables, now: Stamp, tenant: &TenantId, records: &[ErasureRecord]) {
    change(tables, tenant, now, &|tx| {
        let mut retention = tx.rows().retention();
        for record in records {
            if tx.format >= FormatVersion::FIFTH {
                removal::put_erasure(tx, *record);
            }
            // An earlier format can only note that something was searched for.
            if record.kind == SelectorKind::Text || tx.format < FormatVersion::FIFTH {
                retention.unmarked_until = Some(retention.unmarked_until().max(record.at));
            }
        }
        if tx.format >= FormatVersion::THIRD {
            tx.put(TenantKey::Retention, Row::Retention(Box::new(retention)));
        }
    });
}
