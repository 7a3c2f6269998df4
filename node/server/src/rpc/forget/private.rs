//! Keeps the words of a personal or restricted note out of the conversations that more people read.

use waggle_domain::base::id::MemoryId;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::forget::WatchChange;

use super::plan::{Plan, statements_of};
use super::recorded::own_exchanges;
use super::rules::{Rules, Timing};
use super::{RECENT, owner, search_texts};
use crate::call::{Call, ReadAccess};
use crate::engine::watches::{NextChat, Watch, WholeExchanges};
use crate::error::CallError;
use crate::guards::access::WriteAccess;

/// What the writer of a note is told.
#[derive(Clone, Copy, Default)]
pub(in crate::rpc) struct Privacy {
    pub(in crate::rpc) has_hidden_words: bool,
    pub(in crate::rpc) lacks_request: bool,
}

/// For a note that an agent has stored or reworded. If few can read the note, this hides its words in the caller's recent exchanges
/// that more can read, and watches for the exchange that is still to come.
pub(in crate::rpc) async fn after_note(
    call: &Call,
    note: MemoryId,
    project: &str,
    request: Option<&str>,
) -> Result<Privacy, CallError> {
    let mut privacy = Privacy::default();
    let access = WriteAccess::of(call).await?;
    // Everybody reads what has no project.
    if !access.would_expose(project, "") {
        return Ok(privacy);
    }
    let is_recorded_openly = call
        .rights
        .destinations()
        .iter()
        .any(|open| access.would_expose(project, open));
    let request = request.filter(|quote| !quote.trim().is_empty());
    privacy.lacks_request = request.is_none() && is_recorded_openly;

    let all = call.with_access(ReadAccess::WholeTenant);
    let statements = all.read(move |_, rows| Ok(rows.resolved(note).map(|memory| statements_of(rows, &memory))));
    let Some(statements) = statements.await? else {
        return Ok(privacy);
    };
    let mut watched = Vec::new();
    statements.add_to(&mut watched, note);
    let now = call.engine.clock.wall();
    let mut rules = Rules::new(Watch {
        owner: owner(call),
        author: call.principal.clone(),
        at: now,
        item: note,
        private_project: Some(project.to_owned()),
        statements: watched.into(),
        quote: request.unwrap_or_default().into(),
        has_found_request: false,
        next_chat: NextChat::of(request.unwrap_or_default()),
        whole_exchanges: WholeExchanges::default(),
    });
    // First, because the exchange that asked may arrive during the search.
    call.engine.watches.keep(&call.tenant, rules.watch.clone());
    let mut plan = Plan::new(call);
    for recorded in own_exchanges(call, search_texts(&rules.watch), &mut plan.exchanges).await? {
        if recorded.at >= now.plus(-RECENT) && access.would_expose(project, &recorded.exchange.project) {
            rules.hide_in(call, &mut plan, &recorded.exchange, Timing::Recent).await;
        }
    }
    privacy.has_hidden_words = !plan.command.hidden.is_empty();
    plan.command.watch = Some((owner(call), WatchChange::PrivateNote(note)));
    plan.complete(call, Vec::new()).await?;
    propose_or_hide(call, plan).await?;
    rules.watch.whole_exchanges = WholeExchanges::default();
    call.engine.watches.update(&call.tenant, &rules.watch);
    Ok(privacy)
}

/// The plan also deletes the shared memories that were extracted from the hidden words. If that is refused, as when it would change a
/// pinned line, the words are still hidden.
pub(super) async fn propose_or_hide(call: &Call, mut plan: Plan) -> Result<(), CallError> {
    let writer = call.without_request().with_access(ReadAccess::WritableTranscripts);
    match writer
        .propose_always(TenantCommand::Forget(Box::new(plan.command.clone())))
        .await
    {
        Err(error) if !error.is_transient() && plan.command.deletes() => {
            plan.command.memories.clear();
            writer
                .propose_always(TenantCommand::Forget(Box::new(plan.command)))
                .await
                .map(drop)
        }
        written => written.map(drop),
    }
}
