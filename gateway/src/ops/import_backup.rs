use waggle_domain::base::id::Principal;
use waggle_domain::cluster::meta::KeyScopes;
use waggle_formats::abhi::Importer;
use wire::import_head::Strategy as WireStrategy;

use super::import_vault::FileArguments;
use super::prelude::*;
use crate::route::Call;
use crate::transfer::import::{self, Import};
use crate::transfer::source::Source;

/// The most conflicts, renamed nodes and losses that a tool result lists. `POST /api/graph/import` lists more losses.
const LISTED_MAX: usize = 50;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ImportBackup {
    #[serde(flatten)]
    file: FileArguments,
    #[serde(flatten)]
    options: ImportOptions,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ImportOptions {
    /// branch: new ids
    #[schemars(extend("default" = "merge"))]
    pub(super) strategy: Strategy,
    /// Import into
    #[schemars(extend("x-keep-empty" = true))]
    pub(super) project: Option<Text<SCOPE_PART_BYTES_MAX>>,
    /// Drop edges without ends
    pub(super) allow_dangling: bool,
    pub(super) dry_run: bool,
    /// Bring deleted memories back, under new ids. Needs admin:write
    #[schemars(extend("x-hidden" = true))]
    pub(super) undelete: bool,
    /// Also take what an erasure could not search at an evicted peer. Needs admin:write
    #[schemars(extend("x-hidden" = true))]
    accept_unsearched: bool,
    /// Records stay in their end users' projects below `project`
    #[schemars(extend("x-hidden" = true))]
    per_user: bool,
}

#[derive(Clone, Copy, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Strategy {
    Merge,
    SkipExisting,
    Overwrite,
    Branch,
}

output! {
    pub(super) struct BackupImported {
        format: &'static str,
        nodes_created: u64,
        nodes_updated: u64,
        nodes_unchanged: u64,
        edges_created: u64,
        edges_updated: u64,
        edges_unchanged: u64,
        transcripts_created: u64,
        sessions_created: u64,
        tombstones_created: u64,
        dangling_edges_dropped: u64,
        conflicts: Vec<ImportConflict>,
        conflict_count: u64,
        hash_verified: bool,
        dry_run: bool,
        commands: u32,
        warnings?: Vec<String>,
        loss_count?: u64,
        losses?: Vec<Loss>,
        renamed?: Vec<Renamed>,
        /// In a dry run: the first 1,000 shared projects that the file names.
        projects?: Vec<String>,
    }

    pub(super) struct ImportConflict {
        record: String,
        id: String,
        reason: String,
        fields: String,
    }

    /// A field that was not imported in full.
    pub(super) struct Loss {
        record: &'static str,
        id: String,
        field: &'static str,
        reason: &'static str,
    }

    pub(super) struct Renamed {
        from: String,
        to: String,
    }
}

impl Operation for ImportBackup {
    type Output = BackupImported;
    const TITLE: &str = "Import";
    const DESCRIPTION: &str = "Import a backup; repeating it changes nothing.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let source = self.file.open(cx).await?;
        let _permit = cx.app.transfer.enter(cx.caller)?;
        let mut report = self.options.import(cx, &cx.call, source).await?;
        report.losses.truncate(LISTED_MAX);
        self.file.release(cx, report.dry_run);
        Ok(report.into())
    }
}

impl ImportOptions {
    pub(super) async fn import(self, cx: &Context<'_>, call: &Call, source: Source) -> Result<BackupImported, Fault> {
        if self.undelete || self.accept_unsearched {
            cx.caller.require(KeyScopes::ADMIN_WRITE)?;
        }
        let import = Import {
            per_user: self.per_user,
            undelete: self.undelete,
            accepts_unsearched: self.accept_unsearched,
            source,
            strategy: match self.strategy {
                Strategy::Merge => WireStrategy::Merge,
                Strategy::SkipExisting => WireStrategy::SkipExisting,
                Strategy::Overwrite => WireStrategy::Overwrite,
                Strategy::Branch => WireStrategy::Branch,
            },
            project: self.project.map(|project| project.0),
            allow_dangling: self.allow_dangling,
            dry_run: self.dry_run,
            importer: Importer {
                author: Principal(cx.principal()),
                at: cx.app.clock.wall(),
            },
        };
        let done = import::run(cx.app, cx.caller, call, &import).await?;
        let reply = done.reply;
        let (nodes, edges) = (reply.memories.unwrap_or_default(), reply.links.unwrap_or_default());
        let conflict = |conflict: wire::ImportConflict| ImportConflict {
            record: conflict.record,
            id: id(&conflict.id),
            reason: conflict.reason,
            fields: conflict.field,
        };
        let loss = |loss: waggle_formats::abhi::Loss| Loss {
            record: loss.record,
            id: loss.id,
            field: loss.field,
            reason: loss.reason,
        };
        let renamed = |renamed: &wire::RenamedMemory| Renamed {
            from: id(&renamed.from),
            to: id(&renamed.to),
        };
        Ok(BackupImported {
            format: done.format,
            projects: if self.dry_run { done.projects } else { Vec::new() },
            warnings: import_warnings(reply.masked, reply.with_private_text),
            nodes_created: nodes.created,
            nodes_updated: nodes.updated,
            nodes_unchanged: nodes.unchanged,
            edges_created: edges.created,
            edges_updated: edges.updated,
            edges_unchanged: edges.unchanged,
            transcripts_created: reply.turns.unwrap_or_default().created,
            sessions_created: reply.sessions.unwrap_or_default().created,
            tombstones_created: reply.tombstones.unwrap_or_default().created,
            dangling_edges_dropped: done.dangling_dropped,
            conflicts: reply.conflicts.into_iter().take(LISTED_MAX).map(conflict).collect(),
            conflict_count: reply.conflict_count,
            hash_verified: done.hash_verified,
            dry_run: self.dry_run,
            commands: reply.commands,
            loss_count: done.loss_count,
            losses: done.losses.into_iter().map(loss).collect(),
            renamed: reply.renamed.iter().take(LISTED_MAX).map(renamed).collect(),
        })
    }
}
