//! A person's last conversations, with which "continue where we stopped" works in another app.

use std::cmp::Reverse;

use waggle_domain::base::id::TurnId;
use waggle_domain::base::order::Order as _;
use waggle_domain::federation::RecordKey;
use waggle_domain::graph::transcript::Turn;

use super::{Line, Quote, Subject, one_line};
use crate::episode::title_of;
use crate::index::{Filter, Items};
use crate::pipeline::{Request, Source};
use crate::turns;

const LINES_MAX: usize = 3;
/// The index does not know who stored a turn. So the newest turns are grouped by conversation, and one row is read for each of the
/// newest conversations.
const TURNS_MAX: usize = 10_000;
const CONVERSATIONS_MAX: usize = 1_000;
/// Of the last message in a line.
const MESSAGE_BYTES_MAX: usize = 160;

/// A line for each, the latest first, under the handle of the person's last message. Only a first briefing has them.
pub(super) fn lines(source: Source<'_>, request: &Request) -> Vec<Line> {
    let Some(personal) = &request.personal_projects else {
        return Vec::new();
    };
    // The personal ones are found however much the colleagues have talked since.
    let mut last = own_last(source, request, Some(personal.clone()));
    last.extend(own_last(source, request, None));
    last.order_by_key(|turn| Reverse((turn.observed_at, turn.id)));
    last.dedup_by_key(|turn| turn.id);
    last.iter().take(LINES_MAX).map(|turn| line(source, turn)).collect()
}

fn own_last(source: Source<'_>, request: &Request, projects: Option<Vec<String>>) -> Vec<Turn> {
    let rows = source.rows;
    let filter = Filter {
        items: Items::Turns,
        projects,
        ..Filter::current(request.now)
    };
    let is_own = |id: &TurnId| {
        rows.turn_row(*id).is_some_and(|turn| {
            let is_readers = request
                .reader
                .as_ref()
                .is_some_and(|reader| reader.authors.contains(&turn.author));
            // A peer names its own authors, who may be spelled like this site's.
            is_readers && rows.origin_site(RecordKey::Turn(*id), &turn.author).is_none()
        })
    };
    let newest = source
        .index
        .read()
        .newest_of_each_conversation(&filter, rows.permissions(), TURNS_MAX);
    let own = newest.into_iter().take(CONVERSATIONS_MAX).filter(is_own);
    own.filter_map(|id| turns::read(rows, id)).take(LINES_MAX).collect()
}

fn line(source: Source<'_>, last: &Turn) -> Line {
    let session = &last.scope.session_id;
    let mut text = one_line(&last.text, MESSAGE_BYTES_MAX);
    if !session.is_empty()
        && let Some((first, title)) = title_of(source.rows, &last.scope.project_key(), session)
        && first != last.id
    {
        text = format!("{title} (last message: {text})");
    }
    let quote = Quote {
        text: text.clone(),
        turn: last.id,
        at: last.observed_at,
        author: last.author.clone(),
        odds: 1.0,
    };
    Line {
        text,
        subject: Subject::Quote(quote),
    }
}
