//! Finds the caller's own exchanges that are already stored and may repeat a text.

use std::collections::BTreeSet;

use waggle_domain::base::id::Item;
use waggle_domain::base::time::Millis;
use waggle_recall::index::{Filter, Focus, IndexQuery, Items, Preferences, StateFilter};
use waggle_recall::turns::exchange;

use super::rules::Exchange;
use crate::call::{Call, ReadAccess};
use crate::engine::indexes::Reach;
use crate::error::CallError;
use crate::guards::access::WriteAccess;

/// The texts that are searched for.
const SEARCHES_MAX: usize = 16;
/// The best hits of one search, of all authors, among which the caller's own are sought.
const HITS_MAX: usize = 200;
/// The caller's exchanges that one search adds.
const EXCHANGES_MAX: usize = 16;
/// No further exchange is read once those that were found have this many bytes.
const BYTES_MAX: usize = 4 * 1024 * 1024;

pub(super) struct Recorded {
    pub(super) exchange: Exchange,
    /// When its first turn was said.
    pub(super) began: Millis,
    /// When its last turn was recorded.
    pub(super) at: Millis,
}

/// The caller's exchanges that have most of the words of one of these texts, in any project that the caller may write to, the newest
/// first.
///
/// A damaged index or turn must not stop a deletion, so only an error that a retry can mend is returned.
pub(super) async fn own_exchanges(call: &Call, texts: Vec<String>) -> Result<Vec<Recorded>, CallError> {
    match search(call, texts).await {
        Err(error) if !error.is_transient() => {
            tracing::warn!(?error, "the caller's exchanges cannot be searched for words to hide");
            Ok(Vec::new())
        }
        found => found,
    }
}

async fn search(call: &Call, texts: Vec<String>) -> Result<Vec<Recorded>, CallError> {
    if texts.is_empty() {
        return Ok(Vec::new());
    }
    let reader = call.with_access(ReadAccess::WritableTranscripts);
    let cover = reader.warm_for(Reach::Tenant).await?;
    let caller = call.clone();
    let access = WriteAccess::of(call).await?;
    let found = reader.read(move |engine, rows| {
        let now = engine.now(rows);
        let index = engine.index(&cover)?;
        let filter = Filter {
            items: Items::Turns,
            state: StateFilter::At {
                at: now,
                closed: true,
                scheduled: true,
            },
            ..Filter::current(now)
        };
        let mut all = Vec::new();
        let mut seen = BTreeSet::new();
        let mut bytes = 0;
        for text in texts.iter().take(SEARCHES_MAX) {
            let query = IndexQuery {
                text,
                vector: None,
                filter: &filter,
                prefer: Preferences::default(),
                now,
                limit: HITS_MAX,
                explain: false,
                tuning: &engine.tuning,
            };
            let focus = Focus {
                permissions: rows.permissions(),
                ..Focus::default()
            };
            let answer = index.read().search(&query, focus);
            let wanted = all.len() + EXCHANGES_MAX;
            for hit in answer.hits.iter().chain(&answer.closest) {
                let Item::Turn(id) = hit.item else { continue };
                if all.len() < wanted
                    && bytes < BYTES_MAX
                    && !seen.contains(&id)
                    && let Some(turn) = rows.turn_row(id).filter(|turn| caller.is_own(&turn.author))
                    && access.require(&turn.scope.project).is_ok()
                {
                    let turns = exchange(rows, &turn);
                    seen.extend(turns.iter().map(|turn| turn.id));
                    let exchange = Exchange::read(rows, &turns);
                    bytes += exchange
                        .messages
                        .iter()
                        .map(|message| message.text.len())
                        .sum::<usize>();
                    all.push(Recorded {
                        began: turns.first().map_or(turn.observed_at, |first| first.observed_at),
                        at: turns.last().map_or(turn.recorded_at, |last| last.recorded_at),
                        exchange,
                    });
                }
            }
        }
        all.sort_by_key(|one| std::cmp::Reverse(one.at));
        Ok(all)
    });
    found.await
}
