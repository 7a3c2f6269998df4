//! The messages of a user that a context may quote: the newest, and those with a statement for the profile.

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::Role;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::is_end_user;
use waggle_domain::federation::RecordKey;
use waggle_domain::graph::transcript::Turn;
use waggle_language::dialogue::only_asks;

use super::profile::is_intact;
use super::quotes::{MESSAGE_BYTES_MAX, is_curated_turn};
use super::statements;
use crate::durability::Rating;
use crate::index::Items;
use crate::pipeline::{Request, Source, newest};

/// The newest turns that are examined.
const EXAMINED_MAX: usize = 200;
/// Among so many newest messages, requests count too. Older ones say little about their user.
const WITH_REQUESTS_MAX: usize = 8;
/// The probability from which a message is a request.
const REQUEST_MIN: f32 = 0.3;
/// Of one list.
const LISTED_MAX: usize = 1_000;

fn of_project(request: &Request) -> Request {
    let mut listing = request.clone();
    listing.strict_scope = true;
    listing.reader = None;
    listing.items = Items::Turns;
    listing.limit = EXAMINED_MAX;
    listing
}

/// In a team's project, the user is the reader alone. What mattered in a curated turn is a memory by now.
fn read(source: Source<'_>, request: &Request, item: Item) -> Option<Turn> {
    let Item::Turn(id) = item else { return None };
    let project = request.scope.project_key();
    let (header, _) = source.rows.turn_without_body(id)?;
    if header.role != Role::User {
        return None;
    }
    let turn = crate::turns::read(source.rows, id)?;
    let is_readers = request
        .reader
        .as_ref()
        .is_some_and(|reader| reader.authors.contains(&turn.author));
    let is_users = turn.scope.project_key() == project && (is_end_user(&project) || is_readers);
    let is_local = source.rows.origin_site(RecordKey::Turn(id), &turn.author).is_none();
    (is_users && is_local && !is_curated_turn(source.rows, &turn)).then_some(turn)
}

/// Statements before requests, and each newest first. A change in an end user's life may match neither the profile's scores nor the
/// query's words.
pub fn newest_messages(source: Source<'_>, request: &Request) -> Vec<Turn> {
    let mut statements = Vec::new();
    let mut requests = Vec::new();
    if !is_end_user(&request.scope.project_key()) {
        return statements;
    }
    for item in newest(source, &of_project(request)) {
        let Some(turn) = read(source, request, item) else {
            continue;
        };
        if turn.text.len() as u64 > MESSAGE_BYTES_MAX || only_asks(&turn.text) {
            continue;
        }
        let is_request = Rating::of(&turn.text, None).task >= REQUEST_MIN;
        if is_request && statements.len() + requests.len() >= WITH_REQUESTS_MAX {
            continue;
        }
        if is_intact(source.rows, request.now, &turn, &(0..turn.text.len())) {
            let list = if is_request { &mut requests } else { &mut statements };
            list.push(turn);
        }
    }
    statements.append(&mut requests);
    statements
}

/// Those, and every message of which the profile can quote a sentence. Also returns how many further ones there may be.
pub fn quotable_messages(source: Source<'_>, request: &Request) -> (Vec<Turn>, usize) {
    let mut messages = newest_messages(source, request);
    let (items, mut omitted) = statements::in_scope(source, &of_project(request));
    for one in items {
        let statements = one.statements.unwrap_or_default();
        if statements.is_empty() || messages.iter().any(|known| Item::Turn(known.id) == one.item) {
            continue;
        }
        if messages.len() == LISTED_MAX {
            omitted += 1;
        } else if let Some(turn) = read(source, request, one.item)
            && statements
                .iter()
                .any(|statement| is_intact(source.rows, request.now, &turn, &statement.range))
        {
            messages.push(turn);
        }
    }
    messages.order_by_key(|turn| std::cmp::Reverse(turn.observed_at));
    (messages, omitted)
}
