//! Records to take in. What fits into one command is all or nothing; a longer import goes on command by command, and its
//! repetition goes on where it ended, because what is there already stays as it is.

mod batch;
mod erased;
mod records;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use waggle_domain::apply::apply;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::graph::record::Record;
use waggle_domain::state::command::{Command, Entry, TenantCommand};
use waggle_domain::state::import::{ConflictReason, ImportRecords, Imported, RecordKind};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::typed;
use waggle_formats::redaction::{ErasedTexts, Texts};
use waggle_proto::log::{decode_erased_texts, encode_record};
use waggle_proto::rpc::Streaming;
use waggle_proto::wire::{self, ImportCount, ImportHead, ImportPart, ImportReply, RenamedMemory};

use crate::call::{Call, Written};
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::{erased_texts, redaction};
use batch::Batch;
use erased::LeftOut;
use records::{Origin, Reader};

/// Most records of an import that is only tried out: all of them are held until its end.
const TRIED_RECORDS_MAX: usize = 100_000;
/// Most bytes of those.
const TRIED_BYTES_MAX: usize = 128 * 1024 * 1024;
/// Attempts of one command against a busy shard, with pauses of up to [`PAUSE_MAX`].
const ATTEMPTS_MAX: usize = 30;
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// Most renamed memories in an answer.
const RENAMED_MAX: usize = 1_000;

/// Gives the shard that was written to as well.
pub(super) async fn handle(
    engine: &Arc<Engine>,
    mut parts: Streaming<ImportPart>,
) -> Result<(ShardId, ImportReply), CallError> {
    let first = next(&mut parts)
        .await?
        .ok_or_else(|| CallError::invalid("head", "the stream of an import is empty"))?;
    let mut import = Import::begin(engine, &first)?;
    import.refuse_unlisted().await?;
    import.prepare_masking().await?;
    let mut part = Some(first);
    while let Some(found) = part {
        let taken = import.take(found.records).await;
        taken.map_err(|error| import.failed(error))?;
        if found.last {
            let reply = import.finish().await.map_err(|error| import.failed(error))?;
            return Ok((import.call.shard, reply));
        }
        part = next(&mut parts).await?;
    }
    Err(CallError::rejected(
        "validation_failed",
        "the record stream ended before its last part; retry the import",
    ))
}

/// Imports records that this node has read from the same tenant.
pub(in crate::rpc) async fn import_records(call: Call, records: Vec<Record>) -> Result<ImportReply, CallError> {
    let head = ImportHead {
        keep_authors: true,
        // Every erasure by text has searched them.
        accept_unsearched: true,
        ..ImportHead::default()
    };
    let mut import = Import::new(call, head, Origin::Tenant)?;
    import.take(records.iter().map(encode_record).collect()).await?;
    import.finish().await
}

/// People would not find such a project, because what they name and the list lacks is their personal memory.
fn not_listed(projects: &BTreeSet<String>) -> CallError {
    let names = Vec::from_iter(projects.iter().map(crate::federation::quoted)).join(" ");
    let what = format!(
        "the file has projects that your organisation has not listed; an administrator shares them with `waggle project add {names}`, \
         or --project imports everything into one project"
    );
    CallError::rejected("repository_not_listed", what)
}

async fn next(parts: &mut Streaming<ImportPart>) -> Result<Option<ImportPart>, CallError> {
    parts.message().await.map_err(|status| {
        CallError::rejected(
            "validation_failed",
            format!(
                "the record stream was interrupted: {}; retry the import",
                status.message()
            ),
        )
    })
}

struct Import {
    call: Call,
    head: ImportHead,
    reader: Arc<Reader>,
    batch: Batch,
    /// Commands of an import that is only tried out.
    tried: Vec<ImportRecords>,
    tried_bytes: usize,
    report: Imported,
    erased: LeftOut,
    erased_texts: Arc<ErasedTexts>,
    commands: u32,
    renamed: Vec<RenamedMemory>,
    with_private_text: u64,
    masked: u64,
}

impl Import {
    fn begin(engine: &Arc<Engine>, first: &ImportPart) -> Result<Self, CallError> {
        let head = first
            .head
            .clone()
            .ok_or_else(|| CallError::invalid("head", "is missing on the first part"))?;
        let call = Call::new(engine, head.context.clone())?;
        if call.rights.permissions.is_some() {
            return Err(crate::guards::permissions::needs_unrestricted());
        }
        Self::new(call, head, Origin::File)
    }

    fn new(call: Call, head: ImportHead, origin: Origin) -> Result<Self, CallError> {
        let reader = Reader::new(&head, &call.principal, &call.rights.viewer, origin)?;
        Ok(Self {
            batch: Batch::default(),
            tried: Vec::new(),
            tried_bytes: 0,
            report: Imported::default(),
            erased: LeftOut::default(),
            erased_texts: Arc::default(),
            commands: 0,
            renamed: Vec::new(),
            masked: 0,
            with_private_text: 0,
            reader: Arc::new(reader),
            head,
            call,
        })
    }

    /// Before any record is stored, because a retry with `--project` would find its ID taken.
    async fn refuse_unlisted(&mut self) -> Result<(), CallError> {
        let reader = Arc::clone(&self.reader);
        let mut names = BTreeSet::from_iter(std::mem::take(&mut self.head.projects));
        self.call.linearize().await?;
        let unlisted = self.call.read(move |_, rows| {
            let projects = rows.project_settings();
            names.retain(|name| reader.is_unlisted(rows, projects.list(), name));
            Ok(names)
        });
        let unlisted = unlisted.await?;
        if unlisted.is_empty() {
            return Ok(());
        }
        Err(not_listed(&unlisted))
    }

    /// Takes over the file's records of erased texts, and then reads all that the tenant has.
    async fn prepare_masking(&mut self) -> Result<(), CallError> {
        let decoded = decode_erased_texts(&self.head.erased_texts);
        let records = decoded.map_err(|bad| CallError::invalid("erased_texts", bad.to_string()))?;
        erased_texts::adopt(&self.call, records, self.head.dry_run).await?;
        self.erased_texts = erased_texts::load(&self.call, !self.head.dry_run).await?;
        Ok(())
    }

    /// Reads encoded records and proposes them whenever a command is full.
    async fn take(&mut self, encoded: Vec<Vec<u8>>) -> Result<(), CallError> {
        let (reader, renamed_room) = (Arc::clone(&self.reader), RENAMED_MAX.saturating_sub(self.renamed.len()));
        let policies = redaction::policies(&self.call).await?;
        let texts = if self.call.rights.viewer.is_privileged {
            Texts::Restored
        } else {
            Texts::New
        };
        let erased = Arc::clone(&self.erased_texts);
        let (read, private, changed) = self
            .call
            .read(move |engine, rows| {
                redaction::with_pass(engine, &policies, texts, |pass| {
                    pass.mask_erased(&erased, Millis(0));
                    let read = reader.read(rows, pass, encoded, renamed_room);
                    Ok((read, pass.private(), pass.masked()))
                })
            })
            .await?;
        // A refusal may show a match too, as when a placeholder makes a field too long.
        erased_texts::audit(&self.call, &self.erased_texts).await?;
        let read = read?;
        self.with_private_text += private as u64;
        self.masked += (changed - private) as u64;
        self.erased.report.turns.unchanged += read.present_turns;
        self.renamed.extend(read.renamed);
        for id in read.erased {
            self.erased.report.memories.unchanged += 1;
            self.erased
                .report
                .conflict(RecordKind::Memory, id.bytes(), ConflictReason::Erased, "");
        }
        for (record, bytes) in read.records {
            if self.batch.is_full_with(bytes) {
                self.flush(false).await?;
            }
            self.batch.push(record, bytes);
        }
        Ok(())
    }

    async fn finish(&mut self) -> Result<ImportReply, CallError> {
        self.flush(true).await?;
        if self.head.dry_run {
            self.report = self.try_out().await?;
        }
        self.report.add(std::mem::take(&mut self.erased.report));
        Ok(self.reply())
    }

    /// Proposes what has come so far.
    async fn flush(&mut self, is_last: bool) -> Result<(), CallError> {
        let records = self.batch.take(is_last);
        if !self.head.allow_dangling {
            let links = batch::ends_of_links(&records);
            let known = self.batch.known_memories();
            let dangling = self
                .call
                .read(move |_, rows| Ok(batch::dangling(rows, &links, &known)))
                .await?;
            batch::refuse_dangling(&dangling, self.commands)?;
        }
        self.call.linearize().await?;
        let mut erased = std::mem::take(&mut self.erased);
        let (records, erased) = self
            .call
            .read(move |_, rows| Ok((erased.filter(rows, records), erased)))
            .await?;
        self.erased = erased;
        let command = ImportRecords {
            tenant: self.call.tenant.clone(),
            strategy: self.reader.strategy(),
            await_vectors: self.call.engine.embedder.is_available(),
            records,
        };
        if self.head.dry_run {
            return self.keep(command);
        }
        // Only an import of one command has one outcome to keep under the request id.
        let whole = is_last && self.commands == 0;
        let call = if whole {
            self.call.clone()
        } else {
            self.call.without_request()
        };
        let written = self.proposed(&call, command).await?;
        let Outcome::Imported(imported) = written.outcome else {
            return Err(CallError::halted(
                "import records",
                &"the outcome is of another command",
            ));
        };
        self.report.add(*imported);
        self.commands = self.commands.saturating_add(1);
        Ok(())
    }

    fn failed(&self, error: CallError) -> CallError {
        if self.commands > 0 && !self.head.dry_run {
            error.after_a_part()
        } else {
            error
        }
    }

    /// Waits where the shard is busy: to refuse one command would mean to send the whole file again.
    async fn proposed(&self, call: &Call, command: ImportRecords) -> Result<Written, CallError> {
        let mut attempt = 0;
        loop {
            attempt += 1;
            let proposal = TenantCommand::ImportRecords(Box::new(command.clone()));
            let error = match call.propose(proposal).await {
                Ok(written) => return Ok(written),
                Err(error) => error,
            };
            match error.may_pass() {
                Some(after) if attempt < ATTEMPTS_MAX => {
                    tokio::time::sleep(after.clamp(PAUSE_MIN, PAUSE_MAX)).await;
                }
                _ => return Err(error),
            }
        }
    }

    fn keep(&mut self, command: ImportRecords) -> Result<(), CallError> {
        let count: usize = self.tried.iter().map(|command| command.records.len()).sum();
        self.tried_bytes = self.tried_bytes.saturating_add(self.batch.last_bytes());
        if count + command.records.len() > TRIED_RECORDS_MAX || self.tried_bytes > TRIED_BYTES_MAX {
            return Err(CallError::rejected(
                "limit_exceeded",
                format!(
                    "dry_run supports at most {TRIED_RECORDS_MAX} records and {} MiB; import without it, or in parts",
                    TRIED_BYTES_MAX >> 20
                ),
            ));
        }
        self.tried.push(command);
        self.commands = self.commands.saturating_add(1);
        Ok(())
    }

    /// Applies everything to a copy that is thrown away.
    async fn try_out(&mut self) -> Result<Imported, CallError> {
        self.call.linearize().await?;
        let commands = std::mem::take(&mut self.tried);
        let mut checked = Vec::new();
        for command in commands {
            let command = TenantCommand::ImportRecords(Box::new(command));
            crate::guards::viewer::authorize(&self.call, &command).await?;
            checked.push(Command::Tenant(command));
        }
        let (shard, principal) = (self.call.shard, self.call.principal.clone());
        self.call
            .engine
            .blocking(move |engine| {
                let tried = engine.database.read(shard, |tables| {
                    let mut overlay = engine.trial_copy(tables);
                    let mut report = Imported::default();
                    for command in checked {
                        let entry = Entry {
                            stamp: typed::last_stamp(&overlay).next(),
                            principal: principal.clone(),
                            request: None,
                            command,
                        };
                        match apply(&mut overlay, &entry).outcome {
                            Outcome::Imported(imported) => report.add(*imported),
                            Outcome::Rejected(rejection) => return Err(CallError::from(rejection)),
                            _ => {}
                        }
                    }
                    Ok(report)
                });
                match tried {
                    Ok(report) => report,
                    Err(fault) => Err(CallError::halted("dry-run an import", &fault)),
                }
            })
            .await
    }

    fn reply(&mut self) -> ImportReply {
        let count = |counted: waggle_domain::state::import::Counted| {
            Some(ImportCount {
                created: counted.created,
                updated: counted.updated,
                unchanged: counted.unchanged,
            })
        };
        let report = std::mem::take(&mut self.report);
        ImportReply {
            memories: count(report.memories),
            links: count(report.links),
            turns: count(report.turns),
            sessions: count(report.sessions),
            tombstones: count(report.tombstones),
            dangling_dropped: report.dangling,
            conflicts: report
                .conflicts
                .into_iter()
                .map(|conflict| wire::ImportConflict {
                    record: conflict.record.word().to_owned(),
                    id: conflict.id.to_vec(),
                    reason: conflict.why.word().to_owned(),
                    field: conflict.field,
                })
                .collect(),
            conflict_count: report.conflict_count,
            commands: self.commands,
            renamed: std::mem::take(&mut self.renamed),
            masked: self.masked,
            with_private_text: self.with_private_text,
        }
    }
}
