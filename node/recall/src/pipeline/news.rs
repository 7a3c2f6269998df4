//! Decides whether a question gets a list in place of a search's hits, as "What is new this week?" does.

use waggle_domain::base::id::Item;
use waggle_domain::base::time::Millis;
use waggle_language::text::cues::subject_terms;
use waggle_language::text::word_terms;

use super::request::{Context, Request};
use super::result::Recall;
use super::{Source, candidates, list};
use crate::index::{Filter, Items};

pub use list::List;

/// The period of a question that names neither one nor a subject.
const USUAL_PERIOD: i64 = 7 * Millis::DAY;

/// The list for a blank query, and for one that has a period and no subject. Neither needs a search, whatever its other wordings are.
///
/// "On 12 May the auditors came" may have been stored in June. So a named date without items gets a search in place of an empty list.
pub fn without_search(source: Source<'_>, request: &Request) -> Option<List> {
    let has_no_subject = || subject_terms(&candidates::without_time_words(request)).is_empty();
    let is_plain = request.query.trim().is_empty() || (request.period().is_some() && has_no_subject());
    if !is_plain || !may_list(request) {
        return None;
    }
    let list = list::of(&Context::new(source, request), request.period());
    let names_date = request.intent.names_date && request.bounds.is_none();
    (!names_date || !list.recall.entries.is_empty()).then_some(list)
}

/// `None` if the search has answered the question, or nothing happened in its period.
pub fn instead_of(source: Source<'_>, request: &Request, found: &Recall) -> Option<List> {
    if !may_list(request) {
        return None;
    }
    let cx = Context::new(source, request);
    let question = candidates::without_time_words(request);
    let subject = subject_terms(&question);
    let is_unanswered = found.weak || found.period_only || found.entries.is_empty();
    let asks_what_went_on = word_terms(&question).len() > subject.len();
    // A handbook has any such word somewhere, and does not say what went on.
    let best = found.entries.first().map(|entry| entry.hit.item);
    let is_diverted = question.trim().contains(' ') && best.is_some_and(|item| source.index.read().is_section(item));
    let period = match request.period() {
        Some(period) => period,
        None if asks_what_went_on && (is_unanswered || is_diverted) => {
            (request.now.plus(-USUAL_PERIOD), Millis(i64::MAX))
        }
        None => return None,
    };
    let list_of = |cx: &Context<'_>| Some(list::of(cx, Some(period))).filter(|list| !list.recall.entries.is_empty());
    if let Some(project) = named_project(&cx, &question) {
        let mut narrowed = request.clone();
        narrowed.scope.project = project;
        let cx = Context::new(source, &narrowed);
        // Without a period, the project's own page may well be what was asked for.
        let is_own_page =
            matches!(best, Some(Item::Memory(id)) if cx.memory(id).is_some_and(|memory| cx.is_in_scope(&memory)));
        if is_own_page && !is_unanswered && request.period().is_none() {
            return None;
        }
        return list_of(&cx);
    }
    // That the subject's memory has been retired is an answer too.
    let is_retired = found
        .empty
        .as_ref()
        .is_some_and(|empty| empty.reason == super::Empty::ALL_CLOSED);
    if subject.is_empty() {
        return list_of(&cx);
    }
    if !is_unanswered || is_retired || request.period().is_none() {
        return None;
    }
    let mut list = list_of(&cx)?;
    list.is_unanswered = true;
    Some(list)
}

/// The search itself lists a type, a tag, a place and the like.
fn may_list(request: &Request) -> bool {
    let is_filtered = request.leaves_out_turns() || request.strict_scope;
    let has_place = request
        .narrowing
        .as_ref()
        .is_some_and(|narrowing| narrowing.has_place || narrowing.is_exact);
    !is_filtered && !has_place && request.items == Items::Both && request.known_at.is_none()
}

/// The searched project whose name is the question's whole subject.
fn named_project(cx: &Context<'_>, question: &str) -> Option<String> {
    let words = question
        .split_whitespace()
        .map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()));
    let subject = Vec::from_iter(words.filter(|word| !subject_terms(word).is_empty()));
    let key = cx.rows.project_settings().list().key_of(&subject.join(" "));
    if key.is_empty() || !cx.projects.have(&key) {
        return None;
    }
    let filter = Filter {
        projects: Some(vec![key.clone()]),
        tenant_wide: false,
        period: None,
        bounds: None,
        ..cx.filter.clone()
    };
    let any = cx.source.index.read().newest(&filter, cx.rows.permissions(), 1);
    (!any.is_empty()).then_some(key)
}
