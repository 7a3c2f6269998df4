//! Answers an agent's "What did Ben work on yesterday?" with that person's conversations. No turn has those words.

use std::collections::BTreeSet;

use waggle_domain::base::kind::Role;
use waggle_language::text::cues::subject_terms;
use waggle_language::text::word_terms;

use super::prelude::*;

/// Terms of a name.
const NAME_TERMS_MAX: usize = 3;

/// A line for each conversation, latest first. `None` unless the query names somebody with conversations, and nothing else.
pub(super) async fn conversations(
    cx: &Context<'_>,
    request: &wire::QueryRequest,
    found: &wire::QueryReply,
) -> Result<Option<wire::QueryReply>, Fault> {
    let read = found.interpreted.clone().unwrap_or_default();
    let work = word_terms("work working worked busy conversation conversations session sessions");
    let has_period = read.period_from.is_some() || read.period_to.is_some();
    let asks_for_work = has_period || !work.is_disjoint(&word_terms(&request.query));
    let named = &(&subject_terms(&request.query) - &word_terms(&read.words.join(" "))) - &work;
    if !asks_for_work || named.is_empty() || named.len() > NAME_TERMS_MAX || !request.kinds.is_empty() {
        return Ok(None);
    }
    let listing = wire::ListScopesRequest {
        project: request.scope.clone().unwrap_or_default().project,
        said_from: read.period_from,
        said_to: read.period_to,
        ..Default::default()
    };
    let scopes = cx.send(listing).await?;
    let mut sessions = scopes.sessions;
    let names = cx
        .names(sessions.iter().map(|session| &session.author).collect::<BTreeSet<_>>())
        .await;
    sessions.retain(|session| {
        let is_named = |person: PersonName| named.is_subset(&word_terms(&person.name));
        !session.title_turn_id.is_empty() && names.person(&session.author).is_some_and(is_named)
    });
    sessions.sort_by_key(|session| std::cmp::Reverse(session.ended_at));
    let mut listed = wire::QueryReply {
        hint: "conversations by their titles; memory_replay opens one".to_owned(),
        more: sessions.len() > request.max_nodes as usize,
        read_at: found.read_at,
        ..Default::default()
    };
    if scopes.truncated {
        listed
            .warnings
            .push("list_cut: only the newest conversations were searched; name a project or a period".to_owned());
    }
    for session in sessions.into_iter().take(request.max_nodes as usize) {
        listed.ranking.push(wire::FusionHit {
            is_turn: true,
            id: session.title_turn_id.clone(),
            score: 1.0,
        });
        listed.turns.push(wire::TurnHit {
            turn_id: session.title_turn_id,
            role: Role::User.number().into(),
            text: session.title,
            observed_at: session.started_at,
            author: session.author,
            ..Default::default()
        });
    }
    Ok(Some(listed).filter(|listed| !listed.turns.is_empty()))
}
