//! Recall, from a question to what is shown. Pure: it reads the rows and the index that it is given, and no clock.
//!
//! The weights and thresholds are in [`Tuning`], except those for episodes and prompts, which are beside their rules.

mod budget;
mod candidates;
mod discussion;
pub(crate) mod empty;
mod episodes;
mod excerpt;
mod exchange;
mod later;
mod list;
mod long_turns;
pub mod names;
pub mod narrowing;
pub mod news;
mod order;
pub mod phrases;
mod prompt;
mod repeats;
mod replaced;
mod request;
mod rerank;
mod result;
mod revisions;
mod routine;
mod row_cache;
mod select;
mod sharing;
mod statement;
mod stretch;
mod successors;
mod tastes;
mod thread;
mod weak;
mod withdrawn;
pub mod wordings;

use parking_lot::RwLock;
use waggle_domain::base::id::{Item, MemoryId, TurnId};
use waggle_domain::base::kind::Role;
use waggle_domain::state::tables::typed::TenantRows;

use crate::index::{Categories, Filter, Hit, ListedActivity, TenantIndex};
use crate::rank::Tuning;

pub use budget::entries_within;
pub use discussion::is_in_group;
pub use empty::Empty;
pub use exchange::was_corrected;
pub use prompt::continues_work;
pub use request::{Purpose, Request};
pub use result::{Body, Entry, Group, GroupKind, MemoryHit, Recall, Total, TurnHit, Unread};
pub use statement::is_statement;
pub use thread::Thread;
pub use weak::is_unknown_script;

use request::Context;

/// Best hits among which a note may amend a thread.
const NOTES_COMPARED: usize = 30;

/// Scores a text for a query, as a logit.
pub type Reranker<'a> = &'a dyn Fn(&str, &str) -> f32;

/// What recall reads.
#[derive(Clone, Copy)]
pub struct Source<'a> {
    /// The tenant's rows, as far as the caller may read them.
    pub rows: TenantRows<'a>,
    /// The tenant's index. It is locked only while it is searched.
    pub index: &'a RwLock<TenantIndex>,
    /// The cross-encoder, if one is to be used.
    pub reranker: Option<Reranker<'a>>,
    /// The constants.
    pub tuning: &'a Tuning,
}

/// What passes a request's filters, newest first and up to its limit.
pub fn newest(source: Source<'_>, request: &Request) -> Vec<Item> {
    let cx = Context::new(source, request);
    let index = source.index.read();
    index.newest(&cx.filter, cx.rows.permissions(), request.limit)
}

/// Those of the [`newest`] turns that have this role in a coding client's conversation. It reads no row.
pub fn newest_of_coding_clients(source: Source<'_>, request: &Request, role: Role) -> Vec<TurnId> {
    let items = newest(source, request);
    let index = source.index.read();
    let mut found = Vec::new();
    for item in items {
        if let Item::Turn(id) = item
            && let Some(turn) = index.coding_turn(id)
            && (turn.is_by_user, turn.is_by_tool) == (role == Role::User, role == Role::Tool)
        {
            found.push(id);
        }
    }
    found
}

/// The filter of what is current in a request's scope, whatever its query asks for.
pub(crate) fn current_in_scope(source: Source<'_>, request: &Request) -> Filter {
    Filter {
        kinds: Vec::new(),
        categories: Categories::default(),
        period: None,
        state: Filter::current(request.now).state,
        ..Context::new(source, request).filter
    }
}

/// The newest activities in scope with a failure, and those with a success, up to the request's limit each.
pub(crate) fn activities(source: Source<'_>, request: &Request) -> Vec<ListedActivity> {
    let cx = Context::new(source, request);
    let index = source.index.read();
    index.newest_activities(&cx.filter, cx.rows.permissions(), request.limit)
}

/// Answers a question.
pub fn recall(source: Source<'_>, request: &Request) -> Recall {
    search(source, std::slice::from_ref(request)).recall
}

/// All that a search finds.
#[derive(Default)]
pub struct Searched {
    pub recall: Recall,
    pub threads: Vec<Thread>,
}

/// What one query of a search has found, before any row is read for showing it.
struct Query<'a> {
    found: candidates::Found<'a>,
    is_weak: bool,
    /// The best memories, which may amend a thread.
    notes: Vec<MemoryId>,
    has_hits: bool,
}

/// Answers a question that somebody has asked. If nothing matches, the result says why.
///
/// `queries` come from [`wordings::join`], and there is at least one. Each has its own ranking and order in time, and they share a page.
pub fn search(source: Source<'_>, queries: &[Request]) -> Searched {
    let contexts = Context::of_each(source, queries);

    // Rank.
    let mut groups = Vec::new();
    let mut labels = successors::Labels::new();
    let mut outdated = Vec::new();
    let mut asked = Vec::new();
    let mut rankings = Vec::new();
    for cx in &contexts {
        let mut found = candidates::search(cx);
        let is_weak = !cx.request.is_exact() && weak::is_weak(cx, &found.answer);
        let has_ended = successors::substitute(cx, &mut found.answer.hits, &mut labels);
        found.answer.counts.removed_closed += usize::from(has_ended);
        let (mut hits, notes) = take_hits(cx, &mut found);
        episodes::rank(cx, found.query, &mut hits);
        rerank::apply(cx, found.query, &mut hits);
        let mut repetitions = Vec::new();
        if cx.request.folds_repeats && cx.request.narrowing.is_none() && !found.query.is_empty() {
            let (series, moved) = repeats::fold(cx, &mut hits);
            repetitions = moved;
            for one in series {
                if groups
                    .iter()
                    .all(|known: &Group| known.members.is_disjoint(&one.members))
                {
                    groups.push(one);
                }
            }
        }
        let own_outdated = order::in_time(cx, &mut hits);
        if !found.query.is_empty() {
            sharing::apply(cx, &mut hits, &own_outdated);
        }
        outdated.extend(own_outdated);
        hits.append(&mut repetitions);
        let has_hits = !hits.is_empty();
        asked.push(Query {
            found,
            is_weak,
            notes,
            has_hits,
        });
        rankings.push(wordings::Ranked { hits, is_weak });
    }
    let hits = wordings::fuse(rankings);
    let weak = asked.iter().all(|query| query.is_weak || !query.has_hits) && !hits.is_empty();
    // The first query with hits speaks for the search.
    let leading = asked.iter().position(|query| query.has_hits).unwrap_or(0);
    let cx = &contexts[leading];
    let request = cx.request;
    let is_list = asked[leading].found.query.trim().is_empty();

    // Select. Somebody may count the lines of a list or of a phrase, so those are read to their end.
    let items = Vec::from_iter(hits.iter().map(|hit| hit.item));
    let line_bytes_max = if is_list || request.is_exact() {
        usize::MAX
    } else {
        request.line_bytes_max
    };
    let select::Selected {
        mut entries,
        more,
        unread,
    } = select::page(&contexts, hits, &outdated, line_bytes_max);
    // Links and later statements lead elsewhere. A hit keeps its mark if one of those has outdated it.
    entries.retain(|entry| contexts.iter().any(|cx| cx.admits(entry.hit.item)));
    successors::mark(&mut entries, labels);
    let (mut empty, mut closest) = (None, Vec::new());
    if entries.is_empty() && request.shown.is_empty() {
        let answer = &mut asked[leading].found.answer;
        // What the index let pass had ended by what was known then. A turn whose words are hidden must not be announced as closed.
        let is_readable = |item: &Item| match item {
            Item::Memory(_) => true,
            Item::Turn(id) => cx.turn(*id).is_some(),
        };
        answer.counts.removed_closed += usize::from(items.iter().any(is_readable));
        let of_limits = request.narrowing.as_ref().and_then(|narrowing| narrowing.explain());
        let of_scope = empty::unknown_project(cx.rows, &request.scope.project);
        empty = of_limits
            .filter(|_| of_scope.is_none())
            .or_else(|| Some(empty::explain(cx, answer)));
        closest = select::closest(cx, candidates::closest(cx, answer));
    }

    // Show what came of it.
    let mut threads = Vec::new();
    let best = thread::best_turn(&entries);
    let of_best = best.map_or(leading, |entry| entry.hit.wording);
    if contexts[of_best].request.shows_threads() && (!asked[of_best].is_weak || request.thread_of.is_some()) {
        threads = thread::for_search(&contexts[of_best], best, &asked[of_best].notes);
    }
    threads.retain(|thread| request.narrowing.is_none() || thread.entry.is_some());

    // Excerpt.
    excerpt::cut(&contexts, &mut entries, request.json_bytes_max);
    excerpt::cut(std::slice::from_ref(cx), &mut closest, usize::MAX);
    if !weak && !is_list && request.reply_bytes > 0 {
        threads.extend(discussion::of_best(cx, &entries));
    }

    let states_total = request.states_total && (is_list || request.is_exact());
    let total = states_total.then(|| list::total(cx, &entries, more));

    let found = asked.swap_remove(leading).found;
    let recall = Recall {
        weak: weak && !entries.is_empty(),
        entries,
        closest,
        more,
        unread,
        empty,
        period_empty: found.period_empty,
        period_only: found.period_only,
        total_in_scope: cx.total_in_scope(),
        search: found.answer,
        total,
        groups,
    };
    Searched { recall, threads }
}

/// False for a prompt that gets nothing, whatever its vector is. Most later prompts only continue the work at hand, and then nothing but
/// a whole conversation on a new subject can help. The words alone find that.
pub fn may_serve_prompt(source: Source<'_>, request: &Request, purpose: Purpose) -> bool {
    if !continues_work(request, purpose) {
        return true;
    }
    let cx = Context::with_purpose(source, request, purpose);
    request.shows_threads() && prompt::clear_match(&cx, false).is_some()
}

/// Finds what to add to a coding agent's prompt. Nobody has asked for it, so only close matches count, and none is a good answer.
pub fn for_prompt(source: Source<'_>, request: &Request, purpose: Purpose) -> Searched {
    let cx = Context::with_purpose(source, request, purpose);
    let is_first = purpose == Purpose::FirstPrompt;

    // Candidates and their scores.
    let mut found = candidates::search(&cx);
    let weak = weak::is_weak(&cx, &found.answer);
    let (mut hits, notes) = take_hits(&cx, &mut found);
    let floor = prompt::floor(&cx, is_first, &hits);
    if floor.is_none() {
        hits.clear();
    }
    episodes::rank(&cx, found.query, &mut hits);
    rerank::apply(&cx, found.query, &mut hits);

    // Order in time, and select.
    let outdated = order::in_time(&cx, &mut hits);
    let has_diagnosis = floor.is_some_and(|floor| prompt::keep_close(&cx, floor, &mut hits, &outdated));
    let only = std::slice::from_ref(&cx);
    let select::Selected { mut entries, more, .. } = select::page(only, hits, &outdated, usize::MAX);
    prompt::keep_useful(&cx, &mut entries);

    // Show what came of it.
    let mut threads = Vec::new();
    if request.shows_threads() {
        threads = prompt::threads(&cx, is_first, has_diagnosis, &mut entries, &notes);
    }
    excerpt::cut(only, &mut entries, request.json_bytes_max);

    let recall = Recall {
        weak: weak && !entries.is_empty(),
        entries,
        closest: Vec::new(),
        more,
        unread: Unread::default(),
        empty: None,
        period_empty: found.period_empty,
        period_only: found.period_only,
        total_in_scope: cx.total_in_scope(),
        search: found.answer,
        total: None,
        groups: Vec::new(),
    };
    Searched { recall, threads }
}

/// The index's hits with the exact matches, and the best memories among them, which may amend a thread.
fn take_hits(cx: &Context<'_>, found: &mut candidates::Found<'_>) -> (Vec<Hit>, Vec<MemoryId>) {
    let mut hits = std::mem::take(&mut found.answer.hits);
    candidates::add_exact(cx, &mut hits);
    let mut notes = Vec::new();
    for hit in hits.iter().take(NOTES_COMPARED) {
        if let Item::Memory(id) = hit.item {
            notes.push(id);
        }
    }
    (hits, notes)
}
