//! The exchange that asked for a deletion or a private note is usually recorded after it, and would tell it again. So each exchange
//! that arrives is compared with what its caller's agents have just done, before anything is extracted from it.

use std::ops::Range;

use waggle_domain::base::id::{MemoryId, Principal, TurnId};
use waggle_domain::base::kind::Role;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::removal::RemovalCause;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::{Command, TenantCommand};
use waggle_domain::state::forget::{self, Forget, WatchChange, Watched};
use waggle_domain::state::handoff::NewMessage;
use waggle_domain::state::tables::TenantKey;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::turns::exchange;

use super::compare::Statements;
use super::plan::{Plan, statements_of};
use super::rules::{Exchange, Message, Rules, Timing};
use super::{RECENT, owner};
use crate::call::{Call, ReadAccess};
use crate::engine::watches::{NextChat, Watch, WholeExchanges};
use crate::error::CallError;
use crate::guards::access::WriteAccess;
use crate::rpc::prompt_links::{SKEW_MAX, period_of};

/// The items of a batch that are read.
const ITEMS_MAX: usize = 256;
/// How long an agent is taken to have worked on a prompt that it never answered.
const UNANSWERED_MAX: i64 = 30 * 60 * Millis::SECOND;

/// What the comparison of an exchange has found.
#[derive(Default)]
pub(in crate::rpc) struct Screened {
    pub(in crate::rpc) hidden: Vec<(TurnId, Range<usize>)>,
    pub(in crate::rpc) may_be_request: bool,
    /// The watches that take it for a request that was not quoted.
    refusing: Vec<Watch>,
    /// The watches that have waited for a chat until this one.
    answered: Vec<Watch>,
    /// The watches that it was compared with.
    watches: Vec<Watch>,
}

impl Screened {
    /// Whether all of it is hidden as a request.
    pub(in crate::rpc) fn is_refused(&self) -> bool {
        !self.refusing.is_empty()
    }

    /// For a call that can no longer fail. From now on, the same words are the agent's deliberate repeat.
    pub(in crate::rpc) async fn confirm(&mut self, call: &Call) {
        for watch in &mut self.refusing {
            watch.next_chat = NextChat::Refused(call.request_id().cloned());
            watch.has_found_request = true;
            call.engine.watches.update(&call.tenant, watch);
        }
        for watch in self.refusing.iter().chain(&self.answered) {
            // Without this row, the next leader refuses one more chat, which its agent can repeat too.
            let mut command = Forget::new(call.tenant.clone());
            command.watch = Some((watch.owner, WatchChange::ChatCame(watch.item)));
            let command = Command::Tenant(TenantCommand::Forget(Box::new(command)));
            if call.engine.placement.load().may_use(command.min_format())
                && let Err(error) = call.engine.execute(call.shard, command).await
            {
                tracing::debug!(?error, "could not note that an awaited chat has come");
            }
        }
    }

    /// A turn's text with blanks for what is hidden, so that offsets still hold.
    pub(in crate::rpc) fn blanked(&self, id: TurnId, text: &str) -> String {
        let mut rest = text.to_owned();
        for (_, range) in self.hidden.iter().filter(|(turn, _)| *turn == id) {
            if rest.get(range.clone()).is_some() {
                rest.replace_range(range.clone(), &" ".repeat(range.len()));
            }
        }
        rest
    }
}

/// For an exchange that a chat app is about to record. Its spans are stored first, so that its words are at no moment readable.
pub(in crate::rpc) async fn before_chat(
    call: &Call,
    project: &str,
    messages: Vec<Message>,
) -> Result<Screened, CallError> {
    let watches = watches_in(call, around_now(call)).await?;
    // The turns of a retry were stored under other IDs, and compared then.
    if !watches.is_empty() && call.first_outcome().await?.is_some() {
        let id = call.request_id().cloned();
        let own = [NextChat::Refusing(id.clone()), NextChat::Refused(id)];
        let mut refusing = watches;
        refusing.retain(|watch| own.contains(&watch.next_chat));
        return Ok(Screened {
            refusing,
            ..Screened::default()
        });
    }
    let exchange = Exchange {
        project: project.to_owned(),
        messages,
        began: None,
    };
    let (screened, plan) = compare(call, watches, &exchange, Timing::Chat).await?;
    plan.propose_spans(call).await?;
    Ok(screened)
}

fn around_now(call: &Call) -> Range<Millis> {
    let now = call.engine.clock.wall();
    now.plus(-RECENT)..now.plus(RECENT)
}

/// An agent may delete and record at once. A watch that began while the exchange was being stored is applied afterwards, and then also
/// deletes what was extracted from the hidden words.
pub(in crate::rpc) async fn after_chat(
    call: &Call,
    screened: &mut Screened,
    turns: &[TurnId],
) -> Result<(), CallError> {
    let period = around_now(call);
    let mut watches = call.engine.watches.of(&call.tenant, owner(call));
    watches.retain(|watch| period.contains(&watch.at) && !screened.watches.iter().any(|seen| seen.is(watch)));
    if watches.is_empty() {
        return Ok(());
    }
    let turns = turns.to_vec();
    let all = call.with_access(ReadAccess::WholeTenant);
    let found = all.read(move |_, rows| {
        watches.retain(|watch| !is_undone(rows, watch));
        Ok((watches, Exchange::read(rows, &turns_of(rows, &turns))))
    });
    let (watches, mut exchange) = found.await?;
    exchange.began = None;
    let (late, mut plan) = compare(call, watches, &exchange, Timing::Chat).await?;
    if !late.hidden.is_empty() {
        plan.complete(call, Vec::new()).await?;
        super::private::propose_or_hide(call, plan).await?;
    }
    screened.hidden.extend(late.hidden);
    screened.may_be_request |= late.may_be_request;
    screened.refusing.extend(late.refusing);
    screened.answered.extend(late.answered);
    Ok(())
}

/// The period whose watches apply to an exchange of a hand-off, and how. Hooks tell when an episode ran. An application records an
/// exchange some time after its model has answered, and could not repeat one that is refused as a chat may be.
fn watched_during(said: Range<Millis>, is_episode: bool) -> (Range<Millis>, Timing) {
    if is_episode {
        (said, Timing::Episode)
    } else {
        (said.start.plus(-RECENT)..said.end.plus(RECENT), Timing::Recent)
    }
}

/// For the messages that a hand-off is about to store. This also covers a prompt that never got an answer, and a conversation that then
/// waits for approval.
pub(in crate::rpc) async fn before_handoff(
    call: &Call,
    project: &str,
    messages: &[NewMessage],
    is_episode: bool,
) -> Result<(), CallError> {
    let now = call.engine.clock.wall();
    let continues = |one: &NewMessage, next: &NewMessage| one.turn.role == Role::User || next.turn.role != Role::User;
    for episode in messages.chunk_by(continues) {
        let [first, last] = [&episode[0].turn, &episode[episode.len() - 1].turn];
        // A turn that arrives before its own time shows how far its laptop's clock is ahead.
        let ahead = (last.observed_at.0 - now.0).max(0);
        let lasts = if is_episode && last.role == Role::User {
            UNANSWERED_MAX
        } else {
            SKEW_MAX
        };
        let said = first.observed_at.plus(-ahead)..last.observed_at.plus(lasts - ahead);
        let (period, timing) = watched_during(said, is_episode);
        let watches = watches_in(call, period).await?;
        if watches.is_empty() || first.role != Role::User {
            continue;
        }
        let mut exchange = Exchange {
            project: project.to_owned(),
            messages: Vec::new(),
            began: Some(first.observed_at),
        };
        for NewMessage { turn, .. } in episode {
            exchange.messages.push(Message {
                id: turn.id,
                role: turn.role,
                text: turn.text.clone(),
            });
        }
        let (_, plan) = compare(call, watches, &exchange, timing).await?;
        plan.propose_spans(call).await?;
    }
    Ok(())
}

/// Whether the caller has any watch. Without one, no exchange needs [`after_handoff`].
pub(in crate::rpc) async fn is_watched(call: &Call) -> Result<bool, CallError> {
    let owner = owner(call);
    if !call.engine.watches.of(&call.tenant, owner).is_empty() {
        return Ok(true);
    }
    let all = call.with_access(ReadAccess::WholeTenant);
    all.read_few(move |_, rows| Ok(!rows.watches(owner).all.is_empty()))
        .await
}

/// For an exchange that a hand-off has recorded, perhaps in several parts. It is compared with what the caller's agents did meanwhile.
pub(in crate::rpc) async fn after_handoff(
    call: &Call,
    members: &[TurnId],
    is_episode: bool,
) -> Result<Screened, CallError> {
    let members = members.to_vec();
    let reader = call.with_access(ReadAccess::WritableTranscripts);
    let found = reader.read(move |_, rows| {
        let turns = turns_of(rows, &members);
        Ok((period_of(&turns), Exchange::read(rows, &turns)))
    });
    let (Some(said), exchange) = found.await? else {
        return Ok(Screened::default());
    };
    let (period, timing) = watched_during(said, is_episode);
    let watches = watches_in(call, period).await?;
    let (screened, plan) = compare(call, watches, &exchange, timing).await?;
    plan.propose_spans(call).await?;
    Ok(screened)
}

/// With every message of a user who wrote several before the answer.
fn turns_of(rows: TenantRows<'_>, members: &[TurnId]) -> Vec<Turn> {
    let mut all: Vec<Turn> = Vec::new();
    for member in members.iter().filter_map(|id| rows.turn_row(*id)) {
        if all.iter().all(|known| known.id != member.id) {
            all.extend(exchange(rows, &member));
        }
    }
    all.order_by_key(|turn| turn.turn_index);
    all.dedup_by_key(|turn| turn.id);
    all
}

/// Also returns the plan with the spans, which the caller stores.
async fn compare(
    call: &Call,
    watches: Vec<Watch>,
    exchange: &Exchange,
    timing: Timing,
) -> Result<(Screened, Plan), CallError> {
    let mut screened = Screened {
        watches: watches.clone(),
        ..Screened::default()
    };
    let mut plan = Plan::new(call);
    if watches.is_empty() {
        return Ok((screened, plan));
    }
    let access = WriteAccess::of(call).await?;
    let mut all = Vec::new();
    for watch in watches {
        let is_exposed = |project: &String| access.would_expose(project, &exchange.project);
        if watch.private_project.as_ref().is_none_or(is_exposed) {
            all.push(Rules::new(watch));
        }
    }
    for rules in &mut all {
        rules.hide_in(call, &mut plan, exchange, timing).await;
    }
    if timing == Timing::Chat {
        // Each watch judges before any refuses, so that undoing one deletion does not show the request for another.
        let mut similar = Vec::new();
        for rules in &all {
            similar.push(rules.may_be_request(call, &plan, exchange).await);
        }
        for (rules, is_similar) in all.iter_mut().zip(&similar) {
            let is_from_rows = rules.watch.next_chat == NextChat::AwaitedAgain;
            if rules.refuse_next_chat(call, &mut plan, exchange, *is_similar) {
                if is_from_rows {
                    call.engine.watches.keep(&call.tenant, rules.watch.clone());
                }
                screened.refusing.push(rules.watch.clone());
            } else if screened
                .watches
                .iter()
                .any(|before| before.is(&rules.watch) && has_ended_wait(before, &rules.watch))
            {
                screened.answered.push(rules.watch.clone());
            }
        }
        screened.may_be_request = similar.contains(&true) && !screened.is_refused();
    }
    screened.hidden = plan.own_words().to_vec();
    for rules in &all {
        call.engine.watches.update(&call.tenant, &rules.watch);
    }
    Ok((screened, plan))
}

/// Whether a chat had the quoted request, or was the next one and is about something else.
fn has_ended_wait(before: &Watch, after: &Watch) -> bool {
    (after.has_found_request && !before.has_found_request) || (before.next_chat.is_open() && !after.next_chat.is_open())
}

/// The caller's watches of a period. Those that an earlier leader began have lost their quotes, and are read from the tenant's rows.
async fn watches_in(call: &Call, period: Range<Millis>) -> Result<Vec<Watch>, CallError> {
    let owner = owner(call);
    let in_memory = call.engine.watches.of(&call.tenant, owner);
    let author = call.principal.clone();
    let all = call.with_access(ReadAccess::WholeTenant);
    let found = all.read_few(move |_, rows| {
        let mut watches = in_memory.clone();
        for stored in rows.watches(owner).all.iter().filter(|one| period.contains(&one.at)) {
            match watches.iter_mut().find(|watch| stands_for(rows, watch, stored.subject)) {
                // A retry at a new leader brings the quote again, but finds its items gone.
                Some(watch) if watch.statements.is_empty() => {
                    watch.statements = from_rows(rows, owner, &author, stored)
                        .map(|read| read.statements)
                        .unwrap_or_default();
                }
                Some(_) => {}
                None => watches.extend(from_rows(rows, owner, &author, stored)),
            }
        }
        watches.retain(|watch| period.contains(&watch.at) && !is_undone(rows, watch));
        Ok(watches)
    });
    found.await
}

fn stands_for(rows: TenantRows<'_>, watch: &Watch, subject: Watched) -> bool {
    match subject {
        Watched::Batch(batch) => {
            watch.private_project.is_none() && rows.removal(watch.item).is_some_and(|removal| removal.batch == batch)
        }
        Watched::PrivateNote(note) => watch.private_project.is_some() && watch.item == note,
    }
}

fn is_undone(rows: TenantRows<'_>, watch: &Watch) -> bool {
    let removal = rows.removal(watch.item).filter(|_| watch.private_project.is_none());
    removal.is_some_and(|removal| removal.cause == RemovalCause::Restored && removal.at >= watch.at)
}

/// `None` if the texts are gone, as where the trash is off.
fn from_rows(rows: TenantRows<'_>, owner: u64, author: &Principal, stored: &forget::Watch) -> Option<Watch> {
    let mut watched = Vec::new();
    let private_project = match stored.subject {
        Watched::Batch(batch) => {
            watched = batch_in_trash(rows, batch);
            None
        }
        Watched::PrivateNote(note) => {
            let memory = rows
                .resolved(note)
                .or_else(|| rows.in_trash(|trash| trash.memory(note)))?;
            statements_of(rows, &memory).add_to(&mut watched, note);
            Some(memory.scope.project)
        }
    };
    Some(Watch {
        owner,
        author: author.clone(),
        at: stored.at,
        item: watched.first()?.0,
        private_project,
        statements: watched.into(),
        quote: "".into(),
        has_found_request: false,
        next_chat: if stored.awaits_chat {
            NextChat::AwaitedAgain
        } else {
            NextChat::Past
        },
        whole_exchanges: WholeExchanges::default(),
    })
}

/// What the items of a batch said. Memories come first, so that long turns do not crowd them out.
fn batch_in_trash(rows: TenantRows<'_>, batch: u64) -> Vec<(MemoryId, String)> {
    let items = rows.trash_page(batch..=batch, None, false, ITEMS_MAX).into_iter();
    let keys = Vec::from_iter(items.filter_map(|(_, id)| Some(rows.trash_entry(id)?.key)));
    let mut watched = Vec::new();
    let mut add = |item: MemoryId, text: &str, terms_min: usize| {
        let mut statements = Statements::default();
        statements.add(text, terms_min);
        statements.add_to(&mut watched, item);
    };
    rows.in_trash(|trash| {
        for key in &keys {
            if let TenantKey::Memory(id) = key
                && let Some(memory) = trash.memory(*id)
            {
                add(*id, &memory.content, 1);
            }
        }
        for role in [Role::User, Role::Assistant] {
            for key in &keys {
                if let TenantKey::Turn(id) = key
                    && let Some(turn) = trash.turn(*id).filter(|turn| turn.role == role)
                {
                    add(MemoryId::from_bytes(id.bytes()), &turn.text, super::TURN_TERMS_MIN);
                }
            }
        }
    });
    watched
}
