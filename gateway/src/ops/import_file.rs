use tokio::time::Instant;
use waggle_formats::vault::NoteOptions;
use xxhash_rust::xxh3::xxh3_64;

use super::import_backup::{BackupImported, ImportOptions, Strategy};
use super::prelude::*;
use crate::route::Call;
use crate::transfer::import::blocking;
use crate::transfer::vault_import;
use crate::transfer::vault_report::VaultImported;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ImportFile {
    /// A vault sent as JSON needs `vault`
    #[schemars(extend("default" = "auto"))]
    format: FileKind,
    /// Any stable name for a vault's folder. With it, an edited note replaces its earlier text
    folder: OptionalText<SCOPE_PART_BYTES_MAX>,
    /// When the notes were last changed. Rules that were imported since then are not ended
    modified_at: Option<Time>,
    /// Make a memory of each section of a vault's files. Needs `project` and `folder`
    documents: bool,
    #[serde(flatten)]
    options: ImportOptions,
}

#[derive(Clone, Copy, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum FileKind {
    Auto,
    Backup,
    Vault,
}

#[derive(serde::Serialize, JsonSchema)]
#[serde(untagged)]
pub(super) enum FileImported {
    Backup(BackupImported),
    Vault {
        format: &'static str,
        #[serde(flatten)]
        report: VaultImported,
    },
}

impl Operation for ImportFile {
    type Output = FileImported;
    const TITLE: &str = "Upload and import";
    const DESCRIPTION: &str = "Import the backup or Markdown vault in the request body.";
    const EFFECT: Effect = Effect::IdempotentWrite;
    const PAYLOAD: Payload = Payload::Upload("application/octet-stream");

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let (request, uploads, options) = (cx.take_body(), &cx.app.transfer.uploads, self.options);
        let upload = uploads.until_dropped(uploads.receive(cx.caller, request.body, cx.now).await?);
        // Taken after the upload, so that a slow sender blocks no other transfer.
        let _permit = cx.app.transfer.enter(cx.caller)?;
        let source = uploads.find(&upload.id, cx.caller, cx.app.clock.wall())?;
        let call = Call {
            // The same request id with another file is another call.
            fingerprint: xxh3_64(format!("{} {}", request.uri, upload.sha256).as_bytes()),
            deadline: Instant::now() + TRANSFER_TIME_MAX,
            ..cx.call.clone()
        };
        let probe = source.clone();
        let is_vault = match self.format {
            FileKind::Auto => blocking(move || vault_import::looks_like_one(&probe)).await?,
            stated => stated == FileKind::Vault,
        };
        if self.documents {
            let has_project = cx.names_project && options.project.is_some();
            if !is_vault || !has_project || self.folder.0.is_empty() {
                return Err(Fault::validation(
                    "documents",
                    "'documents' is for Markdown and text files, and needs 'project' and 'folder'",
                ));
            }
        }
        if !is_vault {
            return Ok(FileImported::Backup(options.import(cx, &call, source).await?).into());
        }
        let for_backups = [
            ("strategy", options.strategy != Strategy::Merge),
            ("allow_dangling", options.allow_dangling),
            ("undelete", options.undelete),
        ];
        if let Some((field, _)) = for_backups.into_iter().find(|(_, given)| *given) {
            let what = format!("'{field}' is for backups; a vault is compared field by field");
            return Err(Fault::validation(field, what));
        }
        let notes = NoteOptions {
            project: options.project.map(|project| project.0),
            folder: self.folder.0,
            modified_at: self.modified_at.map(|at| waggle_domain::base::time::Millis(at.0)),
            now: cx.now,
        };
        let done = Box::pin(vault_import::run(
            cx.app,
            cx.caller,
            &call,
            source,
            vault_import::Options {
                notes,
                has_documents: self.documents,
            },
            options.dry_run,
        ))
        .await?;
        Ok(FileImported::Vault {
            format: "vault",
            report: done.report(options.dry_run),
        }
        .into())
    }
}
