//! The leader's part of a tenant's restore: it compares pages of a backup with the tenant, and stages what differs.

use std::collections::BTreeMap;

use waggle_domain::base::id::{ErasedId, MemoryId};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::{Annotated, extension};
use waggle_domain::graph::record::Record;
use waggle_domain::graph::removal::{RemovalKey, RemovedKind};
use waggle_domain::query::tenant_restore::{effective, later, screen, screen_since};
use waggle_domain::state::recovery::{Difference, RecoveryStep, RemovalRow, RestorePage};
use waggle_domain::state::tables::Row;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::redaction::{ImportRedactor, Pass, Texts};
use waggle_proto::log::{decode_restore_page, encode_restore_page, encode_row};
use waggle_proto::wire::restore_tenant_reply::Missing;
use waggle_proto::wire::restore_tenant_request::Action;
use waggle_proto::wire::{RestoreTenantReply, RestoreTenantRequest};

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::erased_texts;
use crate::guards::redaction::with_pass;
use crate::jobs::trash::{command, state};

/// Live items that one call checks for being later than the backup.
const LIVE_MAX: usize = 4_000;
/// Records of erasures in one reply.
const ERASURES_MAX: usize = 5_000;

pub(super) async fn handle(call: &Call, request: RestoreTenantRequest) -> Result<RestoreTenantReply, CallError> {
    let (list, keeps_later, action) = (request.list, request.keeps_later, request.action());
    let (step, mut reply) = match action {
        Action::Status => (None, RestoreTenantReply::default()),
        Action::Erasures => (
            None,
            erasures(call, request.resume.as_deref().and_then(RemovalKey::from_bytes)).await?,
        ),
        Action::Begin => (Some(RecoveryStep::Begin(list)), RestoreTenantReply::default()),
        Action::Switch => (
            Some(RecoveryStep::Switch { list, keeps_later }),
            RestoreTenantReply::default(),
        ),
        Action::Screen | Action::Compare | Action::Stage => {
            let decoded = decode_restore_page(&request.page);
            let mut page = decoded.map_err(|why| CallError::invalid("page", why.to_string()))?;
            // At once and for good, like an erasure: undoing the restore must not unmask a text.
            if let Some(records) = page.erased_texts.take_if(|_| action == Action::Stage) {
                erased_texts::adopt(call, records, false).await?;
            }
            let (differences, reply) = call
                .read(move |engine, rows| compare(engine, rows, &request, page))
                .await?;
            (
                (action == Action::Stage && !differences.is_empty()).then_some(RecoveryStep::Stage(list, differences)),
                reply,
            )
        }
    };
    if let Some(step) = step {
        call.propose(command(&call.tenant, step)).await?;
    }
    let (state, erasures) = state(&call.engine, call.shard, &call.tenant).await?;
    (reply.is_switching, reply.undo, reply.erasures) =
        (state.switching.is_some(), state.undo.map(|(list, _)| list), erasures);
    Ok(reply)
}

/// Unlike other reads, it works for a deleted tenant.
async fn erasures(call: &Call, from: Option<RemovalKey>) -> Result<RestoreTenantReply, CallError> {
    let tenant = call.tenant.clone();
    let read = call.engine.few_rows(call.shard, move |_, tables| {
        let rows = TenantRows::new(tables, &tenant);
        let (records, next) = rows.erasure_records(from, ERASURES_MAX);
        let encoded = |record| encode_row(&Row::Removal(Box::new(RemovalRow::Erasure(record))));
        RestoreTenantReply {
            erasure_records: records.into_iter().map(encoded).collect(),
            resume: next.map(RemovalKey::to_bytes),
            is_deleted: rows.policy_view().settings.tenant.is_deleted(),
            ..RestoreTenantReply::default()
        }
    });
    read.await
}

fn compare(
    engine: &Engine,
    rows: TenantRows<'_>,
    request: &RestoreTenantRequest,
    mut page: RestorePage,
) -> Result<(Vec<Difference>, RestoreTenantReply), CallError> {
    let (mut reply, mut differences) = (RestoreTenantReply::default(), Vec::new());
    if request.action() != Action::Screen && !request.keeps_later {
        let resume = request
            .resume
            .as_ref()
            .map(|id| waggle_proto::wire::memory_id("resume", id))
            .transpose()?;
        let staging = rows.removal_state().staging.filter(|(list, _)| *list == request.list);
        let began = staging.map_or(rows.last_stamp().wall, |(_, since)| since);
        let (removals, next) = later(rows, &page, resume.map(ErasedId::from), began, LIVE_MAX);
        (differences, reply.resume) = (removals, next.map(|id| id.bytes().to_vec()));
    }
    if request.resume.is_some() {
        page.contents.clear();
    }
    let [here, at_peers] =
        [request.searched_at, request.peer_searched_at].map(|at| at.filter(|at| *at > 0).map(Millis));
    let screened = match request.searched_at {
        Some(_) => screen_since(rows, &mut page, here, at_peers),
        None => screen(rows, &mut page),
    };
    for (is_erased, items) in [(true, screened.erased), (false, screened.unsearched)] {
        let record = |kind| {
            if kind == RemovedKind::Turn {
                "transcript"
            } else {
                "node"
            }
        };
        reply.missing.extend(items.into_iter().map(|(kind, id)| Missing {
            record: record(kind).to_owned(),
            id: id.bytes().to_vec(),
            is_erased,
            is_peers: false,
        }));
    }
    reply.counts.insert("trimmed".to_owned(), screened.trimmed);
    if request.action() == Action::Screen {
        if let Some(records) = &mut page.erased_texts {
            records.retain(|record| rows.lacks_erased_text(record));
            let mut own = rows.erased_texts();
            own.retain(|record| records.iter().all(|other| other.id != record.id));
            records.extend(own);
        }
        reply.page = encode_restore_page(&page);
        return Ok((Vec::new(), reply));
    }
    let mut staged = Vec::new();
    with_pass(engine, &rows.policy_view(), Texts::Restored, |pass| {
        for difference in differences.into_iter().chain(std::mem::take(&mut page.contents)) {
            let counted = counted_as(rows, &difference);
            let id = difference.id().bytes().to_vec();
            let absent = match &difference {
                Difference::Put(Record::Memory(record), _) if rows.resolved(record.memory.id).is_none() => Some("node"),
                Difference::Put(Record::Turn(turn, _), _) if rows.turn_row(turn.id).is_none() => Some("transcript"),
                _ => None,
            };
            let mut left = effective(rows, difference, request.keeps_later);
            if left.is_none()
                && let Some(record) = absent
            {
                reply.missing.push(Missing {
                    record: record.to_owned(),
                    id,
                    is_erased: false,
                    is_peers: true,
                });
                continue;
            }
            if let Some(difference) = &mut left {
                prepare(engine, pass, &page.projects, difference)?;
            }
            if let Some((changed, unchanged)) = counted
                && let Some(name) = left.as_ref().map(|_| changed).or(unchanged)
            {
                *reply.counts.entry(name.to_owned()).or_default() += 1;
            }
            staged.extend(left);
        }
        Ok((staged, reply))
    })
}

/// The names of the report's counts for a difference that changes something, and for one that does not.
fn counted_as(rows: TenantRows<'_>, difference: &Difference) -> Option<(&'static str, Option<&'static str>)> {
    Some(match difference {
        Difference::Put(Record::Memory(record), _) => (
            if rows.memory(record.memory.id).is_some() {
                "nodes_updated"
            } else {
                "nodes_created"
            },
            Some("nodes_unchanged"),
        ),
        Difference::Put(Record::Link(link), _) => (
            if rows.link(link.id).is_some() {
                "edges_updated"
            } else {
                "edges_created"
            },
            Some("edges_unchanged"),
        ),
        Difference::Put(Record::Turn(..), _) => ("transcripts_created", None),
        Difference::Put(Record::Session(session), _)
            if rows
                .session(
                    &waggle_domain::base::scope::name_key(&session.project),
                    &session.session_id,
                )
                .is_none() =>
        {
            ("sessions_created", None)
        }
        Difference::Put(Record::Tombstone(..), _) => ("tombstones_created", None),
        Difference::Remove(RemovedKind::Memory, _) => ("later_nodes_deleted", Some("later_kept_for_peers")),
        Difference::Remove(RemovedKind::Link, _) => ("later_edges_deleted", Some("later_kept_for_peers")),
        Difference::Remove(..) => ("later_transcripts_deleted", Some("later_kept_for_peers")),
        Difference::Put(..)
        | Difference::Version(..)
        | Difference::Hide(_)
        | Difference::HideSpans(_)
        | Difference::Section(_) => return None,
    })
}

/// Applies today's redaction rules, and drops a vector that no longer fits its text or the cluster's model.
pub(super) fn prepare(
    engine: &Engine,
    pass: &mut Pass<'_>,
    projects: &BTreeMap<MemoryId, String>,
    difference: &mut Difference,
) -> Result<(), CallError> {
    let masked = pass.masked();
    let project = |id: &MemoryId| projects.get(id).map_or("", String::as_str);
    match difference {
        Difference::Remove(..) | Difference::Hide(_) | Difference::HideSpans(_) | Difference::Section(_) => {}
        Difference::Version(id, version) => {
            let mut stored = version.stored_tags();
            for text in [&mut version.label, &mut version.content, &mut version.note]
                .into_iter()
                .chain(&mut stored)
            {
                extension::edit_text(text, |text| pass.text(project(id), "version", text))?;
            }
            version.set_stored_tags(stored);
        }
        Difference::Put(record, vector) => {
            ImportRedactor::default().redact(pass, record, &|id| projects.get(&id).cloned())?;
            let is_masked = pass.masked() > masked;
            vector.take_if(|vector| is_masked || vector.model != engine.embedder.model());
            match record {
                Record::Memory(record) if is_masked => crate::rpc::statements::read_again(record),
                Record::Turn(_, message) if is_masked => *message = None,
                // They are pieces of words, which no rule would recognise.
                Record::Link(link) if [link.source, link.target].iter().any(|end| pass.covers(project(end))) => {
                    link.shared_terms.clear()
                }
                _ => {}
            }
        }
    }
    Ok(())
}
