//! From a file to the node's stream of records: first the whole file is verified, then it is read again and sent.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::Stream;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Request;
use waggle_domain::cluster::meta::KeyScopes;
use waggle_domain::governance::erasure::text::ErasedText;
use waggle_domain::governance::repositories::is_shared_name;
use waggle_domain::graph::record::Record;
use waggle_formats::abhi::{self, Importer, Loss};
use waggle_formats::error::ReadError;
use waggle_formats::{backup, waggle_json};
use waggle_proto::log::{encode_erased_texts, encode_record};
use waggle_proto::wire::import_head::Strategy;
use waggle_proto::wire::{ImportHead, ImportPart, ImportReply};

use super::source::Source;
use crate::auth::Caller;
use crate::fault::Fault;
use crate::route::Call;
use crate::state::App;

/// Bytes of records sent at once.
const PART_BYTES: usize = 512 * 1024;
/// Most bytes of one record as it is sent; a larger memory goes in parts.
const RECORD_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Parts that wait for the node.
const PARTS_AHEAD: usize = 4;
const LAST_MOMENTS: Duration = Duration::from_secs(1);
/// As many bytes tell every format.
const BEGINNING_BYTES: u64 = 4096;

/// What is imported, and how.
#[derive(Clone, Debug)]
pub(crate) struct Import {
    pub(crate) source: Source,
    pub(crate) strategy: Strategy,
    /// Present: everything goes into this project.
    pub(crate) project: Option<String>,
    pub(crate) allow_dangling: bool,
    pub(crate) dry_run: bool,
    pub(crate) undelete: bool,
    pub(crate) accepts_unsearched: bool,
    pub(crate) per_user: bool,
    /// For what a file of Waggle's does not say.
    pub(crate) importer: Importer,
}

/// What an import did.
pub(crate) struct Done {
    pub(crate) format: &'static str,
    pub(crate) hash_verified: bool,
    pub(crate) dangling_dropped: u64,
    pub(crate) losses: Vec<Loss>,
    pub(crate) loss_count: u64,
    /// The shared projects that the file names.
    pub(crate) projects: Vec<String>,
    pub(crate) reply: ImportReply,
}

/// Formats that are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FileFormat {
    Backup,
    Abhi,
    Waggle,
}

impl FileFormat {
    const fn word(self) -> &'static str {
        match self {
            Self::Backup => "json",
            Self::Abhi => "abhi",
            Self::Waggle => "waggle_json",
        }
    }

    fn detect(beginning: &[u8]) -> Result<Self, Fault> {
        if beginning.starts_with(&abhi::MAGIC) || beginning.starts_with(b"PK") {
            return Ok(Self::Abhi);
        }
        let text = String::from_utf8_lossy(beginning);
        if let Some(members) = text.trim_start_matches('\u{feff}').trim_start().strip_prefix('{') {
            // Only ours begin with their format. Its name alone may stand in any text of a file of Waggle's.
            let is_ours = members.trim_start().starts_with("\"format\"");
            return Ok(if is_ours { Self::Backup } else { Self::Waggle });
        }
        Err(Fault::new(
            "validation_failed",
            "the file format is not supported; send a backup (JSON or .abhi) from export_graph_backup",
        )
        .with_field("content"))
    }
}

/// Without personal projects and end users. Their names go to the node in one message.
const FILE_PROJECTS_MAX: usize = 50_000;
/// Of those, in a report.
const NAMED_PROJECTS_MAX: usize = 1_000;

/// What was found out about a file before anything is sent.
struct Verified {
    format: FileFormat,
    is_ours: bool,
    erased_texts: Vec<ErasedText>,
    hash_verified: bool,
    dangling_dropped: u64,
    losses: Vec<Loss>,
    loss_count: u64,
}

/// Verifies a file and has the node take it in.
pub(crate) async fn run(app: &Arc<App>, caller: &Caller, call: &Call, import: &Import) -> Result<Done, Fault> {
    // Whoever gave up waiting is told why; the thread reads the file to its end, which has a limit.
    let verifying = blocking({
        let (app, import) = (Arc::clone(app), import.clone());
        let tenant = caller.tenant.clone();
        move || {
            let mut projects = BTreeSet::new();
            let mut see = |record: &Record| {
                if let Some(name) = record.project().filter(|name| is_shared_name(name))
                    && projects.len() <= FILE_PROJECTS_MAX
                {
                    projects.insert(name.to_owned());
                }
            };
            Ok((verify(&app, &import, tenant.as_str(), &mut see)?, projects))
        }
    });
    let (verified, projects) = tokio::time::timeout_at(call.deadline, verifying)
        .await
        .map_err(|_| too_long())??;
    if projects.len() > FILE_PROJECTS_MAX {
        let why = format!("the file has more than {FILE_PROJECTS_MAX} projects; export and import them in parts");
        return Err(Fault::validation("content", why));
    }
    let is_admin = caller.scopes.contains(KeyScopes::ADMIN_WRITE);
    // A record masks its text in every project, so not everybody may add one. The file's pages would be unprotected without them.
    if !verified.erased_texts.is_empty() && !is_admin && !verified.is_ours {
        let what = "the file has another cluster's records of erased texts, which only an administrator can import";
        return Err(Fault::new("authorization_failed", what));
    }
    let head = ImportHead {
        erased_texts: encode_erased_texts(&verified.erased_texts),
        projects: projects.into_iter().collect(),
        context: None,
        strategy: import.strategy.into(),
        project: import.project.clone(),
        keep_authors: is_admin || verified.is_ours,
        overwrite_newer: is_admin,
        allow_dangling: import.allow_dangling,
        dry_run: import.dry_run,
        undelete: import.undelete,
        accept_unsearched: import.accepts_unsearched,
        per_user: import.per_user,
    };
    let format = verified.format;
    let reply = app
        .cluster
        .transfer(caller, call, |mut client, context, left| {
            let head = ImportHead {
                context: Some(context),
                ..head.clone()
            };
            let mut request = Request::new(parts(import.clone(), format, head));
            request.set_timeout(left);
            async move { client.import(request).await }
        })
        .await;
    let mut projects = head.projects;
    projects.truncate(NAMED_PROJECTS_MAX);
    let reply = match reply {
        Err(fault) if is_late(call, &fault) => return Err(too_long()),
        // The importer is to choose who reads each, and needs their names for that.
        Err(fault) if fault.code == "repository_not_listed" => {
            return Err(fault.with_details(&serde_json::json!({"projects": projects})));
        }
        reply => reply?,
    };
    Ok(Done {
        projects,
        format: format.word(),
        hash_verified: verified.hash_verified,
        dangling_dropped: verified.dangling_dropped.saturating_add(reply.dangling_dropped),
        losses: verified.losses,
        loss_count: verified.loss_count,
        reply,
    })
}

/// Whether a call failed because its time was up. A node is not asked again in the last moments of a call.
pub(crate) fn is_late(call: &Call, fault: &Fault) -> bool {
    fault.status == 503 && Instant::now() + LAST_MOMENTS >= call.deadline
}

pub(crate) fn too_long() -> Fault {
    Fault::unavailable(
        "the import exceeds this call's timeout; send the file to POST /api/graph/import, which has a longer one, or \
         in parts. Imported records stay, and a retry resumes from there",
        Duration::from_secs(5),
    )
}

/// Runs something that blocks.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Fault> + Send + 'static,
) -> Result<T, Fault> {
    match tokio::task::spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) => {
            tracing::error!(%error, "a transfer panicked");
            Err(Fault::internal())
        }
    }
}

fn verify(app: &App, import: &Import, tenant: &str, see: &mut dyn FnMut(&Record)) -> Result<Verified, Fault> {
    let signing = &app.transfer.signing;
    let format = FileFormat::detect(&import.source.beginning(BEGINNING_BYTES)?)?;
    let options = backup::Options {
        allow_dangling: import.allow_dangling,
    };
    match format {
        FileFormat::Backup => {
            let (header, summary) =
                backup::verify_each(import.source.open()?, options, see).map_err(|error| fault_of(&error))?;
            Ok(Verified {
                format,
                is_ours: summary.is_signed_by(|key| signing.vouches_for(key, &header.tenant_id, tenant)),
                erased_texts: header.erased_texts,
                hash_verified: true,
                dangling_dropped: summary.dangling_dropped,
                losses: Vec::new(),
                loss_count: 0,
            })
        }
        FileFormat::Abhi => {
            let mut reader = abhi::Reader::open(import.source.open()?, None).map_err(|error| fault_of(&error))?;
            let is_ours = reader.is_signed_by(|key| signing.vouches_for(key, reader.tenant(), tenant));
            let report = reader.records(&import.importer, import.allow_dangling, |record| {
                see(&record);
                Ok::<(), Fault>(())
            })?;
            Ok(Verified {
                format,
                is_ours,
                erased_texts: reader.erased_texts()?,
                hash_verified: true,
                dangling_dropped: report.changes.dangling_dropped,
                losses: report.losses,
                loss_count: report.loss_count,
            })
        }
        FileFormat::Waggle => {
            let mut reader = waggle_json::Reader::open(import.source.open()?).map_err(|error| fault_of(&error))?;
            let report = reader.records(&import.importer, import.allow_dangling, |record| {
                see(&record);
                Ok::<(), Fault>(())
            })?;
            Ok(Verified {
                format,
                is_ours: false,
                erased_texts: Vec::new(),
                hash_verified: false,
                dangling_dropped: report.changes.dangling_dropped,
                losses: report.losses,
                loss_count: report.loss_count,
            })
        }
    }
}

impl From<ReadError> for Fault {
    fn from(error: ReadError) -> Self {
        fault_of(&error)
    }
}

/// The parts of one attempt. The file is read on a thread of its own, which ends with the stream.
fn parts(import: Import, format: FileFormat, head: ImportHead) -> impl Stream<Item = ImportPart> + Send + 'static {
    let (sender, receiver) = mpsc::channel(PARTS_AHEAD);
    let runtime = Handle::current();
    // Not awaited: without a reader, sending fails and the thread ends.
    tokio::task::spawn_blocking(move || {
        let mut sending = Sending {
            sender,
            runtime,
            part: ImportPart {
                head: Some(head),
                ..ImportPart::default()
            },
            bytes: 0,
        };
        let sent = match format {
            FileFormat::Backup => send_backup(&import, &mut sending),
            FileFormat::Abhi => send_abhi(&import, &mut sending),
            FileFormat::Waggle => send_waggle(&import, &mut sending),
        };
        // A file that fails now was verified before; without a last part the node refuses the rest.
        match sent {
            Ok(()) => sending.finish(),
            Err(fault) => tracing::warn!(code = fault.code, "an import was interrupted while being read"),
        }
    });
    ReceiverStream::new(receiver)
}

/// Sends a few records that are in memory.
pub(crate) async fn send_records(
    app: &App,
    caller: &Caller,
    call: &Call,
    head: ImportHead,
    records: Vec<Record>,
) -> Result<ImportReply, Fault> {
    let records: Vec<Vec<u8>> = records.iter().map(encode_record).collect();
    app.cluster
        .transfer(caller, call, |mut client, context, left| {
            let part = ImportPart {
                head: Some(ImportHead {
                    context: Some(context),
                    ..head.clone()
                }),
                records: records.clone(),
                last: true,
            };
            let mut request = Request::new(futures::stream::once(std::future::ready(part)));
            request.set_timeout(left);
            async move { client.import(request).await }
        })
        .await
}

fn send_backup(import: &Import, sending: &mut Sending) -> Result<(), Fault> {
    let options = backup::Options {
        allow_dangling: import.allow_dangling,
    };
    let mut reader = backup::Reader::open(import.source.open()?, options).map_err(|error| fault_of(&error))?;
    while let Some(record) = reader.next_record().map_err(|error| fault_of(&error))? {
        sending.send(record)?;
    }
    Ok(())
}

fn send_abhi(import: &Import, sending: &mut Sending) -> Result<(), Fault> {
    let mut reader = abhi::Reader::open(import.source.open()?, None).map_err(|error| fault_of(&error))?;
    reader
        .records(&import.importer, import.allow_dangling, |record| sending.send(record))
        .map(|_| ())
}

fn send_waggle(import: &Import, sending: &mut Sending) -> Result<(), Fault> {
    let mut reader = waggle_json::Reader::open(import.source.open()?).map_err(|error| fault_of(&error))?;
    reader
        .records(&import.importer, import.allow_dangling, |record| sending.send(record))
        .map(|_| ())
}

struct Sending {
    sender: mpsc::Sender<ImportPart>,
    runtime: Handle,
    part: ImportPart,
    bytes: usize,
}

impl Sending {
    fn send(&mut self, record: Record) -> Result<(), Fault> {
        let records = match record {
            Record::Memory(record) => record
                .split(RECORD_BYTES_MAX)
                .into_iter()
                .map(|part| Record::Memory(Box::new(part)))
                .collect(),
            other => vec![other],
        };
        for record in records {
            let encoded = encode_record(&record);
            self.bytes += encoded.len();
            self.part.records.push(encoded);
            if self.bytes >= PART_BYTES {
                self.flush()?;
            }
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), Fault> {
        self.bytes = 0;
        let part = std::mem::take(&mut self.part);
        self.runtime
            .block_on(self.sender.send(part))
            .map_err(|_| Fault::internal())
    }

    fn finish(mut self) {
        self.part.last = true;
        // Nobody waits any more when the call was given up.
        let _ = self.flush();
    }
}

/// What is wrong with a file, as its importer is told.
pub(crate) fn fault_of(error: &ReadError) -> Fault {
    match error {
        ReadError::Io(_) => super::uploads::gone(),
        other => Fault::new(other.code(), other.to_string()).with_field("content"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_format_is_known_by_what_stands_first() {
        for (beginning, format) in [
            ("PK\u{3}\u{4}", Some(FileFormat::Abhi)),
            (r#" { "format" : "waggle-cluster-backup""#, Some(FileFormat::Backup)),
            (r#"{"schema_version":7,"nodes":["#, Some(FileFormat::Waggle)),
            // Its name in a text is no format.
            (r#"{"tenant_id":"waggle-cluster-backup","#, Some(FileFormat::Waggle)),
            ("# A note", None),
        ] {
            assert_eq!(FileFormat::detect(beginning.as_bytes()).ok(), format, "{beginning}");
        }
    }
}
