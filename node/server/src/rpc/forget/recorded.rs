//! Finds the caller's own exchanges that are already stored and may repeat a text.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::Permissions;
use waggle_recall::index::{Filter, Focus, IndexQuery, Items, Preferences, StateFilter};
use waggle_recall::turns::exchange;

use super::compare::{Wordings, wordings_of};
use super::rules::{Exchange, Message};
use crate::call::{Call, ReadAccess};
use crate::engine::indexes::{Cover, Reach};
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

/// Further exchanges are read again for each search.
const KNOWN_BYTES_MAX: usize = 2 * BYTES_MAX;

pub(super) struct Recorded {
    pub(super) exchange: Exchange,
    /// When its first turn was said.
    pub(super) began: Millis,
    /// When its last turn was recorded.
    pub(super) at: Millis,
    /// For each message, once somebody has compared it.
    sentences: OnceLock<Vec<Wordings>>,
}

/// The exchanges that one call has read, by each of their turns. A deletion of many notes finds the same ones for each.
#[derive(Clone, Default)]
pub(super) struct Known {
    by_turn: BTreeMap<TurnId, Arc<Recorded>>,
    bytes: usize,
}

impl Known {
    fn add(&mut self, found: &Arc<Recorded>) {
        let messages = &found.exchange.messages;
        let is_new = messages.iter().any(|message| !self.by_turn.contains_key(&message.id));
        if is_new && self.bytes < KNOWN_BYTES_MAX {
            self.bytes += found.bytes();
            self.by_turn
                .extend(messages.iter().map(|message| (message.id, Arc::clone(found))));
        }
    }
}

impl Recorded {
    /// Each message with its sentences.
    pub(super) fn messages(&self) -> impl Iterator<Item = (&Message, &Wordings)> {
        let messages = &self.exchange.messages;
        let sentences = self
            .sentences
            .get_or_init(|| messages.iter().map(|message| wordings_of(&message.text)).collect());
        messages.iter().zip(sentences)
    }
    fn bytes(&self) -> usize {
        self.exchange.messages.iter().map(|message| message.text.len()).sum()
    }
}

/// The caller's exchanges that have most of the words of one of these texts, in any project that the caller may write to, the newest
/// first.
///
/// A damaged index or turn must not stop a deletion, so only an error that a retry can mend is returned.
pub(super) async fn own_exchanges(
    call: &Call,
    texts: Vec<String>,
    known: &mut Known,
) -> Result<Vec<Arc<Recorded>>, CallError> {
    match search(call, texts, known).await {
        Err(error) if !error.is_transient() => {
            tracing::warn!(?error, "the caller's exchanges cannot be searched for words to hide");
            Ok(Vec::new())
        }
        found => found.inspect(|all| all.iter().for_each(|one| known.add(one))),
    }
}

async fn search(call: &Call, texts: Vec<String>, known: &Known) -> Result<Vec<Arc<Recorded>>, CallError> {
    if texts.is_empty() {
        return Ok(Vec::new());
    }
    let reader = call.with_access(ReadAccess::WritableTranscripts);
    let cover = reader.cover(Reach::Tenant).await?;
    match call.engine.warm(&cover).await {
        Ok(()) => search_in(&reader, cover, texts, known.clone()).await,
        Err(error) if error.is_transient() => Err(error),
        // The indexes do not fit together, and a deletion cannot name a project.
        Err(_) => {
            let mut all: Vec<Arc<Recorded>> = Vec::new();
            for one in cover.each_part() {
                let bytes: usize = all.iter().map(|one| one.bytes()).sum();
                if bytes < BYTES_MAX {
                    call.engine.warm(&one).await?;
                    all.extend(search_in(&reader, one, texts.clone(), known.clone()).await?);
                }
            }
            all.order_by_key(|one| std::cmp::Reverse(one.at));
            Ok(all)
        }
    }
}

async fn search_in(
    reader: &Call,
    cover: Cover,
    texts: Vec<String>,
    known: Known,
) -> Result<Vec<Arc<Recorded>>, CallError> {
    let caller = reader.clone();
    let access = WriteAccess::of(reader).await?;
    let found = reader.read(move |engine, rows| {
        let now = engine.now(rows);
        let index = engine.index(&cover)?;
        // One key writes the exchanges of all end users. The index leaves out other users' equal words, which could fill all hits.
        let viewer = &caller.rights.viewer;
        let view = rows.permissions().cloned();
        let view = view.unwrap_or_else(|| Permissions::of_viewer(None, viewer));
        let view = view.hiding_end_users(viewer.end_user.is_none());
        let filter = Filter {
            items: Items::Turns,
            projects: viewer.end_user.clone().map(|user| vec![user]),
            tenant_wide: false,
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
                permissions: Some(&view),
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
                    let read = || {
                        Arc::new(Recorded {
                            began: turns.first().map_or(turn.observed_at, |first| first.observed_at),
                            at: turns.last().map_or(turn.recorded_at, |last| last.recorded_at),
                            exchange: Exchange::read(rows, &turns),
                            sentences: OnceLock::new(),
                        })
                    };
                    // The exchange may have got a further turn since it was read.
                    let is_whole = |one: &&Arc<Recorded>| one.exchange.messages.len() == turns.len();
                    let recorded = known.by_turn.get(&id).filter(is_whole).map_or_else(read, Arc::clone);
                    bytes += recorded.bytes();
                    all.push(recorded);
                }
            }
        }
        all.order_by_key(|one| std::cmp::Reverse(one.at));
        Ok(all)
    });
    found.await
}
