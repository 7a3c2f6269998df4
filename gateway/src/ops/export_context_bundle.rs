//! One text to paste. It is cut to the budget by whole items, so it never needs a link.

use std::collections::BTreeMap;

use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_formats::bundle::{Audience, BundleFormat, BundleRequest, WeakLinks, render};

use super::export_file::ExportVault;
use super::prelude::*;
use super::query_graph::RetrievalMode;
use crate::response::Answer;
use crate::transfer::description::{Description, Format};
use crate::transfer::export::open;
use crate::transfer::import::blocking;
use crate::transfer::pages::{best_connected, collect};

/// Renderings with ever smaller shares of the budget, because JSON escapes add to the text's size.
const ATTEMPTS: usize = 5;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ExportContextBundle {
    /// What is chosen
    #[schemars(extend("default" = "prime"))]
    mode: Mode,
    /// For mode query
    query: OptionalText<QUERY_BYTES_MAX>,
    /// Form
    #[schemars(extend("default" = "markdown"))]
    format: Form,
    /// Reader
    #[schemars(extend("default" = "llm"))]
    audience: Reader,
    #[schemars(extend("x-hidden" = true))]
    retrieval_mode: RetrievalMode,
    max_nodes: Int<1, 500, 25>,
    #[serde(flatten)]
    target: ExportVault,
    /// Weak edges too
    include_low_confidence_edges: bool,
    token_budget: TokenBudget,
}

#[derive(Clone, Copy, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Mode {
    Prime,
    Query,
    Graph,
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Form {
    Markdown,
    Json,
    Both,
}

#[derive(Clone, Copy, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Reader {
    Llm,
    Human,
}

output! {
    pub(super) struct ContextBundle {
        mode: &'static str,
        format: &'static str,
        node_count: usize,
        edge_count: usize,
        token_estimate: usize,
        truncation_flags?: Vec<&'static str>,
        redactions?: usize,
        content?: Option<String>,
        /// With format `both`.
        content_json?: Option<String>,
        warnings?: Vec<String>,
    }
}

impl Operation for ExportContextBundle {
    type Output = ContextBundle;
    const TITLE: &str = "Bundle";
    const DESCRIPTION: &str = "A text to paste, cut to the budget.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let (query, nodes_max, tokens) = (self.query.0, self.max_nodes.0 as usize, self.token_budget.0 as usize);
        if self.mode == Mode::Query && query.trim().is_empty() {
            return Err(Fault::validation(
                "query",
                "mode query needs a query; say what it is about",
            ));
        }
        let export = Description {
            weak_links: self.include_low_confidence_edges,
            ..self.target.describe(cx, Format::Bundle)
        };
        let mut has_unread = false;
        let (mode, retrieval_mode, hits, turns) = match self.mode {
            Mode::Graph => ("graph", "", None, Vec::new()),
            Mode::Prime => {
                let request = wire::PrimeRequest {
                    scope: Some(export.scope()),
                    query: query.clone(),
                    include_evidence: true,
                    budget: Some(wire::PrimeBudget {
                        bytes: (tokens * crate::response::BYTES_PER_TOKEN) as u32,
                        ..Default::default()
                    }),
                    ..Default::default()
                };
                let found = cx.send(request).await?;
                has_unread = found.lines_omitted > 0;
                ("prime", "", Some(found.nodes), found.turns)
            }
            Mode::Query => {
                let (mode, retrieval_mode) = self.retrieval_mode.names();
                let request = wire::QueryRequest {
                    parses_query: true,
                    scope: Some(export.scope()),
                    query: query.clone(),
                    max_nodes: nodes_max.min(NODES_MAX) as u32,
                    max_depth: 2,
                    mode: mode.into(),
                    ..Default::default()
                };
                let found = cx.send(request).await?;
                ("query", retrieval_mode, Some(found.nodes), found.turns)
            }
        };

        let (form, format) = match self.format {
            Form::Markdown => (BundleFormat::Markdown, "markdown"),
            Form::Json => (BundleFormat::Json, "json"),
            Form::Both => (BundleFormat::Both, "both"),
        };
        // An export has a turn's hidden words too, so the bundle takes each text from the search.
        let mut texts = BTreeMap::new();
        let mut ids = Vec::new();
        let mut possibly_outdated = Vec::new();
        // A bundle has what holds now, of messages as of memories.
        for turn in turns.into_iter().filter(|turn| !turn.superseded) {
            if let Ok(id) = turn.turn_id.try_into().map(TurnId::from_bytes) {
                ids.push(id);
                possibly_outdated.extend(turn.possibly_outdated.then_some(id));
                texts.insert(id, turn.text);
            }
        }
        let turns = ids;
        let hits: Option<Vec<MemoryId>> = hits.map(|hits| {
            let ids = hits.into_iter().filter_map(|hit| hit.memory?.id.try_into().ok());
            ids.map(MemoryId::from_bytes).take(nodes_max + 1).collect()
        });
        let selection = hits.as_ref().map(|memories| wire::ExportSelection {
            memory_ids: memories.iter().map(|id| id.bytes().to_vec()).collect(),
            turn_ids: turns.iter().map(|id| id.bytes().to_vec()).collect(),
        });
        let _permit = cx.app.transfer.enter(cx.caller)?;
        let left_out = Vec::from_iter(super::members::export_warning(cx, &export.project).await);
        let mut incoming = open(
            cx.app,
            cx.caller,
            &cx.call,
            &export,
            selection.as_ref(),
            cx.call.deadline,
        )
        .await?;
        let (tenant, generated_at) = (cx.caller.tenant.clone(), cx.now);
        blocking(move || {
            let graph = collect(&mut incoming, &texts)?;
            let mut memories = hits.unwrap_or_else(|| best_connected(&graph, generated_at, nodes_max + 1));
            let has_more = has_unread || memories.len() > nodes_max;
            memories.truncate(nodes_max);
            let mut output = ContextBundle::default();
            for attempt in 0..ATTEMPTS {
                let request = BundleRequest {
                    tenant: &tenant,
                    project: &export.project,
                    mode,
                    retrieval_mode,
                    query: &query,
                    generated_at,
                    memories: &memories,
                    turns: &turns,
                    possibly_outdated: &possibly_outdated,
                    weak_links: if export.weak_links {
                        WeakLinks::Shown
                    } else {
                        WeakLinks::LeftOut
                    },
                    audience: if self.audience == Reader::Human {
                        Audience::Human
                    } else {
                        Audience::Llm
                    },
                    format: form,
                    token_budget: tokens * (ATTEMPTS - attempt) / (ATTEMPTS + 1),
                };
                let bundle = render(&graph, &request).map_err(|error| {
                    tracing::error!(%error, "cannot render a bundle");
                    Fault::internal()
                })?;
                let mut contents = bundle.markdown.into_iter().chain(bundle.json);
                output = ContextBundle {
                    mode,
                    format,
                    node_count: bundle.node_count,
                    edge_count: bundle.edge_count,
                    token_estimate: bundle.token_estimate,
                    truncation_flags: bundle
                        .truncation_flags
                        .into_iter()
                        .chain(has_more.then_some("max_nodes"))
                        .collect(),
                    redactions: bundle.redactions,
                    content: contents.next(),
                    content_json: contents.next(),
                    warnings: left_out.clone(),
                };
                if Answer::of(&output).fits(tokens) {
                    break;
                }
            }
            Ok(output.into())
        })
        .await
    }
}
