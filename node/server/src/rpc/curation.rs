//! The calls of `waggle curate`. The model runs in that client; nothing that it sends is trusted here.

mod apply;
mod evidence;
mod notes;
mod read;
mod undo;

use std::sync::Arc;

use waggle_domain::base::kind::Role;
use waggle_domain::base::scope::Scope;
use waggle_domain::federation::RecordKey;
use waggle_domain::graph::episode::Activity;
use waggle_domain::graph::transcript::{Session, Turn};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::curation_request::Action;
use waggle_proto::wire::{CurationReply, CurationRequest};
use waggle_recall::episode::is_of_episode;

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::access::WriteAccess;
use crate::guards::permissions::require_reading;

/// Most positions of a session that one call covers.
const POSITIONS_MAX: u32 = 1_000;

pub(super) async fn handle(engine: &Arc<Engine>, request: CurationRequest) -> Result<CurationReply, CallError> {
    let call = Call::new(engine, request.context)?;
    let action = request
        .action
        .ok_or_else(|| CallError::invalid("action", "is missing"))?;
    let project = match &action {
        Action::Read(request) => Some(request.scope.clone().unwrap_or_default().project),
        Action::Apply(request) => Some(request.scope.clone().unwrap_or_default().project),
        Action::Undo(_) => Some(String::new()),
        Action::Pending(_) => None,
    };
    call.linearize().await?;
    if let Some((permissions, project)) = call.current_view().await?.zip(project) {
        WriteAccess::of(&call).await?.require_membership(&project)?;
        require_reading(&permissions, &project)?;
    }
    match action {
        Action::Pending(filter) => {
            let access = WriteAccess::of(&call).await?;
            let mut reply = call
                .read(move |engine, rows| read::pending(rows, &filter, engine.now(rows)))
                .await?;
            // Everybody reads a read-only project, but only its members curate it.
            reply
                .sessions
                .retain(|session| access.require_membership(&session.project).is_ok());
            Ok(reply)
        }
        Action::Read(request) => Box::pin(read::next_turns(&call, request)).await,
        Action::Apply(request) => Box::pin(apply::apply(&call, request)).await,
        Action::Undo(request) => Box::pin(undo::undo(&call, request)).await,
    }
}

fn session_of(rows: TenantRows<'_>, scope: &Scope) -> Result<Session, CallError> {
    let session = rows.session(&scope.project_key(), &scope.session_id);
    session.ok_or_else(|| CallError::not_found("session", &scope.session_id))
}

/// The turn at a position, without its text, if a curator may read it. Each site curates its own conversations.
fn header_at(rows: TenantRows<'_>, scope: &Scope, index: u32) -> Option<Turn> {
    let id = rows.turn_at(&scope.project_key(), &scope.session_id, index)?;
    let (turn, _) = rows.turn_without_body(id)?;
    let is_local = rows.origin_site(RecordKey::Turn(id), &turn.author).is_none();
    let is_readable = match turn.role {
        Role::User | Role::Assistant => true,
        Role::Tool => is_of_episode(rows, &turn) && Activity::parse(&rows.turn(id)?.text).is_some(),
        Role::System => is_of_episode(rows, &turn),
    };
    (is_local && is_readable).then_some(turn)
}
