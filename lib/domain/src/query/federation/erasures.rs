//! The erasures that a peer must get beside the feed, and those that it may ask for.

use std::collections::BTreeSet;

use super::feed::Outbound;
use crate::base::id::{MemoryId, Principal};
use crate::federation::{BATCH_RECORDS_MAX, FederationKey, Record, RecordKey, Sharing, Value, site_of};
use crate::governance::erasure::{Contribution, ErasedEdits, Target};
use crate::query::erasure::search::Found;
use crate::query::ownership::{Act, Source, Sources};
use crate::state::federation_rows::FederationRow;
use crate::state::tables::Row;
use crate::state::tables::typed::TenantRows;

/// A page of the erasures that are owed to one peer.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Owed {
    /// The feed has brought them.
    pub delivered: Vec<RecordKey>,
    /// The rules keep them out of the feed, or that cannot say who erased them.
    pub stranded: Vec<RecordKey>,
    /// The feed is about to bring them.
    pub waiting: Vec<RecordKey>,
    /// The key to continue after.
    pub next: Option<RecordKey>,
}

pub fn owed(rows: TenantRows<'_>, peer: &str, after: Option<RecordKey>) -> Owed {
    let at = |key| FederationKey::OwedErasure(peer.to_owned(), key);
    let page = rows.federation_range(
        at(after.unwrap_or(RecordKey::FIRST)),
        at(RecordKey::LAST),
        BATCH_RECORDS_MAX,
    );
    let mut owed = Owed::default();
    if page.is_empty() {
        return owed;
    }
    let view = rows.peer_view(peer);
    let ours = rows.sharing(peer).to_rules();
    let terms = view
        .terms
        .last()
        .filter(|terms| terms.ours == ours && Some(&terms.theirs) == view.receives.as_ref());
    let feed = terms.map(|terms| Outbound::under(rows, peer, terms));
    let acknowledged = rows.peer_state(peer).acknowledged;
    let is_only_peer = rows.known_peers().len() == 1;
    let is_full = page.len() == BATCH_RECORDS_MAX;
    for (key, _) in page {
        let FederationKey::OwedErasure(_, key) = key else {
            continue;
        };
        owed.next = is_full.then_some(key);
        if Some(key) == after {
            continue;
        }
        // A hub passes an erasure on even where it keeps the memory for its own people's words.
        let Some((sequence, record)) = rows.sequenced_record(key).filter(|(_, record)| record.is_deleted()) else {
            owed.stranded.push(key);
            continue;
        };
        if feed.as_ref().and_then(|feed| feed.allowed(record)).is_none() {
            owed.stranded.push(key);
        } else if sequence > acknowledged {
            owed.waiting.push(key);
        } else if is_only_peer {
            owed.delivered.push(key);
        } else {
            // A hub passes on only what comes from its writer, which it cannot tell if another site's feed brought it first.
            owed.stranded.push(key);
        }
    }
    owed
}

/// The present and the removed peers to which an erasure is owed.
pub fn owed_peers(rows: TenantRows<'_>) -> BTreeSet<String> {
    let mut peers = rows.known_peers();
    peers.retain(|peer| {
        let [from, to] = [RecordKey::FIRST, RecordKey::LAST].map(|key| FederationKey::OwedErasure(peer.clone(), key));
        !rows.federation_range(from, to, 1).is_empty()
    });
    peers
}

/// The sites whose words in a record the peer is to erase.
pub fn erased_writers(rows: TenantRows<'_>, peer: &str, key: RecordKey) -> BTreeSet<String> {
    match rows.federation(FederationKey::OwedErasure(peer.to_owned(), key)) {
        Some(FederationRow::OwedErasure(writers)) => writers,
        _ => BTreeSet::new(),
    }
}

/// The other site that wrote a memory, a turn or evidence of which this site still has the text, if only in its trash.
pub(crate) fn writing_site(rows: TenantRows<'_>, record: &Record) -> Option<String> {
    let id = record.key.item()?;
    if let Some(value) = record.value() {
        let own = rows.feed_state()?.site;
        return value.author_site().filter(|site| *site != own).map(str::to_owned);
    }
    let author = match rows.trashed(&rows.trash_entry(id)?.key)? {
        Row::Memory(memory) => memory.author,
        Row::Turn(turn) => turn.author,
        Row::Evidence(evidence) => evidence.author,
        _ => return None,
    };
    site_of(&author).map(str::to_owned)
}

/// The same, or for a record that a hub has deleted, the site whose erasure it has yet to pass on.
pub fn last_writer(rows: TenantRows<'_>, record: &Record) -> Option<String> {
    let writer = writing_site(rows, record);
    if writer.is_some() || !record.is_deleted() {
        return writer;
    }
    match rows.federation(FederationKey::FormerWriter(record.key)) {
        Some(FederationRow::FormerWriter(site)) => Some(site),
        _ => None,
    }
}

/// Whether this site still has words of the record that the peer may erase.
pub fn is_erasable_by(rows: TenantRows<'_>, record: &Record, peer: &str) -> bool {
    writing_site(rows, record).is_some_and(|writer| speaks_for(rows, record, peer, &writer))
}

/// A peer may erase what it wrote, and what third sites wrote where this site has ever taken that from it.
pub fn speaks_for(rows: TenantRows<'_>, record: &Record, peer: &str, writer: &str) -> bool {
    let earlier = rows
        .peer_view(peer)
        .terms
        .into_iter()
        .map(|terms| Sharing::from_rules(terms.ours));
    let mut all = earlier.chain([rows.sharing(peer)]);
    writer == peer
        || all.any(|sharing| {
            let share = rows.share_of(&sharing, record);
            share.receive && share.transit
        })
}

/// What these erased records gave to memories that stay. No feed will bring their cleaned wording.
pub fn contributions(rows: TenantRows<'_>, erased: &[Record]) -> Found {
    let keys = BTreeSet::from_iter(erased.iter().map(|record| record.key));
    let mut memories = BTreeSet::new();
    for record in erased {
        match (record.key, record.value()) {
            (RecordKey::Memory(id), _) | (_, Some(&Value::Evidence(id, _))) => _ = memories.insert(rows.follow(id)),
            _ => {}
        }
    }
    let mut found = Found::default();
    found
        .targets
        .extend(memories.into_iter().filter_map(|id| contribution(rows, id, &keys)));
    found
}

fn contribution(rows: TenantRows<'_>, id: MemoryId, erased: &BTreeSet<RecordKey>) -> Option<Target> {
    let sources = Sources::read(rows, id)?;
    let memory = &sources.memory;
    let is_whole = erased.contains(&RecordKey::Memory(id));
    let goes = |source: &&Source| {
        let is_of_writer = site_of(&source.evidence.author) == site_of(&memory.author);
        erased.contains(&RecordKey::Evidence(source.evidence.id)) || (is_whole && is_of_writer)
    };
    let (going, staying): (Vec<&Source>, Vec<&Source>) = sources.all.iter().partition(goes);
    let is_first = |source: &&Source| {
        source.number == 1 && source.act == Act::Statement && source.evidence.author == memory.author
    };
    let is_origin = is_whole || going.iter().any(is_first);
    // Then the memory's own erasure decides.
    if is_origin && !staying.iter().any(|source| source.supports()) {
        return None;
    }
    let mut authors: BTreeSet<Principal> = going.iter().map(|source| source.evidence.author.clone()).collect();
    authors.retain(|author| staying.iter().all(|source| source.evidence.author != *author));
    let edits = ErasedEdits {
        memory: id,
        version: memory.version,
        authors: authors.into_iter().collect(),
        statement: memory.statement.clone(),
    };
    let evidence = going.iter().map(|source| source.evidence.id).collect();
    Some(Target::Contribution(Box::new(Contribution::new(
        edits, evidence, is_origin,
    ))))
}
