use bytes::Bytes;

use super::export_file::PATH_BYTES_MAX;
use super::prelude::*;
use crate::transfer::import::too_long;
use crate::transfer::source::Source;
use crate::transfer::vault_import;
use crate::transfer::vault_report::VaultImported;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ImportVault {
    #[serde(flatten)]
    file: FileArguments,
    dry_run: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct FileArguments {
    /// The file, up to 1 MiB
    content: Option<Text<MESSAGE_BYTES_MAX>>,
    /// Or its POST /api/uploads
    upload_id: Option<Text<64>>,
    #[schemars(extend("x-hidden" = true))]
    input_path: Option<Text<PATH_BYTES_MAX>>,
    #[schemars(extend("x-hidden" = true))]
    root_path: Option<Text<PATH_BYTES_MAX>>,
}

impl Operation for ImportVault {
    type Output = VaultImported;
    const TITLE: &str = "Import Markdown";
    const DESCRIPTION: &str = "Import a vault's edits.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let source = self.file.open(cx).await?;
        let _permit = cx.app.transfer.enter(cx.caller)?;
        let done = Box::pin(vault_import::run(
            cx.app,
            cx.caller,
            &cx.call,
            source,
            Default::default(),
            self.dry_run,
        ))
        .await?;
        self.file.release(cx, self.dry_run);
        Ok(done.report(self.dry_run).into())
    }
}

impl FileArguments {
    pub(super) async fn open(&self, cx: &Context<'_>) -> Result<Source, Fault> {
        for (name, path) in [("input_path", &self.input_path), ("root_path", &self.root_path)] {
            if path.is_some() {
                let what = format!("'{name}': pass content, or upload first (POST /api/uploads) and pass upload_id");
                return Err(Fault::new("path_not_supported", what).with_field(name));
            }
        }
        match (&self.content, &self.upload_id) {
            (Some(content), None) => Ok(Source::Inline(Bytes::from(content.0.clone()))),
            (None, Some(id)) => {
                let fetched = cx.app.transfer.uploads.fetch(&cx.app.cluster, &id.0, cx.caller, cx.now);
                tokio::time::timeout_at(cx.call.deadline, fetched)
                    .await
                    .map_err(|_| too_long())?
            }
            _ => Err(Fault::validation(
                "content",
                "give exactly one of content and upload_id",
            )),
        }
    }

    /// Marks an upload as used, unless the import was a dry run.
    pub(super) fn release(&self, cx: &Context<'_>, dry_run: bool) {
        if let Some(id) = self.upload_id.as_ref().filter(|_| !dry_run) {
            cx.app.transfer.uploads.set_used(&id.0);
        }
    }
}
