//! Streams an export as the response body.

use std::io::{self, Write};
use std::sync::Arc;

use axum::body::Body;
use bytes::Bytes;
use futures::StreamExt;
use http::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderValue, Response};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;

use super::prelude::*;
use crate::state::App;
use crate::transfer::description::{Description, Format, SecretsPolicy, offered_name};
use crate::transfer::export::{Incoming, Writing, open};

const CHUNK_BYTES: usize = 64 * 1024;
/// Chunks buffered for a slow reader.
const CHUNKS_AHEAD: usize = 8;

#[derive(Deserialize, JsonSchema)]
pub(super) struct DownloadExport {
    #[schemars(extend("default" = "json"))]
    format: Format,
    #[serde(flatten)]
    scope: ScopeFilter,
    /// `include` needs graph:write
    #[schemars(extend("default" = "refuse"))]
    secrets: SecretsPolicy,
    include_low_confidence_edges: bool,
    #[schemars(extend("default" = true))]
    include_physics: bool,
    /// The suggested file name
    name: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct DownloadLink {
    link: String,
}

impl Operation for DownloadExport {
    type Output = ();
    const TITLE: &str = "Download an export";
    const DESCRIPTION: &str = "A scope as a file.";
    const EFFECT: Effect = Effect::Read;
    const PAYLOAD: Payload = Payload::Download;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let scope = self.scope.into_wire();
        let export = Description {
            format: self.format,
            project: scope.project,
            agent_id: scope.agent_id,
            session_id: scope.session_id,
            secrets: self.secrets,
            weak_links: self.include_low_confidence_edges,
            physics: self.include_physics,
            exported_at: cx.now.0,
            name: offered_name(&self.name.unwrap_or_default()),
        };
        stream(cx, export).await
    }
}

impl Operation for DownloadLink {
    type Output = ();
    const TITLE: &str = "Download from a link";
    const DESCRIPTION: &str = "The export behind a link that a tool returned.";
    const EFFECT: Effect = Effect::Read;
    const PAYLOAD: Payload = Payload::Download;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        stream(cx, cx.app.transfer.links.open(&self.link, cx.caller, cx.now)?).await
    }
}

/// A failure before the first byte is an error response; a later one aborts the stream. A refused secret is always found
/// before the first byte.
async fn stream(cx: &Context<'_>, export: Description) -> Result<Reply<()>, Fault> {
    let permits = (cx.app.transfer.enter(cx.caller)?, Arc::clone(&cx.permit));
    let mut call = cx.call.clone();
    call.deadline = Instant::now() + TRANSFER_TIME_MAX;
    let incoming = open(cx.app, cx.caller, &call, &export, None, call.deadline).await?;
    let (chunks, mut reader) = mpsc::channel(CHUNKS_AHEAD);
    let (app, tenant, job, runtime) = (
        Arc::clone(cx.app),
        cx.tenant().to_owned(),
        export.clone(),
        Handle::current(),
    );
    // Not awaited: it ends with its reader, or at its deadline.
    tokio::task::spawn_blocking(move || {
        let out = Chunks {
            chunks: chunks.clone(),
            runtime: runtime.clone(),
            deadline: call.deadline,
            buffer: Vec::new(),
        };
        let written = write(&app, &tenant, &job, incoming, out);
        drop(permits);
        // A stalled reader no longer holds the permits, but must still get the error: a short file would look complete.
        if let Err(fault) = written {
            runtime.spawn(async move { chunks.send(Err(fault)).await });
        }
    });
    let first = reader.recv().await.ok_or_else(Fault::internal)??;
    let rest = ReceiverStream::new(reader).map(|chunk| {
        chunk.map_err(|fault: Fault| {
            tracing::warn!(code = fault.code, "export aborted");
            io::Error::other("export aborted")
        })
    });
    let mut response = Response::new(Body::from_stream(futures::stream::iter([Ok(first)]).chain(rest)));
    describe(&mut response, &export);
    let warning = super::members::export_warning(cx, &export.project).await;
    if let Some(value) = warning.and_then(|text| HeaderValue::from_str(&text).ok()) {
        response.headers_mut().insert("waggle-warning", value);
    }
    let mut reply = Reply::from(());
    reply.file = Some(response);
    Ok(reply)
}

fn write(app: &App, tenant: &str, export: &Description, incoming: Incoming, mut out: Chunks) -> Result<(), Fault> {
    let writing = Writing {
        app,
        tenant,
        export,
        inline: false,
    };
    if export.may_be_refused_late() {
        writing.write_whole(incoming, &mut out)?;
    } else {
        writing.write(incoming, &mut out)?;
    }
    out.flush_all().map_err(|_| Fault::internal())
}

fn describe(response: &mut Response<Body>, export: &Description) {
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(export.format.mime_type()));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    let name = export.file_name();
    let ascii: String = name.chars().map(|c| if c.is_ascii() { c } else { '_' }).collect();
    if let Ok(value) = HeaderValue::from_str(&format!("attachment; filename=\"{ascii}\"")) {
        headers.insert(CONTENT_DISPOSITION, value);
    }
}

/// The body of an answer, as something to write to.
struct Chunks {
    chunks: mpsc::Sender<Result<Bytes, Fault>>,
    runtime: Handle,
    deadline: Instant,
    buffer: Vec<u8>,
}

impl Chunks {
    fn flush_all(&mut self) -> io::Result<()> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        let chunk = Bytes::from(std::mem::take(&mut self.buffer));
        let deadline = self.deadline.min(Instant::now() + TRANSFER_STALL_MAX);
        let sent = self
            .runtime
            .block_on(tokio::time::timeout_at(deadline, self.chunks.send(Ok(chunk))));
        match sent {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(io::ErrorKind::BrokenPipe.into()),
        }
    }
}

impl Write for &mut Chunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= CHUNK_BYTES {
            self.flush_all()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
