//! What an administrator is told before a project's members change: how much it holds, and who has written there lately.

use std::collections::BTreeSet;

use waggle_domain::base::time::Millis;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::ListScopesReply;

use super::feed;
use super::scopes::project_info;

const RECENT: i64 = 90 * Millis::DAY;
/// Most projects below one name, and most of the tenant's changes and of these projects' conversations that are looked at.
const PROJECTS_MAX: usize = 10_000;
const CHANGES_MAX: usize = 50_000;
const SESSIONS_MAX: usize = 10_000;
/// Most authors of an answer.
const WRITERS_MAX: usize = 200;

pub(super) fn of(rows: TenantRows<'_>, roots: &[String], now: Millis) -> ListScopesReply {
    let mut reply = ListScopesReply::default();
    let mut keys = BTreeSet::new();
    for root in roots {
        let found = rows.projects_under(root, PROJECTS_MAX);
        reply.truncated |= found.len() == PROJECTS_MAX;
        for (key, project) in found {
            if keys.insert(key) {
                reply.projects.push(project_info(project));
            }
        }
    }
    if keys.is_empty() {
        return reply;
    }
    let since = now.plus(-RECENT);
    let mut writers = BTreeSet::new();
    for (_, change) in feed::changes_back(rows, rows.state().changes).take(CHANGES_MAX) {
        if change.at < since {
            break;
        }
        if keys.contains(&change.scope.project_key()) {
            writers.insert(change.author.0);
        }
    }
    // A conversation from which nothing was extracted is not among the changes.
    let sessions = keys.iter().flat_map(|key| {
        let own = rows.sessions(Some(key), SESSIONS_MAX).into_iter();
        own.map(move |session| (key, session))
    });
    for (key, session) in sessions.take(SESSIONS_MAX) {
        let last = session.turn_count.saturating_sub(1);
        if session.last_used_at >= since
            && let Some((_, id)) = rows.turns_from(key, &session.session_id, last, 1).pop()
            && let Some(turn) = rows.turn_row(id)
        {
            writers.insert(turn.author.0);
        }
    }
    reply.writers = writers.into_iter().take(WRITERS_MAX).collect();
    reply
}
