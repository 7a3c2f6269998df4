//! All records of a scope, from one view of the tables: what is written meanwhile does not show. The view is held for as
//! long as the stream lasts, so streams have an end in time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use waggle_domain::base::id::{MemoryId, TenantId, TurnId};
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::graph::record::Record;
use waggle_domain::query::export::{Export, ExportKinds, ExportScope};
use waggle_domain::state::moving::Access;
use waggle_domain::state::outcome::Rejection;
use waggle_domain::state::tables::typed::{self, Restricted, TenantRows};
use waggle_language::deleted::{blank_for_export, mark_for_export};
use waggle_language::extract::RULES_VERSION;
use waggle_proto::log::{encode_erased_texts, encode_record};
use waggle_proto::wire::{self, ExportHead, ExportPage, ExportRequest, ExportSelection, ReadPoint};
use waggle_recall::turns;

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;
use crate::rpc::transcripts::turn_id;

/// Longest export. A view that is held keeps every row that was replaced since.
const EXPORT_TIME_MAX: Duration = Duration::from_secs(600);
/// Size of a page, but for one record more.
const PAGE_BYTES: usize = 512 * 1024;
/// Most bytes of one record; more go into further records.
const RECORD_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Pages that wait for the reader.
const PAGES_AHEAD: usize = 4;
/// Most items of a selection, which are read at once.
const SELECTED_MAX: usize = 10_000;

type Page = Result<ExportPage, Status>;

pub(super) async fn handle(engine: &Arc<Engine>, request: ExportRequest) -> Result<ReceiverStream<Page>, CallError> {
    let call = Call::new(engine, request.context)?;
    let scope = wire::scope_of(request.scope)?;
    let selection = request.selection.map(Selection::read).transpose()?;
    let place = engine.exports.enter(call.tenant.as_str()).map_err(|full| {
        CallError::unavailable(
            format!("exports on this node: {full}; try again"),
            Duration::from_secs(2),
        )
    })?;
    call.linearize().await?;
    let (pages, reader) = mpsc::channel(PAGES_AHEAD);
    let (engine, runtime) = (Arc::clone(engine), Handle::current());
    let job = Job {
        shard: call.shard,
        tenant: call.tenant.clone(),
        call,
        scope: ExportScope {
            project: scope.project,
            agent_id: scope.agent_id,
            session_id: scope.session_id,
        },
        kinds: ExportKinds {
            transcripts: request.transcripts,
            graph: request.graph,
            tombstones: request.tombstones,
        },
        selection,
        is_administrator: request.is_administrator,
    };
    // Not awaited: it ends with its reader, or at the end of its time.
    tokio::task::spawn_blocking(move || {
        let _place = place;
        let sent = Sender {
            pages,
            runtime,
            started: engine.clock.monotonic(),
            engine: &engine,
        };
        job.run(&engine, &sent);
    });
    Ok(ReceiverStream::new(reader))
}

struct Job {
    shard: ShardId,
    tenant: TenantId,
    call: Call,
    scope: ExportScope,
    kinds: ExportKinds,
    selection: Option<Selection>,
    is_administrator: bool,
}

struct Selection {
    memories: BTreeSet<MemoryId>,
    turns: BTreeSet<TurnId>,
}

impl Selection {
    fn read(asked: ExportSelection) -> Result<Self, CallError> {
        if asked.memory_ids.len() + asked.turn_ids.len() > SELECTED_MAX {
            return Err(CallError::invalid(
                "selection",
                format!("an export selects at most {SELECTED_MAX} items"),
            ));
        }
        let memory = |id: &Vec<u8>| wire::memory_id("memory_ids", id);
        let turn = |id: &Vec<u8>| turn_id("turn_ids", id);
        Ok(Self {
            memories: asked.memory_ids.iter().map(memory).collect::<Result<_, _>>()?,
            turns: asked.turn_ids.iter().map(turn).collect::<Result<_, _>>()?,
        })
    }
}

/// The reader went away, or the time is over.
struct Stopped;

impl Job {
    /// Whether an administrator who is confined to no project exports the whole tenant.
    fn is_of_everything(&self) -> bool {
        let ExportScope {
            project,
            agent_id,
            session_id,
        } = &self.scope;
        let is_whole = project.is_empty() && agent_id.is_empty() && session_id.is_empty() && self.selection.is_none();
        is_whole && self.kinds.tombstones && self.is_administrator && self.call.rights.permissions.is_none()
    }

    fn run(self, engine: &Engine, pages: &Sender<'_>) {
        let view = engine.database.view(self.shard);
        let refused = match typed::access(&view, &self.tenant) {
            Access::Open | Access::Noted(_) | Access::ReadOnly => TenantRows::new(&view, &self.tenant)
                .is_switching()
                .then_some(Rejection::ShardMoving),
            Access::Closed => Some(Rejection::ShardMoving),
            Access::Elsewhere(owner) => Some(Rejection::WrongShard { owner }),
        };
        if let Some(refused) = refused {
            let _ = pages.send(Err(CallError::from(refused).into()));
            return;
        }
        let applied_index = match engine.applied_index(self.shard) {
            Ok(applied_index) => applied_index,
            Err(error) => {
                let _ = pages.send(Err(error.into()));
                return;
            }
        };
        let read_at = ReadPoint {
            shard: self.shard.0,
            applied_index,
            stamp: typed::last_stamp(&view).wall.0,
        };
        let all = TenantRows::new(&view, &self.tenant);
        let has_erased_texts = self.is_of_everything();
        let erased_texts = if has_erased_texts {
            all.erased_texts()
        } else {
            Vec::new()
        };
        let mut page = ExportPage {
            head: Some(ExportHead {
                read_at: Some(read_at),
                embedding_model: engine.embedder.model().to_owned(),
                rules_version: RULES_VERSION,
                erased_texts: encode_erased_texts(&erased_texts),
            }),
            ..ExportPage::default()
        };
        let mut bytes = 0;
        let permissions = self.call.view(all);
        let restricted = permissions.as_ref().map(|rules| Restricted::new(all, rules));
        let rows = restricted.as_ref().map_or(all, |restricted| restricted.rows());
        let mut records = Export::new(rows, self.scope, self.kinds);
        if let Some(selection) = &self.selection {
            records = records.select(&selection.memories, &selection.turns);
        }
        for mut record in records.flat_map(in_parts) {
            match &mut record {
                // The key of a restore reads a backup.
                Record::Turn(turn, _) if self.call.rights.viewer.is_privileged => mark_for_export(rows, turn),
                _ if self.call.rights.viewer.is_privileged => {}
                record => hide_words(rows, record, self.is_administrator),
            }
            // A tombstone that may be a section's makes pages wait in the next tenant. The record protects them better.
            if let Record::Tombstone(id, tombstone) = &mut record
                && has_erased_texts
                && all.is_erased_on_record(*id)
                && !all.has_flag(RemovalFlag::Deleted(*id))
            {
                tombstone.of = None;
            }
            let encoded = encode_record(&record);
            bytes += encoded.len();
            page.records.push(encoded);
            if bytes < PAGE_BYTES {
                continue;
            }
            // No page leaves that rests on a row that could not be read.
            let full = checked(&view, std::mem::take(&mut page));
            let failed = full.is_err();
            if pages.send(full).is_err() || failed {
                return;
            }
            bytes = 0;
        }
        page.last = true;
        let _ = pages.send(checked(&view, page));
    }
}

/// A hash lets its reader test guesses of the hidden words. An administrator gets it, so that a tenant which imports the file does not
/// store the same message or note again.
fn hide_words(rows: TenantRows<'_>, record: &mut Record, keeps_hashes: bool) {
    match record {
        Record::Session(session) => session.title = turns::title(rows, session),
        Record::Turn(turn, message) => {
            if blank_for_export(rows, turn) && !keeps_hashes {
                *message = None;
            }
        }
        Record::Memory(record) => {
            for (number, evidence) in std::mem::take(&mut record.evidence) {
                record.evidence.push((number, turns::blank_quote(rows, evidence)));
            }
        }
        Record::Tombstone(_, tombstone) => {
            if let Some(erased) = tombstone.of.as_mut().filter(|_| !keeps_hashes) {
                erased.content_hash = Default::default();
            }
        }
        Record::Link(_) | Record::Redirect(_) => {}
    }
}

fn in_parts(record: Record) -> Vec<Record> {
    match record {
        Record::Memory(record) => {
            let parts = record.split(RECORD_BYTES_MAX).into_iter();
            parts.map(|part| Record::Memory(Box::new(part))).collect()
        }
        other => vec![other],
    }
}

fn checked(view: &waggle_store::ShardView<'_>, page: ExportPage) -> Page {
    match view.check() {
        Ok(()) => Ok(page),
        Err(fault) => Err(CallError::unreadable("read rows for an export", &fault).into()),
    }
}

struct Sender<'a> {
    pages: mpsc::Sender<Page>,
    runtime: Handle,
    started: Duration,
    engine: &'a Engine,
}

impl Sender<'_> {
    fn send(&self, page: Page) -> Result<(), Stopped> {
        let spent = self.engine.clock.monotonic().saturating_sub(self.started);
        let left = EXPORT_TIME_MAX.saturating_sub(spent);
        let sent = self.runtime.block_on(tokio::time::timeout(left, self.pages.send(page)));
        match sent {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(Stopped),
        }
    }
}
