//! Reads a backup's tenant as pages, in constant memory.

use std::collections::BTreeSet;

use crate::base::id::{ErasedId, MemoryId};
use crate::graph::link::Link;
use crate::graph::memory::{Memory, Tombstone};
use crate::graph::record::{Record, Redirect};
use crate::graph::removal::RemovedKind;
use crate::graph::section::SectionKey;
use crate::graph::transcript::{Session, Turn};
use crate::query::trash::{FIRST_ID, LAST_ID};
use crate::state::recovery::{Difference, RestorePage};
use crate::state::tables::typed::TenantRows;

/// A page is sent once it has about this size.
const PAGE_BYTES: usize = 2 << 20;
/// Rows read at once.
const ROWS: usize = 64;
/// The rows of sections in one page.
const SECTIONS: usize = 512;

/// Walks a list that is read in parts, each after the last item of the one before.
pub(crate) fn walk<T: Clone>(read: impl Fn(Option<&T>) -> Vec<T>) -> impl Iterator<Item = T> {
    std::iter::successors(Some(read(None)), move |part| part.last().map(|last| read(Some(last)))).flatten()
}

fn page(
    rows: TenantRows<'_>,
    contents: Vec<Difference>,
    covers: Option<(RemovedKind, ErasedId, ErasedId)>,
) -> RestorePage {
    let named = |difference: &Difference| match difference {
        Difference::Put(Record::Link(link), _) => vec![link.source, link.target],
        Difference::Version(id, _) => vec![*id],
        _ => Vec::new(),
    };
    let memories: BTreeSet<MemoryId> = contents.iter().flat_map(named).collect();
    let projects = memories
        .into_iter()
        .filter_map(|id| Some((id, rows.memory(id)?.scope.project)))
        .collect();
    RestorePage {
        contents,
        covers,
        searched_at: rows.retention().unmarked_until(),
        projects,
        erased_texts: None,
    }
}

pub fn pages<E>(rows: TenantRows<'_>, send: &mut dyn FnMut(RestorePage) -> Result<(), E>) -> Result<(), E> {
    let mut series = |kind: Option<RemovedKind>, all: &mut dyn Iterator<Item = Difference>| {
        let (mut contents, mut bytes, mut after) = (Vec::new(), 0, FIRST_ID);
        for difference in all {
            let id = difference.id();
            bytes += difference.bytes();
            contents.push(difference);
            if bytes >= PAGE_BYTES {
                send(page(
                    rows,
                    std::mem::take(&mut contents),
                    kind.map(|kind| (kind, after, id)),
                ))?;
                (bytes, after) = (0, id);
            }
        }
        send(page(rows, contents, kind.map(|kind| (kind, after, LAST_ID))))
    };
    let plain = |record| Difference::Put(record, None);

    let sessions = walk(|last: Option<&(String, Session)>| {
        rows.sessions_after(
            last.map(|(key, one)| (key.clone(), one.session_id.clone())).as_ref(),
            ROWS,
        )
    });
    series(None, &mut sessions.map(|(_, session)| plain(Record::Session(session))))?;

    let turns = walk(|last: Option<&Turn>| rows.turns_after(last.map(|turn| turn.id), ROWS));
    series(
        Some(RemovedKind::Turn),
        &mut turns.map(|turn| super::of_turn(rows, turn)),
    )?;

    let with_versions = |memory: Memory| {
        let (id, versions) = (
            memory.id,
            (memory.version > 1).then(|| rows.versions(memory.id, usize::MAX)),
        );
        let versions = versions
            .into_iter()
            .flatten()
            .map(move |version| Difference::Version(id, Box::new(version)));
        std::iter::once(super::of_memory(rows, memory)).chain(versions)
    };
    let memories = walk(|last: Option<&Memory>| rows.memories_after(last.map(|memory| memory.id), ROWS));
    series(Some(RemovedKind::Memory), &mut memories.flat_map(with_versions))?;

    let links = walk(|last: Option<&Link>| rows.links_after(last.map(|link| link.id), ROWS));
    series(
        Some(RemovedKind::Link),
        &mut links.map(|link| plain(Record::Link(Box::new(link)))),
    )?;

    let tombstones = walk(|last: Option<&(MemoryId, Tombstone)>| rows.tombstones_after(last.map(|last| last.0), ROWS));
    let redirects = walk(|last: Option<&(MemoryId, MemoryId)>| rows.redirects_after(last.map(|last| last.0), ROWS));
    let redirects = redirects.map(|(from, to)| {
        Record::Redirect(Redirect {
            from,
            to: rows.follow(to),
        })
    });
    series(
        None,
        &mut tombstones
            .map(|(id, tombstone)| Record::Tombstone(id, tombstone))
            .chain(redirects)
            .map(plain),
    )
}

/// The records of its erased texts, and then the rows of its sections, which may name those.
pub fn section_pages<E>(rows: TenantRows<'_>, send: &mut dyn FnMut(RestorePage) -> Result<(), E>) -> Result<(), E> {
    send(RestorePage {
        erased_texts: Some(rows.erased_texts()),
        ..page(rows, Vec::new(), None)
    })?;
    let [first, last] = [0, 0xff].map(|byte| SectionKey {
        project: u64::from_be_bytes([byte; 8]),
        source: u64::from_be_bytes([byte; 8]),
        page: u64::from_be_bytes([byte; 8]),
        memory: MemoryId::from_bytes([byte; 16]),
    });
    let mut next = Some(first);
    while let Some(from) = next.take() {
        let mut found = rows.sections_between(from, last, SECTIONS + 1);
        if found.len() > SECTIONS {
            next = found.pop().map(|(key, _)| key);
        }
        let records = found.into_iter().map(|(key, row)| rows.section_record(key, row));
        let contents = Vec::from_iter(records.map(|record| Difference::Section(Box::new(record))));
        if !contents.is_empty() {
            send(page(rows, contents, None))?;
        }
    }
    Ok(())
}
