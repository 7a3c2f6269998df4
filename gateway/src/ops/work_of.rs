//! Answers an agent's "What did Ben work on yesterday?" with the conversations and notes of that person or agent. No turn
//! has those words.

use std::collections::BTreeSet;
use std::time::Duration;

use waggle_domain::base::kind::Role;
use waggle_domain::base::order::Order as _;
use waggle_language::text::cues::subject_terms;
use waggle_language::text::word_terms;

use super::prelude::*;

/// Terms of a name.
const NAME_TERMS_MAX: usize = 3;
/// The newest memories of a person or an agent that are looked at.
const NOTES_MAX: u32 = 200;
/// A service may be named like a topic, as in "How does billing work?", so without a period this many matches stay first.
const MATCHES_KEPT: usize = 3;
const LOOKUP_TIME_MAX: Duration = Duration::from_secs(1);

/// A line for each conversation and note, latest first. `None` unless the query names somebody who has some, and nothing else.
pub(super) async fn find(
    cx: &Context<'_>,
    request: &wire::QueryRequest,
    found: &wire::QueryReply,
) -> Result<Option<wire::QueryReply>, Fault> {
    let read = found.interpreted.clone().unwrap_or_default();
    let work = word_terms("work working worked busy conversation conversations session sessions");
    let has_period = read.period_from.is_some() || read.period_to.is_some();
    let asks_for_work = has_period || !work.is_disjoint(&word_terms(&request.query));
    let named = &(&subject_terms(&request.query) - &word_terms(&read.words.join(" "))) - &work;
    if !asks_for_work || named.is_empty() || named.len() > NAME_TERMS_MAX || !request.kinds.is_empty() || request.traps
    {
        return Ok(None);
    }
    // "Did the sync work?" names no person, and listing a large tenant's conversations would take longer than the search.
    let terms = Vec::from_iter(named.iter().cloned());
    let is_no_person = names_nobody(cx, terms.clone()).await;
    let listing = wire::ListScopesRequest {
        agent_terms: if is_no_person { terms } else { Vec::new() },
        project: request.scope.clone().unwrap_or_default().project,
        said_from: read.period_from,
        said_to: read.period_to,
        ..Default::default()
    };
    let scopes = cx.send(listing).await?;
    let agent = scopes
        .agents
        .into_iter()
        .map(|agent| agent.name)
        .find(|name| word_terms(name) == named);
    if is_no_person && agent.is_none() {
        return Ok(None);
    }
    let notes = notes(cx, request, &named, agent.clone()).await?;
    let lacks_older_notes = notes.is_cut && notes.oldest >= read.period_from.unwrap_or(i64::MIN);
    let mut notes = notes.stored;
    notes.retain(|note| {
        (read.period_from.unwrap_or(i64::MIN)..read.period_to.unwrap_or(i64::MAX)).contains(&said_at(note))
    });
    let mut sessions = scopes.sessions;
    let names = cx
        .names(sessions.iter().map(|session| &session.author).collect::<BTreeSet<_>>())
        .await;
    sessions.retain(|session| {
        let is_named = |person: PersonName| named.is_subset(&word_terms(&person.name));
        let is_agents = agent.as_ref().is_some_and(|agent| session.agents.contains(agent));
        !session.title_turn_id.is_empty() && (is_agents || names.person(&session.author).is_some_and(is_named))
    });
    sessions.order_by_key(|session| std::cmp::Reverse(session.ended_at));
    let mut listed = wire::QueryReply {
        more: sessions.len().max(notes.len()) > request.max_nodes as usize,
        read_at: found.read_at,
        total: Some(wire::ListTotal {
            notes: notes.len() as u64,
            sections: 0,
            turns: sessions.len() as u64,
        }),
        ..Default::default()
    };
    if scopes.truncated {
        listed
            .warnings
            .push("list_cut: only the newest conversations were searched; name a project or a period".to_owned());
    }
    if lacks_older_notes {
        let warning = format!("list_cut: only the newest {NOTES_MAX} notes were read; `by` lists all of a writer's");
        listed.warnings.push(warning);
    }
    if !sessions.is_empty() {
        "conversations by their titles; memory_replay opens one".clone_into(&mut listed.hint);
    }
    if !notes.is_empty() && !found.weak && !found.is_news && !has_period {
        listed.nodes.extend(found.nodes.iter().take(MATCHES_KEPT).cloned());
        // These lines are then no list of anything.
        listed.total = None;
    }
    for note in notes.into_iter().take(request.max_nodes as usize) {
        if listed
            .nodes
            .iter()
            .flat_map(|hit| &hit.memory)
            .all(|shown| shown.id != note.id)
        {
            listed.nodes.push(wire::NodeHit {
                memory: Some(note),
                ..Default::default()
            });
        }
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
            scope: Some(wire::Scope {
                project: session.project,
                ..Default::default()
            }),
            ..Default::default()
        });
    }
    Ok(Some(listed).filter(|listed| !listed.turns.is_empty() || !listed.nodes.is_empty()))
}

/// False if the meta shard does not say so in time.
async fn names_nobody(cx: &Context<'_>, name_terms: Vec<String>) -> bool {
    let request = wire::PeopleRequest {
        tenant: cx.caller.tenant.to_string(),
        name_terms,
        ..Default::default()
    };
    let reply = tokio::time::timeout(LOOKUP_TIME_MAX, cx.send_meta(request)).await;
    matches!(reply, Ok(Ok(reply)) if reply.names_nobody)
}

#[derive(Default)]
struct Notes {
    stored: Vec<wire::Memory>,
    /// Whether there are older memories than those that were read, and when the last of those was said.
    is_cut: bool,
    oldest: i64,
}

/// What an agent of that name has stored on purpose, or else the people of that name.
async fn notes(
    cx: &Context<'_>,
    query: &wire::QueryRequest,
    name: &BTreeSet<String>,
    agent: Option<String>,
) -> Result<Notes, Fault> {
    // A list knows neither an earlier time nor tags, and an end user learns no employee's name.
    if cx.caller.identity.end_user.is_some() || query.as_of.or(query.known_at).is_some() || !query.tags.is_empty() {
        return Ok(Notes::default());
    }
    let mut authors = Vec::new();
    if agent.is_none() {
        // A search must work while the meta shard does not respond.
        let lookup = super::people::authors_named(cx, |other, _| name.is_subset(&word_terms(other)));
        let Ok(Ok(found)) = tokio::time::timeout(LOOKUP_TIME_MAX, lookup).await else {
            return Ok(Notes::default());
        };
        if found.is_empty() {
            return Ok(Notes::default());
        }
        authors = found;
    }
    let request = wire::ListRequest {
        scope: Some(wire::Scope {
            project: cx.scope.project.clone(),
            agent_id: agent.unwrap_or_default(),
            ..Default::default()
        }),
        order: wire::list_request::Order::Newest.into(),
        limit: NOTES_MAX,
        authors,
        ..Default::default()
    };
    let mut stored = cx.send(request).await?.memories;
    let is_cut = stored.len() >= NOTES_MAX as usize;
    let oldest = stored.last().map_or(i64::MAX, said_at);
    stored.retain(|note| super::page::origin(note) == "explicit" && !attributes(note).is_document());
    Ok(Notes { stored, is_cut, oldest })
}
