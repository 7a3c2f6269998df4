//! Sends the pages of documents to the leader, which compares and stores them.

use waggle_domain::cluster::meta::KeyScopes;
use waggle_formats::vault::documents::HAS_ERASED_TEXT;
use waggle_proto::wire::import_pages_reply::{Notice, Result as PageResult};
use waggle_proto::wire::import_pages_request::File;
use waggle_proto::wire::{DocumentSource, ImportPagesReply, ImportPagesRequest};

use super::vault_report::{VaultConflict, VaultImported};
use crate::auth::Caller;
use crate::fault::Fault;
use crate::model::id;
use crate::route::Call;
use crate::state::App;

/// A call to the leader has further files until it has this many bytes.
const BYTES_ENOUGH: usize = 1 << 20;
const FILES_MAX: usize = 200;
/// How often a page is planned again because somebody has changed one of its sections meanwhile.
const RETRIES_MAX: usize = 3;

/// Returns a result for each file. `head` has all that the calls share.
pub(crate) async fn import(
    app: &App,
    caller: &Caller,
    call: &Call,
    mut head: ImportPagesRequest,
    files: &[File],
) -> Result<ImportPagesReply, Fault> {
    let mut results = Vec::new();
    let mut retries = 0;
    while let Some(rest) = files.get(results.len()..).filter(|rest| !rest.is_empty()) {
        let mut request = head.clone();
        let mut bytes = 0;
        for file in rest.iter().take(FILES_MAX) {
            request.files.push(file.clone());
            bytes += file.text.len();
            if bytes >= BYTES_ENOUGH {
                break;
            }
        }
        request.ends_folder &= request.files.len() == rest.len() && results.iter().all(PageResult::is_compared);
        let reply = match app.cluster.call(caller, call, request).await {
            Ok(reply) if reply.results.is_empty() => return Err(Fault::internal()),
            Ok(reply) => reply,
            Err(fault) if matches!(fault.code, "version_conflict" | "already_exists") && retries < RETRIES_MAX => {
                retries += 1;
                continue;
            }
            Err(fault) => {
                let what = format!("{}: {}; the pages before it were imported", rest[0].path, fault.what);
                return Err(if results.is_empty() {
                    fault
                } else {
                    Fault { what, ..fault }
                });
            }
        };
        retries = 0;
        head.batch = reply.batch;
        results.extend(reply.results);
    }
    if !caller.scopes.contains(KeyScopes::GRAPH_READ) {
        for notice in results.iter_mut().flat_map(|result| &mut result.notices) {
            notice.current = None;
        }
    }
    Ok(ImportPagesReply {
        results,
        batch: head.batch,
    })
}

/// The paths of those files that have text which an import of documents would keep out of the project.
pub(super) async fn with_erased_text(
    app: &App,
    caller: &Caller,
    call: &Call,
    project: String,
    files: Vec<(String, String)>,
) -> Result<Vec<String>, Fault> {
    let head = ImportPagesRequest {
        source: Some(DocumentSource {
            project,
            ..DocumentSource::default()
        }),
        only_screens: true,
        dry_run: true,
        ..ImportPagesRequest::default()
    };
    let files = Vec::from_iter(files.into_iter().map(|(path, text)| File {
        path,
        text,
        ..File::default()
    }));
    let results = match import(app, caller, call, head, &files).await {
        Ok(reply) => reply.results,
        // The project can have no documents, or the import is about to be refused anyway.
        Err(fault) if fault.status < 429 => Vec::new(),
        Err(fault) => return Err(fault),
    };
    let refused = files
        .into_iter()
        .zip(results)
        .filter(|(_, result)| result.refusal == HAS_ERASED_TEXT);
    Ok(refused.map(|(file, _)| file.path).collect())
}

pub(crate) fn conflict_of(path: &str, notice: Notice) -> VaultConflict {
    let (reason, hint) = match notice.kind.as_str() {
        "both_changed" => (
            "both_changed",
            "changed in the file and in Waggle, and stays as it is; with a source's name, the file wins",
        ),
        "correction_ended" => (
            "correction_ended",
            "somebody had corrected or deleted a section; the file has changed or dropped it since, and wins",
        ),
        "correction_kept" => (
            "correction_kept",
            "the file has changed a section that this note replaced; the note stays, because it replaces others too",
        ),
        "pin_ended" => (
            "pin_ended",
            "a pinned section is no longer in the file, and went to the trash",
        ),
        _ => (
            "erased",
            "a section was deleted or erased, and stays out while the file has that text",
        ),
    };
    VaultConflict {
        node_id: Some(id(&notice.id)).filter(|id| !id.is_empty()),
        path: path.to_owned(),
        field: "content".to_owned(),
        base: None,
        vault: notice.file,
        current: notice.current,
        reason,
        hint: hint.to_owned(),
    }
}

/// Adds a page's result to the report of the vault that had it.
pub(super) fn add_to_report(done: &mut VaultImported, path: &str, result: PageResult) {
    let changes = result.created + result.updated + result.returned + result.removed;
    done.nodes_created += (result.created + result.returned) as usize;
    done.nodes_updated += (result.updated + result.removed) as usize;
    if result.is_draft {
        done.skip(path, "is marked as a draft");
    } else if !result.refusal.is_empty() {
        done.unstored_count += 1;
        done.skip(path, &result.refusal);
    } else if changes == 0 {
        done.nodes_unchanged += 1;
    }
    if result.has_copy {
        done.warnings.push(format!(
            "{path}: the project already has this page from another folder or source"
        ));
    }
    done.warnings
        .extend(result.warnings.iter().map(|warning| format!("{path}: {warning}")));
    done.conflicts
        .extend(result.notices.into_iter().map(|notice| conflict_of(path, notice)));
}
