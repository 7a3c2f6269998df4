//! From encoded records to records that may be proposed: read, checked, and decided about.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use waggle_domain::base::id::{ErasedId, MemoryId, Principal};
use waggle_domain::base::owner::{end_user_prefix, person_of};
use waggle_domain::base::scope::{Scope, name_key};
use waggle_domain::governance::projects::List;
use waggle_domain::governance::repositories::{Repositories, is_shared_name};
use waggle_domain::governance::viewer::Viewer;
use waggle_domain::graph::deleted_source::DeletedSource;
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::record::Record;
use waggle_domain::query::erased::without_erased;
use waggle_domain::query::erasure::records::{is_unsearched, was_named};
use waggle_domain::query::undelete::Undelete;
use waggle_domain::state::handoff::content_of;
use waggle_domain::state::import::check::check;
use waggle_domain::state::import::prepare::Preparation;
use waggle_domain::state::import::{ImportStrategy, RecordKind, overwrites_newer};
use waggle_domain::state::outcome::Rejection;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::redaction::{ImportRedactor, Pass};
use waggle_language::deleted::{blank_for_export, deleted_spans, keep_for_import};
use waggle_proto::log::{decode_record, encode_record};
use waggle_proto::wire::import_head::Strategy;
use waggle_proto::wire::{ImportHead, RenamedMemory};

use crate::error::CallError;
use crate::error::wording::reworded;
use crate::guards::redaction::project_of;
use crate::rpc::statements::read_again;
use crate::rpc::store_memory::namespace_of;

/// Most bytes of one record in a command; a larger memory comes in several.
const RECORD_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The member of metadata that names an author who is not believed.
const CLAIMED_AUTHOR: &str = "claimed_author";

/// Where the records of an import come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    File,
    /// A move copies them, and has checked their projects.
    Tenant,
}

/// Reads the records of one import.
pub(super) struct Reader {
    preparation: Preparation,
    strategy: ImportStrategy,
    is_trusted: bool,
    keeps_namespaces: bool,
    guards_newer: bool,
    /// What a branch left out so far.
    left_out: Mutex<BTreeSet<ErasedId>>,
    redactor: Mutex<ImportRedactor>,
    undelete: Option<Mutex<Undelete>>,
    accepts_unsearched: bool,
    /// The memories that an erasure has named, whose later parts do not show it.
    named: Mutex<BTreeSet<MemoryId>>,
    importer: Arc<Viewer>,
    /// The importer has chosen that everything applies to every repository.
    is_for_all: bool,
    is_per_user: bool,
    /// No project was chosen for the file, so each of its projects must be listed.
    needs_listing: bool,
}

/// Records with their sizes.
pub(super) struct Read {
    pub(super) records: Vec<(Record, usize)>,
    /// Memories of a branch that were erased here, under the ids of the file: a branch revives nothing.
    pub(super) erased: Vec<MemoryId>,
    pub(super) renamed: Vec<RenamedMemory>,
    /// Turns with blanks for hidden words, which are stored here already.
    pub(super) present_turns: u64,
}

impl Reader {
    pub(super) fn new(
        head: &ImportHead,
        importer: &Principal,
        viewer: &Arc<Viewer>,
        origin: Origin,
    ) -> Result<Self, CallError> {
        if let Some(project) = &head.project
            && (project.len() > Scope::FIELD_BYTES_MAX || project.contains('\0'))
        {
            let why = format!("at most {} bytes, no NUL", Scope::FIELD_BYTES_MAX);
            return Err(CallError::invalid("project", why));
        }
        let (strategy, new_ids) = match head.strategy() {
            Strategy::Merge => (ImportStrategy::Merge, false),
            Strategy::SkipExisting => (ImportStrategy::SkipExisting, false),
            Strategy::Overwrite => (ImportStrategy::Overwrite, false),
            Strategy::Branch => (ImportStrategy::Merge, true),
        };
        if new_ids && head.project.as_deref().unwrap_or_default().trim().is_empty() {
            return Err(CallError::invalid("project", "a branch needs a project of its own"));
        }
        if new_ids && head.undelete {
            return Err(CallError::invalid(
                "undelete",
                "cannot be combined with the strategy branch",
            ));
        }
        Ok(Self {
            preparation: Preparation {
                author: (!head.keep_authors).then(|| importer.clone()),
                project: head.project.clone(),
                new_ids,
            },
            strategy,
            is_trusted: head.keep_authors,
            keeps_namespaces: head.keep_authors && head.project.is_none(),
            guards_newer: strategy == ImportStrategy::Overwrite && !head.overwrite_newer,
            left_out: Mutex::default(),
            redactor: Mutex::default(),
            accepts_unsearched: head.accept_unsearched,
            named: Mutex::default(),
            undelete: head.undelete.then(Mutex::default),
            importer: Arc::clone(viewer),
            is_per_user: head.per_user,
            needs_listing: origin == Origin::File && head.project.is_none() && !viewer.is_privileged,
            is_for_all: head.project.as_deref() == Some(""),
        })
    }

    pub(super) fn strategy(&self) -> ImportStrategy {
        self.strategy
    }

    pub(super) fn read(
        &self,
        rows: TenantRows<'_>,
        pass: &mut Pass<'_>,
        encoded: Vec<Vec<u8>>,
        renamed_max: usize,
    ) -> Result<Read, CallError> {
        let mut read = Read {
            records: Vec::with_capacity(encoded.len()),
            erased: Vec::new(),
            renamed: Vec::new(),
            present_turns: 0,
        };
        let list = rows.project_settings().list().to_stored();
        for bytes in encoded {
            let mut record = decode_record(&bytes)
                .map_err(|malformed| CallError::invalid("records", format!("a record cannot be read: {malformed}")))?;
            check(&record).map_err(|rejection| named(&record, rejection))?;
            if self.is_named(rows, &record, &mut read.erased) {
                continue;
            }
            if !self.accepts_unsearched && is_unsearched(rows, &record) {
                let why = "is needed: a peer was evicted from a project of this file, and an erasure by text could not search the file's \
                           older records. An administrator can pass --accept-unsearched, and then erase the text again";
                return Err(CallError::invalid("accept_unsearched", why));
            }
            if self.preparation.new_ids {
                blank_as_here(rows, &mut record);
            }
            let deleted_sources = match &mut record {
                Record::Turn(turn, _) => DeletedSource::detach(turn),
                _ => Vec::new(),
            };
            let undeleted = self
                .undelete
                .as_ref()
                .and_then(|state| state.lock().rename(rows, &mut record));
            if let Some((from, to)) = undeleted.filter(|_| read.renamed.len() < renamed_max) {
                read.renamed.push(RenamedMemory {
                    from: from.bytes().to_vec(),
                    to: to.bytes().to_vec(),
                });
            }
            let personal = Preparation {
                project: self.personal_project(&list, &record)?.or(self.users_project(&record)?),
                ..Preparation::default()
            };
            let moves = self.preparation.project.is_some() || personal.project.is_some();
            let Some(record) = self.still_known(rows, record, moves, &mut read.erased) else {
                continue;
            };
            if let Record::Memory(record) = &record
                && self.preparation.new_ids
                && read.renamed.len() < renamed_max
            {
                let (from, to) = (record.memory.id, self.preparation.new_memory_id(record.memory.id));
                read.renamed.push(RenamedMemory {
                    from: from.bytes().to_vec(),
                    to: to.bytes().to_vec(),
                });
            }
            let record = self.claimed(record)?;
            let Some(mut record) = self
                .preparation
                .prepare(record)
                .and_then(|record| personal.prepare(record))
            else {
                continue;
            };
            let has_blanks = deleted_sources.contains(&DeletedSource::Stored);
            if (has_blanks || !self.importer.is_privileged) && is_present(rows, &record, has_blanks) {
                read.present_turns += 1;
                continue;
            }
            let masked = pass.masked();
            self.redactor
                .lock()
                .redact(pass, &mut record, &|id| project_of(rows, id))?;
            if pass.masked() > masked {
                check(&record).map_err(|rejection| named(&record, rejection))?;
            }
            if let Record::Turn(turn, _) = &mut record {
                keep_for_import(turn, &deleted_sources, pass.masked() == masked);
            }
            for record in self.finished(rows, record, has_blanks && pass.masked() == masked)? {
                let bytes = encode_record(&record).len();
                read.records.push((record, bytes));
            }
        }
        Ok(read)
    }

    /// A service writes to any project that it names, so it may also import into one that is in use.
    pub(super) fn is_unlisted(&self, rows: TenantRows<'_>, list: &List, project: &str) -> bool {
        self.needs_listing
            && is_shared_name(project)
            && !list.admits(project)
            && (self.importer.person.is_some() || rows.project(project).is_none())
    }

    /// Where a person's record goes that was personal, or has no project that the tenant lists: into their personal memory.
    fn personal_project(&self, list: &Repositories, record: &Record) -> Result<Option<String>, CallError> {
        let Some(project) = record.project().filter(|_| !self.importer.is_privileged) else {
            return Ok(None);
        };
        let chosen = if self.is_for_all {
            Some("")
        } else {
            self.preparation.project.as_deref().filter(|_| !self.is_per_user)
        };
        match &self.importer.person {
            Some(person) => {
                let placed = list.imported(person, project, chosen);
                Ok((placed != chosen.unwrap_or(project)).then_some(placed))
            }
            None if person_of(&name_key(project)).is_some() => {
                let why =
                    "the file has somebody's personal memory, which only a credential with personal memory can import";
                Err(CallError::rejected("authorization_failed", why))
            }
            None => Ok(None),
        }
    }

    /// The project in which a record stays, if end users are kept apart.
    fn users_project(&self, record: &Record) -> Result<Option<String>, CallError> {
        let Some(project) = record.project().filter(|_| self.is_per_user) else {
            return Ok(None);
        };
        let application = name_key(self.preparation.project.as_deref().unwrap_or_default());
        let key = name_key(project);
        if key != application && !key.starts_with(&end_user_prefix(&application)) {
            let why = format!("the file has the project {project:?}, which is no end user of {application:?}");
            return Err(CallError::invalid("per_user", why));
        }
        Ok(Some(project.to_owned()))
    }

    /// Whether an erasure by author, session or project has named a part of the record, or took the end of a link.
    fn is_named(&self, rows: TenantRows<'_>, record: &Record, erased: &mut Vec<MemoryId>) -> bool {
        let mut named = self.named.lock();
        match record {
            Record::Memory(part) => {
                let id = part.memory.id;
                erased.extend((was_named(rows, record) && named.insert(id)).then_some(id));
                named.contains(&id)
            }
            Record::Link(link) if named.contains(&link.source) || named.contains(&link.target) => true,
            _ => was_named(rows, record),
        }
    }

    /// A record without what was erased here. That is also left out later, but is not recognised under another ID or project.
    fn still_known(
        &self,
        rows: TenantRows<'_>,
        record: Record,
        moves: bool,
        erased: &mut Vec<MemoryId>,
    ) -> Option<Record> {
        let is_renamed = self.preparation.new_ids || (moves && matches!(record, Record::Session(_)));
        if !is_renamed {
            return Some(record);
        }
        let memory = match &record {
            Record::Memory(record) => Some(record.memory.id),
            _ => None,
        };
        let left = without_erased(rows, &mut self.left_out.lock(), record);
        // A long memory comes in several parts, one after the other.
        if let Some(id) = memory.filter(|id| left.is_none() && erased.last() != Some(id)) {
            erased.push(id);
        }
        left
    }

    /// Where the file's author is not believed, he stays in the metadata.
    fn claimed(&self, record: Record) -> Result<Record, CallError> {
        let Record::Memory(mut record) = record else {
            return Ok(record);
        };
        if self.preparation.author.is_some() {
            let memory = &mut record.memory;
            memory.metadata = with_claimed_author(&memory.metadata, &memory.author.0);
            check(&Record::Memory(record.clone()))
                .map_err(|rejection| named(&Record::Memory(record.clone()), rejection))?;
        }
        Ok(Record::Memory(record))
    }

    /// What the rules read in a memory is read again here, unless the file is trusted as a whole: nobody else's file
    /// decides what merges with what.
    fn finished(&self, rows: TenantRows<'_>, record: Record, has_blanks: bool) -> Result<Vec<Record>, CallError> {
        let mut record = match record {
            Record::Memory(record) => record,
            Record::Turn(turn, message) => {
                // A text that is not what the message said, such as a redacted one, is not that message.
                let message =
                    message.filter(|message| has_blanks || message.content == content_of(turn.role, &turn.text));
                return Ok(vec![Record::Turn(turn, message)]);
            }
            other => return Ok(vec![other]),
        };
        if !self.keeps_namespaces || record.memory.namespace.is_empty() {
            record.memory.namespace = namespace_of(&record.memory.scope.project);
        }
        if !self.is_trusted || record.memory.rules_version == 0 {
            read_again(&mut record);
        }
        if self.strategy == ImportStrategy::Merge {
            number_later_edit(rows, &mut record.memory);
        }
        if self.guards_newer
            && let Some(there) = rows.memory(record.memory.id)
            && overwrites_newer(&there, &record.memory)
        {
            return Err(CallError::rejected(
                "authorization_failed",
                format!(
                    "node {} is stored in the later version {}; overwriting it needs the scope admin:write as well",
                    there.id, there.version
                ),
            ));
        }
        let parts = record.split(RECORD_BYTES_MAX).into_iter();
        Ok(parts.map(|part| Record::Memory(Box::new(part))).collect())
    }
}

/// Whether a turn of a file is the stored one, with blanks for some of its words. A turn with hidden words is not compared, because
/// the report would confirm each guess of a letter.
fn is_present(rows: TenantRows<'_>, record: &Record, has_blanks: bool) -> bool {
    let Record::Turn(turn, _) = record else {
        return false;
    };
    let Some(stored) = rows.turn(turn.id) else {
        return false;
    };
    if !deleted_spans(rows, &stored).is_empty() {
        return true;
    }
    let mut bytes = turn.text.bytes().zip(stored.text.bytes());
    has_blanks
        && stored.text.len() == turn.text.len()
        && bytes.all(|(in_file, here)| in_file == here || in_file == b' ')
}

/// The file may be older than a deletion here. A copy under new IDs would show the words that the original hides since.
fn blank_as_here(rows: TenantRows<'_>, record: &mut Record) {
    match record {
        Record::Turn(turn, _) => {
            let mut blanked = turn.clone();
            if blank_for_export(rows, &mut blanked) && blanked.text != turn.text {
                *turn = blanked;
            }
        }
        Record::Memory(record) => {
            for (number, evidence) in std::mem::take(&mut record.evidence) {
                record
                    .evidence
                    .push((number, waggle_recall::turns::blank_quote(rows, evidence)));
            }
        }
        _ => {}
    }
}

/// Other products date their edits and do not number them. An edit that is later than the stored text gets the next version.
fn number_later_edit(rows: TenantRows<'_>, file: &mut Memory) {
    if file.version == 1
        && file.updated_at > file.recorded_at
        && let Some(there) = rows.memory(file.id)
        && file.updated_at > there.updated_at
        && file.content != there.content
    {
        file.version = there.version.saturating_add(1);
        file.text_version = file.version;
    }
}

/// Metadata, canonical JSON, with one member more. An author that the file itself claims stays.
fn with_claimed_author(metadata: &str, author: &str) -> String {
    let parsed: Option<BTreeMap<String, serde_json::Value>> = serde_json::from_str(metadata).ok();
    let mut members = parsed.unwrap_or_default();
    if author.is_empty() {
        return metadata.to_owned();
    }
    members
        .entry(CLAIMED_AUTHOR.to_owned())
        .or_insert_with(|| author.into());
    serde_json::to_string(&members).unwrap_or_else(|_| metadata.to_owned())
}

/// Which record breaks the rule.
fn named(record: &Record, rejection: Rejection) -> CallError {
    let id = match record {
        Record::Session(session) => session.session_id.escape_debug().to_string(),
        Record::Turn(turn, _) => turn.id.to_string(),
        Record::Memory(record) => record.memory.id.to_string(),
        Record::Link(link) => link.id.to_string(),
        Record::Redirect(redirect) => redirect.from.to_string(),
        Record::Tombstone(id, _) => id.to_string(),
    };
    let kind = RecordKind::of(record).word();
    match rejection {
        Rejection::Invalid { field, why } => CallError::invalid(field, reworded(format!("{kind} {id}: {why}"))),
        other => other.into(),
    }
}
