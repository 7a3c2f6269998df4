//! Why a recall found nothing.

use std::collections::BTreeSet;
use waggle_domain::base::scope::Scope;
use waggle_domain::state::tables::typed::TenantRows;

use super::request::{Context, touched_by};
use crate::graph::similar_names;
use crate::index::IndexAnswer;

/// The cause of an empty result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Empty {
    /// For programs.
    pub reason: &'static str,
    /// What to do about it.
    pub hint: String,
}

impl Empty {
    pub(crate) const ALL_CLOSED: &str = "all_closed";
}

pub(super) fn explain(cx: &Context<'_>, found: &IndexAnswer) -> Empty {
    let (rows, request) = (cx.rows, cx.request);
    let empty = |reason: &'static str, hint: String| Empty { reason, hint };
    let scope = &request.scope;
    if let Some(hint) = unknown_scope(rows, scope) {
        return empty("scope_unknown", hint);
    }
    let counts = &found.counts;
    if counts.in_scope == 0 && counts.removed_by_record == 0 {
        return empty(
            "no_memories_in_scope",
            "the scope exists and holds nothing; store something or widen the scope".to_owned(),
        );
    }
    if !request.query.trim().is_empty() && found.query_terms == 0 && found.no_match {
        return empty(
            "query_has_no_words",
            "the query holds only punctuation or stop words; say what it is about".to_owned(),
        );
    }
    let widen = "repeat with include_invalidated or as_of".to_owned();
    if counts.removed_by_record > 0 && counts.passed == 0 {
        return empty(
            "before_first_record",
            "as_of or known_at is earlier than anything in scope".to_owned(),
        );
    }
    let filtered = request.leaves_out_turns();
    if filtered && (counts.removed_by_type_or_tag > 0 || request.query.trim().is_empty()) {
        return empty(
            "filtered_by_type_or_tag",
            "matches exist, the node_types or tags remove them".to_owned(),
        );
    }
    if request.as_of.is_some() && counts.removed_scheduled > 0 && counts.removed_closed == 0 {
        return empty(
            "before_first_record",
            "as_of is earlier than the beginning of anything that matches".to_owned(),
        );
    }
    if counts.removed_closed > 0 {
        return empty(Empty::ALL_CLOSED, widen);
    }
    if counts.removed_scheduled > 0 {
        return empty("all_scheduled", widen);
    }
    if request.bounds.is_some() && counts.removed_by_period > 0 {
        return empty("no_match", "the only matches are outside since and until".to_owned());
    }
    if waggle_domain::governance::repositories::is_shared_name(&request.scope.project) {
        let hint = "nothing in this project matches by word or meaning; try other words, or the project .all for a wider scope";
        return empty("no_match", hint.to_owned());
    }
    empty(
        "no_match",
        "nothing in scope matches by word or meaning; try other words or a wider scope".to_owned(),
    )
}

/// What to say about a project of which the caller sees nothing.
pub(crate) fn unknown_project(rows: TenantRows<'_>, project: &str) -> Option<String> {
    if project.trim().is_empty() || rows.project(project).is_some() {
        return None;
    }
    if let Some(why) = rows.permissions().and_then(|view| view.why_hidden(project)) {
        return Some(why);
    }
    let settings = rows.project_settings();
    // A name that is not listed has been taken for one of the caller's personal projects. The caller knows only the name.
    let as_given = |stored: &str| match (
        waggle_domain::base::owner::person_of(stored),
        stored.splitn(3, '/').nth(2),
    ) {
        (Some(_), Some(name)) => name.to_owned(),
        _ => settings.shown(stored).to_owned(),
    };
    let project = &as_given(project);
    let known = rows.projects(1_000).into_iter().map(|known| as_given(&known.name));
    Some(match similar_names(project, known).as_slice() {
        [] => format!("no project '{project}' is known"),
        similar => format!("no project '{project}' is known; similar: {}", similar.join(", ")),
    })
}

/// Whether a given project, agent or session was never used; the hint names similar ones.
fn unknown_scope(rows: TenantRows<'_>, scope: &Scope) -> Option<String> {
    let hint = |what: &str, given: &str, similar: Vec<String>| {
        if similar.is_empty() {
            format!("no {what} '{given}' is known")
        } else {
            format!("no {what} '{given}' is known; similar: {}", similar.join(", "))
        }
    };
    if let Some(hint) = unknown_project(rows, &scope.project) {
        return Some(hint);
    }
    if !scope.agent_id.trim().is_empty() && rows.agent(&scope.agent_id).is_none() {
        // An agent's row does not say whose projects it has worked in.
        let known: BTreeSet<String> = match rows.permissions() {
            Some(_) => rows
                .sessions(None, 1_000)
                .into_iter()
                .flat_map(|session| session.agents)
                .collect(),
            None => rows.agents(1_000).into_iter().map(|agent| agent.name).collect(),
        };
        let known = known.into_iter();
        return Some(hint("agent", &scope.agent_id, similar_names(&scope.agent_id, known)));
    }
    if !scope.session_id.is_empty() {
        let project_key = scope.project_key();
        // Without a project any project's session counts; a new session of a known project is not a mistake.
        if project_key.is_empty() && touched_by(rows, &scope.session_id).is_empty() {
            let known = rows.sessions(None, 1_000).into_iter().map(|session| session.session_id);
            return Some(hint(
                "session",
                &scope.session_id,
                similar_names(&scope.session_id, known),
            ));
        }
    }
    None
}
