//! Erases a session, a project or everything.

use serde_json::{Map, Value};
use waggle_domain::cluster::meta::KeyScopes;
use waggle_domain::query::federation::foreign::clear_warning;
use wire::clear_request::What;

use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ClearAll {
    pub(super) confirm: bool,
    pub(super) dry_run: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ClearProject {
    project: Text<SCOPE_PART_BYTES_MAX>,
    #[serde(flatten)]
    consent: ClearAll,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ClearSession {
    session_id: Text<SCOPE_PART_BYTES_MAX>,
    project: ScopePart,
    #[serde(flatten)]
    consent: ClearAll,
}

output! {
    pub(super) struct Cleared {
        scope: String,
        project?: String,
        session_id?: String,
        deleted_nodes: u64,
        deleted_edges: u64,
        deleted_transcripts: u64,
        deleted_sessions: u64,
        evidence_removed: u64,
        counts_by_node_type: Map<String, Value>,
        dry_run: bool,
        receipt?: String,
        /// Of a dry run that would delete what other sites wrote: the peers that would lose it too.
        sites?: Vec<String>,
        warning?: Option<String>,
    }
}

impl Operation for ClearAll {
    type Output = Cleared;
    const TITLE: &str = "Delete everything";
    const DESCRIPTION: &str = "Delete all memory.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        self.clear(cx, What::All, String::new(), String::new()).await
    }
}

impl Operation for ClearProject {
    type Output = Cleared;
    const TITLE: &str = "Delete a project";
    const DESCRIPTION: &str = "Delete a project's data.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let project = named("project", self.project.0)?;
        self.consent.clear(cx, What::Project, project, String::new()).await
    }
}

impl Operation for ClearSession {
    type Output = Cleared;
    const TITLE: &str = "Delete a session";
    const DESCRIPTION: &str = "Delete a session's transcripts and the memories only they support.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let session_id = named("session_id", self.session_id.0)?;
        self.consent.clear(cx, What::Session, self.project.0, session_id).await
    }
}

fn named(field: &str, name: String) -> Result<String, Fault> {
    if name.trim().is_empty() {
        let what = format!("field '{field}' is blank; name what to delete, see list_context_scopes");
        return Err(Fault::validation(field, what));
    }
    Ok(name)
}

impl ClearAll {
    pub(super) async fn clear(
        self,
        cx: &Context<'_>,
        what: What,
        project: String,
        session_id: String,
    ) -> Outcome<Self> {
        let request = wire::ClearRequest {
            context: None,
            what: what.into(),
            project: project.clone(),
            session_id: session_id.clone(),
            confirm: self.confirm,
            dry_run: self.dry_run,
        };
        // An administrator's clear covers personal projects, and waits for no approval.
        let mut caller = cx.caller.clone();
        caller.identity.is_privileged = caller.scopes.contains(KeyScopes::ADMIN_WRITE)
            && caller.permissions.is_none()
            && (what != What::Session || !project.is_empty());
        let reply = cx.app.cluster.call(&caller, &cx.call, request).await?;
        Ok(Reply::from(Cleared {
            scope: what.as_str_name().to_lowercase(),
            project,
            session_id,
            deleted_nodes: reply.memories_by_kind.iter().sum(),
            deleted_edges: reply.links,
            deleted_transcripts: reply.turns,
            deleted_sessions: reply.sessions,
            evidence_removed: reply.evidence,
            counts_by_node_type: counts_by_type(&reply.memories_by_kind),
            dry_run: reply.dry_run,
            receipt: reply.receipt,
            warning: clear_warning(&reply.sites),
            sites: reply.sites,
        }))
    }
}
