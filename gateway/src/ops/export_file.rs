//! The export tools. The response carries the file if it fits the budget, and otherwise a link to it.

use std::sync::Arc;

use super::prelude::*;
use crate::response::{Answer, Link};
use crate::transfer::description::{Description, Format, SecretsPolicy, offered_name};
use crate::transfer::export::{Beginning, Writing, open};
use crate::transfer::import::blocking;

pub(super) const PATH_BYTES_MAX: usize = 4_096;
/// From this budget on, the structured response repeats the link.
const URI_TOKENS_MIN: usize = 500;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ExportBackup {
    /// json is complete
    #[schemars(extend("enum" = Format::BACKUPS, "default" = "json"))]
    format: Format,
    /// What looks like one
    #[schemars(extend("default" = "refuse"))]
    secrets: SecretsPolicy,
    #[serde(flatten)]
    target: ExportVault,
    /// Weak edges too
    include_low_confidence_edges: bool,
    token_budget: TokenBudget,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ExportHtml {
    #[serde(flatten)]
    target: ExportVault,
    /// Moving layout
    #[schemars(extend("default" = true))]
    include_physics: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ExportVault {
    #[serde(flatten)]
    scope: Scope,
    // Older clients send paths. Only the last component is used, as the suggested file name.
    #[schemars(extend("x-hidden" = true))]
    output_path: Option<Text<PATH_BYTES_MAX>>,
    #[schemars(extend("x-hidden" = true))]
    root_path: Option<Text<PATH_BYTES_MAX>>,
}

output! {
    pub(super) struct Exported {
        format: &'static str,
        node_count: u64,
        edge_count: u64,
        bytes: u64,
        redactions?: u64,
        edges_left_out?: u64,
        nodes_left_out?: u64,
        file_name?: String,
        schema_version?: Option<u32>,
        content_hash?: String,
        content?: Option<String>,
        expires_at?: String,
        uri?: String,
        hint?: &'static str,
        warnings?: Vec<String>,
    }
}

impl Operation for ExportBackup {
    type Output = Exported;
    const TITLE: &str = "Back up";
    const DESCRIPTION: &str = "A scope as a file to import again; inline, else a link.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let export = Description {
            secrets: self.secrets,
            weak_links: self.include_low_confidence_edges,
            ..self.target.describe(cx, self.format)
        };
        deliver(cx, export, self.token_budget.0 as usize).await
    }
}

impl Operation for ExportHtml {
    type Output = Exported;
    const TITLE: &str = "Export a page";
    const DESCRIPTION: &str = "A scope as one offline HTML page.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let export = Description {
            physics: self.include_physics,
            ..self.target.describe(cx, Format::Html)
        };
        deliver(cx, export, TOKEN_BUDGET_DEFAULT).await
    }
}

impl Operation for ExportVault {
    type Output = Exported;
    const TITLE: &str = "Export Markdown";
    const DESCRIPTION: &str = "A scope as Markdown files: path to text, or a ZIP link.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        deliver(cx, self.describe(cx, Format::Vault), TOKEN_BUDGET_DEFAULT).await
    }
}

impl ExportVault {
    /// With secrets redacted and no options set.
    pub(super) fn describe(self, cx: &Context<'_>, format: Format) -> Description {
        let scope = self.scope.into_wire();
        Description {
            format,
            project: scope.project,
            agent_id: scope.agent_id,
            session_id: scope.session_id,
            secrets: SecretsPolicy::Redact,
            weak_links: false,
            physics: false,
            exported_at: cx.now.0,
            name: self
                .output_path
                .or(self.root_path)
                .map(|path| offered_name(&path.0))
                .unwrap_or_default(),
        }
    }
}

/// Runs the export once, to learn whether it is allowed, its size, and its content if that fits.
async fn deliver(cx: &Context<'_>, export: Description, tokens: usize) -> Outcome<ExportBackup> {
    let _permit = cx.app.transfer.enter(cx.caller)?;
    let incoming = open(cx.app, cx.caller, &cx.call, &export, None, cx.call.deadline).await?;
    let (app, tenant, job) = (Arc::clone(cx.app), cx.tenant().to_owned(), export.clone());
    let (written, beginning) = blocking(move || {
        let mut beginning = Beginning::new(if job.format.is_text() { tokens * 4 } else { 0 });
        let writing = Writing {
            app: &app,
            tenant: &tenant,
            export: &job,
            inline: true,
        };
        Ok((writing.write(incoming, &mut beginning)?, beginning))
    })
    .await?;
    let mut output = Exported {
        format: export.format.word(),
        warnings: Vec::from_iter(super::members::export_warning(cx, &export.project).await),
        node_count: written.nodes,
        edge_count: written.edges,
        bytes: beginning.total,
        redactions: written.redactions,
        edges_left_out: written.edges_left_out,
        nodes_left_out: written.nodes_left_out,
        schema_version: (export.format == Format::Json).then_some(waggle_formats::backup::VERSION),
        ..Exported::default()
    };
    if !export.name.is_empty() {
        output.file_name = export.file_name();
        output.hint = "nothing was written on the server; save the content under this name";
    }
    let content = beginning.whole().and_then(|bytes| String::from_utf8(bytes).ok());
    if content.is_some() && export.format.is_text() {
        let inline = Exported {
            content_hash: written.content_hash,
            content,
            ..output.clone()
        };
        // JSON escapes may still make it too long.
        if Answer::of(&inline).fits(tokens) {
            return Ok(inline.into());
        }
    }
    let uri = format!(
        "{}/api/exports/{}",
        cx.base_url,
        cx.app.transfer.links.seal(&export, cx.caller, cx.now)
    );
    output.expires_at = cx.now.plus(EXPORT_LINK_AGE_MAX.as_millis() as i64).to_string();
    if tokens >= URI_TOKENS_MIN {
        output.uri.clone_from(&uri);
        output.hint = "get the uri with the same key; it gives the graph as it is when it is fetched; nothing was written on the server";
    }
    let mut reply = Reply::from(output);
    reply.answer.link = Some(Link {
        uri,
        name: export.file_name(),
        mime_type: export.format.mime_type(),
    });
    Ok(reply)
}
