//! The first half of `waggle erase`: selecting rows, removing them from the tables, and searching for residue.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use waggle_domain::base::id::MemoryId;
use waggle_domain::base::owner::person_of;
use waggle_domain::cluster::unit::Unit;
use waggle_domain::governance::erasure::record::Name;
use waggle_domain::governance::erasure::{Step, Target};
use waggle_domain::governance::permissions::Right;
use waggle_domain::graph::section::SectionLocation;
use waggle_domain::query::erasure::review::earlier_page;
use waggle_domain::query::erasure::search::Found;
use waggle_domain::query::erasure::select::{Cursor, memory_with_turns};
use waggle_domain::state::tables::Row;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::erase_request::Selector;
use waggle_proto::wire::{DocumentSource, EraseReply, EraseRequest, ErasureStatusReply};

use super::command;
use super::pages::touched_pages;
use super::project_names::{self, ProjectNames};
use super::selection::{self, Selection};
use super::texts::{self, Protection};
use crate::call::{Call, ReadAccess};
use crate::engine::watches::Watch;
use crate::error::CallError;

/// A call returns its cursor after about this long.
const SCAN_TIME: Duration = Duration::from_secs(2);
/// A scan pauses to propose once it has this many targets.
const TARGETS_PER_COMMAND: usize = 256;
/// A call that has listed this many memories returns its cursor.
const LISTED_ENOUGH: usize = 1_000;
/// Starts the cursor of the search for residue.
const RESIDUE: &str = "residue:";
/// Bytes of rows that the search reads at once.
const PAGE_BYTES: usize = 256 * 1024;

pub(super) async fn handle(caller: &Call, request: EraseRequest) -> Result<EraseReply, CallError> {
    let list = caller
        .with_access(ReadAccess::WholeTenant)
        .read_few(|_, rows| Ok(rows.project_settings().list().to_stored()))
        .await?;
    let selection = Arc::new(Selection::parse(caller, &request, &list)?);
    let call = &selection::authorize(caller, &selection, &request).await?;
    let project = selection.project().map(str::to_owned);
    let selection = match project.clone() {
        Some(selected) => {
            let keys = call
                .read(move |_, rows| Ok(project_names::keys(rows, &selected)))
                .await?;
            Arc::new(Selection::Names(keys.into_iter().map(Name::Project).collect()))
        }
        None => selection,
    };
    let keyed = request.keyed.as_slice().try_into().ok();
    let residue = |place, reply, deadline| {
        search(
            call,
            Arc::clone(&selection),
            (project.clone(), keyed),
            place,
            deadline,
            reply,
        )
    };
    let bad_cursor = || CallError::invalid("after", "is not the `next` of an erasure");
    let deadline = Instant::now() + SCAN_TIME;
    if let Some(place) = request.cursor.strip_prefix(RESIDUE) {
        let place = URL_SAFE_NO_PAD.decode(place).map_err(|_| bad_cursor())?;
        return residue(place, EraseReply::default(), deadline).await;
    }
    let mut cursor = Cursor::parse(&request.cursor).ok_or_else(bad_cursor)?;
    let (mut reply, mut has_removed) = (EraseReply::default(), false);
    let mut record = None;
    // First, so that an import during the scan masks the text already.
    if let Some(Selector::Text(text)) = request.selector.clone() {
        match texts::record(call, text, request.dry_run, request.cursor.is_empty()).await? {
            Protection::Record(kept) => record = Some(kept),
            Protection::None(why) => reply.not_recorded = why,
        }
    }
    if let Some(record) = record.filter(|_| !request.dry_run) {
        reply.receipt = record.id.bytes().to_vec();
    }
    if record.is_none() && !request.dry_run && request.cursor.is_empty() {
        Box::pin(withhold_unsearched(call, Arc::clone(&selection))).await?;
    }
    let mut pages = BTreeSet::new();
    loop {
        let (scanning, reader) = (Arc::clone(&selection), caller.clone());
        let (found, kept, touched, next) = call
            .read(move |engine, rows| {
                let (mut found, next) = scan(&scanning, rows, cursor, keyed, deadline)?;
                if let (Selection::Text(literal), Some(record)) = (&*scanning, record) {
                    found.put_on_record(rows, literal, record, engine.now(rows));
                }
                if !request.dry_run {
                    let is_taken = |watch: &Watch| scanning.takes_watch(rows, watch, &found.targets);
                    engine.watches.drop_erased(rows.tenant(), is_taken);
                }
                let kept = kept_sections(rows, &reader, &found.targets);
                let touched = touched_pages(rows, &reader, &found.targets);
                // Who erases their own conversation is told only of what they can read.
                let view = if request.own {
                    Some(reader.rights.unprivileged_view(rows))
                } else {
                    reader.rights.permissions
                };
                if let Some(view) = view {
                    let project_of = |id: &MemoryId| {
                        let memory = rows.memory(*id).or_else(|| rows.in_trash(|trash| trash.memory(*id)));
                        memory.map(|one| one.scope.project)
                    };
                    let may_read = |name: String| view.allows_project(Right::Read, &name);
                    found.review.retain(|id| project_of(id).is_some_and(may_read));
                    found.removed.retain(|id| project_of(id).is_some_and(may_read));
                }
                Ok((found, kept, touched, next))
            })
            .await?;
        let mut targets = found.targets;
        count(&mut reply, &targets, &kept);
        for page in touched.into_iter().filter(|page| pages.insert(page.clone())) {
            page.add_to(&mut reply);
        }
        reply.review.extend(found.review.iter().map(|id| id.bytes().to_vec()));
        reply.removed.extend(found.removed.iter().map(|id| id.bytes().to_vec()));
        reply
            .review
            .retain(|id| !found.removed.iter().any(|gone| gone.bytes() == id.as_slice()));
        if let Some(id) = selection.memory() {
            // It was deleted before, and now must not be brought back.
            if !targets.contains(&Target::Memory(id)) {
                targets.push(Target::Memory(id));
            }
        } else if next.is_none()
            && !matches!(targets.last(), Some(Target::Record(_)))
            && selection.project().is_none_or(|key| person_of(key).is_some())
        {
            targets.push(Target::EarlierDeletions);
        }
        // The last step always requests a scrub: the text may have been deleted earlier and still be in files.
        if !request.dry_run && (!targets.is_empty() || next.is_none()) {
            let _exclusive = call.engine.compressing.write().await;
            let removed = call.propose_always(command(&call.tenant, Step::Remove(targets))).await;
            removed.map_err(|error| if has_removed { error.after_a_part() } else { error })?;
            has_removed = true;
        }
        match next {
            Some(next)
                if Instant::now() < deadline
                    && reply.review.len() + reply.removed.len() + pages.len() < LISTED_ENOUGH =>
            {
                cursor = next
            }
            Some(next) => {
                reply.next_cursor = next.to_string();
                return Ok(reply);
            }
            None if request.dry_run || selection.memory().is_some() => return Ok(reply),
            None => {
                let searched = residue(Vec::new(), reply, deadline).await;
                return searched.map_err(CallError::after_a_part);
            }
        }
    }
}

/// A section that was erased for a text on record returns at the next import, with that text masked. Until then, no erasure can search its
/// other words. So an erasure that makes no record, and may mean those words, keeps the whole section out.
async fn withhold_unsearched(call: &Call, selection: Arc<Selection>) -> Result<(), CallError> {
    let found = call.read(move |_, rows| {
        Ok(match &*selection {
            Selection::Text(_) | Selection::Pattern(_) => rows.withholding_marks_of_all(),
            Selection::Names(_) => Vec::from_iter(
                selection
                    .memory()
                    .and_then(|id| rows.withholding_marks(rows.follow(id))),
            ),
        })
    });
    for targets in found.await?.chunks(TARGETS_PER_COMMAND) {
        let step = Step::Remove(targets.to_vec());
        call.propose_always(command(&call.tenant, step)).await?;
    }
    Ok(())
}

pub(super) async fn mark_reviewed(call: &Call, given: &[Vec<u8>]) -> Result<(), CallError> {
    let mut ids = Vec::new();
    for id in given {
        ids.push(waggle_proto::wire::memory_id("memory_ids", id)?);
    }
    call.propose_always(command(&call.tenant, Step::MarkReviewed(ids)))
        .await
        .map(drop)
}

/// One page of the memories that earlier erasures left to review.
pub(super) async fn left_to_review(call: &Call, after: &str) -> Result<ErasureStatusReply, CallError> {
    let start = Cursor::parse(after).ok_or_else(|| CallError::invalid("after", "is not the `next` of this list"))?;
    let deadline = Instant::now() + SCAN_TIME;
    call.read(move |_, rows| {
        let (mut found, mut next) = (BTreeSet::new(), rows.retention().erased_at.and(Some(start)));
        while let Some(cursor) = next {
            next = earlier_page(rows, cursor, &mut found);
            if found.len() >= LISTED_ENOUGH || Instant::now() >= deadline {
                break;
            }
        }
        rows.keep_unreviewed(&mut found);
        Ok(ErasureStatusReply {
            review: found.iter().map(|id| id.bytes().to_vec()).collect(),
            review_next: Some(next.map(|cursor| cursor.to_string()).unwrap_or_default()),
            ..ErasureStatusReply::default()
        })
    })
    .await
}

/// Scans until there are enough targets for a command or the deadline has passed. Blocks.
fn scan(
    selection: &Selection,
    rows: TenantRows<'_>,
    mut cursor: Cursor,
    keyed: Option<[u8; 16]>,
    deadline: Instant,
) -> Result<(Found, Option<Cursor>), CallError> {
    if let Some(id) = selection.memory().filter(|id| memory_with_turns(rows, *id).is_none()) {
        return Err(CallError::not_found("memory", &id.to_string()));
    }
    selection.with_search(|search| {
        let mut found = Found::default();
        let next = loop {
            match search.scan_page(rows, cursor, &mut found) {
                Some(next)
                    if found.targets.len().max(found.review.len()) < TARGETS_PER_COMMAND
                        && Instant::now() < deadline =>
                {
                    cursor = next
                }
                next => break next,
            }
        };
        found.read_remainders(rows, &crate::rpc::statements::of_remainder);
        if let Some(keyed) = keyed.filter(|_| next.is_none()) {
            found.targets.extend(search.records(rows, keyed));
        }
        Ok((found, next))
    })
}

/// Looks at the rows of the tenant after `place`, until the deadline. Turns of named sessions or projects are found by their keys.
async fn search(
    call: &Call,
    selection: Arc<Selection>,
    (project, keyed): (Option<String>, Option<[u8; 16]>),
    mut place: Vec<u8>,
    deadline: Instant,
    mut reply: EraseReply,
) -> Result<EraseReply, CallError> {
    let (shard, unit) = (call.shard, Unit::Tenant(call.tenant.clone()));
    let (reply, names) = call
        .read(move |engine, rows| {
            let mut names = ProjectNames::of(rows, project.as_deref());
            let searched = selection.with_search(|selector| {
                let view = engine.database.view(shard);
                let named = selector.named_turns(rows);
                loop {
                    let page = match named {
                        Some(_) => view.page_of_graph(rows.tenant(), &place, PAGE_BYTES)?,
                        None => view.page_of(&unit, &place, PAGE_BYTES)?,
                    };
                    let turns = named
                        .iter()
                        .flatten()
                        .filter(|_| page.at_end)
                        .filter_map(|id| rows.turn_row(*id));
                    let turns = Vec::from_iter(turns.map(|turn| Row::Turn(Box::new(turn))));
                    let stored = page.rows.iter().filter_map(|stored| stored.row.as_ref()).chain(&turns);
                    for kind in selector.residue_among(rows, &Vec::from_iter(stored)) {
                        *reply.residue.entry(kind.to_owned()).or_default() += 1;
                    }
                    place = page.cursor;
                    let is_full = names.note_mentions(&page.rows) >= TARGETS_PER_COMMAND;
                    if !page.at_end && (is_full || Instant::now() >= deadline) {
                        reply.next_cursor = format!("{RESIDUE}{}", URL_SAFE_NO_PAD.encode(&place));
                    }
                    if page.at_end || !reply.next_cursor.is_empty() {
                        return view.check();
                    }
                }
            });
            let failed = |fault: waggle_store::Fault| CallError::unreadable("search for residue", &fault);
            let targets = names.into_targets(reply.next_cursor.is_empty(), keyed);
            searched.map_err(failed).map(|()| (reply, targets))
        })
        .await?;
    for targets in names.chunks(TARGETS_PER_COMMAND) {
        call.propose_always(command(&call.tenant, Step::Remove(targets.to_vec())))
            .await?;
    }
    Ok(reply)
}

/// The sections that only lose their importer's name, with their sources.
fn kept_sections(rows: TenantRows<'_>, reader: &Call, targets: &[Target]) -> BTreeMap<MemoryId, DocumentSource> {
    let view = reader.rights.unprivileged_view(rows);
    let mut kept = BTreeMap::new();
    for target in targets {
        if let Target::Contribution(erased) = target
            && let Some(memory) = rows.memory(erased.edits.memory)
            && let Some(name) = memory.attributes.source()
            && SectionLocation::of(&memory).is_some_and(|place| !place.is_edited(&memory))
        {
            let may_read = view.allows_project(Right::Read, &memory.scope.project);
            let source = DocumentSource {
                project: memory.scope.project.clone(),
                name: if may_read { name.to_owned() } else { String::new() },
                folder: String::new(),
            };
            kept.insert(memory.id, source);
        }
    }
    kept
}

fn count(reply: &mut EraseReply, targets: &[Target], kept: &BTreeMap<MemoryId, DocumentSource>) {
    for source in kept.values() {
        if !reply.sources.contains(source) {
            reply.sources.push(source.clone());
        }
    }
    // A conflict copy also names evidence of its original.
    let mut evidence = BTreeSet::new();
    for target in targets {
        match target {
            Target::Memory(_) | Target::Approval(_) | Target::Edits(_) => reply.memories += 1,
            Target::Contribution(erased) => {
                let is_kept = kept.contains_key(&erased.edits.memory);
                reply.memories += u64::from(!is_kept && (erased.is_origin || erased.evidence.is_empty()));
                reply.evidence += erased.evidence.iter().filter(|id| evidence.insert(**id)).count() as u64;
            }
            Target::Evidence(_, ids) => reply.evidence += ids.len() as u64,
            Target::Turn(_) => reply.turns += 1,
            Target::Link(_) => reply.links += 1,
            Target::Session(..) => reply.sessions += 1,
            Target::Title(..)
            | Target::Merges(..)
            | Target::EarlierDeletions
            | Target::ProjectName(_)
            | Target::Closure(_)
            | Target::Curation(_)
            | Target::Marks(_)
            | Target::Parts(_)
            | Target::Record(_) => {}
        }
    }
}
