//! Converts one document for a client that has no converter, such as Studio.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use waggle_formats::vault::documents::{NotConverted, ORIGINAL_BYTES_MAX, SOURCE_NAME_BYTES_MAX};

use super::prelude::*;
use super::sources::PATH_BYTES_MAX;
use crate::transfer::import::blocking;

const CHARSET_BYTES_MAX: usize = 64;
/// For the turn to convert. A caller who waits has a place among the transfers, which others need.
const WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Deserialize, JsonSchema)]
pub(super) struct ConvertDocument {
    /// The caller must be allowed to import into it
    project: Text<SCOPE_PART_BYTES_MAX>,
    /// The source's name
    source: Text<SOURCE_NAME_BYTES_MAX>,
    /// The file's path. Its extension tells its kind
    path: Text<PATH_BYTES_MAX>,
    /// The charset of a text file that is not Unicode, such as `windows-1252`
    encoding: Option<Text<CHARSET_BYTES_MAX>>,
}

output! {
    pub(super) struct ConvertedDocument {
        /// This and `reader` are the file's for `POST /api/sources/import`.
        text: String,
        reader?: String,
        /// Counts by kind, such as `hidden_slide`.
        left_out: BTreeMap<String, u64>,
        warnings: Vec<String>,
    }
}

impl ConvertDocument {
    /// The shard has the members and the permissions, and applies them to a dry run without files too.
    async fn check_access(&self, cx: &Context<'_>) -> Result<(), Fault> {
        let request = wire::ImportPagesRequest {
            source: Some(wire::DocumentSource {
                project: self.project.0.clone(),
                name: self.source.0.clone(),
                folder: String::new(),
            }),
            base_url: Some(String::new()),
            dry_run: true,
            ..Default::default()
        };
        cx.send(request).await.map(drop)
    }
}

fn too_large() -> Fault {
    let what = format!("the file has more than {} MiB", ORIGINAL_BYTES_MAX >> 20);
    Fault::new("payload_too_large", what)
}

fn refusal(error: &NotConverted) -> Fault {
    match error {
        NotConverted::NotUnicode(place) => Fault::validation(
            "encoding",
            format!("the file's {place}; save it as UTF-8, or name its charset"),
        ),
        other => Fault::validation("path", format!("the file {other}")),
    }
}

impl Operation for ConvertDocument {
    type Output = ConvertedDocument;
    const TITLE: &str = "Convert a document";
    const DESCRIPTION: &str = "Convert the file in the request body to the text of a page, as `waggle import --documents` does. \
                               It stores nothing, and reads no PDF.";
    const EFFECT: Effect = Effect::IdempotentWrite;
    const PAYLOAD: Payload = Payload::Upload("application/octet-stream");

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = cx.take_body();
        let transfer = &cx.app.transfer;
        if crate::body::announced_length(&request.headers).is_some_and(|bytes| bytes > ORIGINAL_BYTES_MAX as u64) {
            return Err(too_large());
        }
        self.check_access(cx).await?;
        let uploads = &transfer.uploads;
        let upload = uploads.until_dropped(uploads.receive(cx.caller, request.body, cx.now).await?);
        if upload.size > ORIGINAL_BYTES_MAX as u64 {
            return Err(too_large());
        }
        // Taken after the upload, so that a slow sender blocks no other transfer.
        let place = transfer.enter(cx.caller)?;
        let file = uploads.find(&upload.id, cx.caller, cx.app.clock.wall())?;
        let turn = tokio::time::timeout(WAIT_MAX, Arc::clone(&transfer.converting).lock_owned()).await;
        let turn = turn.map_err(|_| Fault::unavailable("another file is being converted; retry the call", WAIT_MAX))?;
        let convert = transfer.converter;
        let conversion = blocking(move || {
            // The child goes on if the caller leaves, and keeps its turn until it ends.
            let _held = (place, turn);
            let bytes = file.beginning(ORIGINAL_BYTES_MAX as u64)?;
            let charset = self.encoding.as_ref().map(|given| given.0.as_str());
            convert(&self.path.0, bytes, charset).map_err(|error| refusal(&error))
        })
        .await?;
        Ok(Reply::from(ConvertedDocument {
            text: conversion.text,
            reader: conversion.reader.unwrap_or_default().to_owned(),
            left_out: conversion.left_out,
            warnings: conversion.warnings,
        }))
    }
}
