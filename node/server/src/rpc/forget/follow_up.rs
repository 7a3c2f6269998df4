//! The exchange that asked for a deletion or a private note is often recorded after it, and would tell it again.

use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::kind::{Kind, Role};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::Command;
use waggle_domain::state::forget::{Watch, WatchChange, Watched, Watches};
use waggle_domain::state::tables::TenantKey;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::turns::exchange;

use super::compare::Statements;
use super::plan::{FURTHER_MIN, OWN_MIN, Plan, own_exchanges, statements_of, texts_of};
use super::stores_spans;
use crate::call::Call;
use crate::error::CallError;
use crate::guards::access::WriteAccess;
use crate::rpc::prompt_links::period_of;

/// The likeness from which a sentence of that exchange repeats what was deleted.
const REQUEST_MIN: f32 = 0.5;
/// How long a chat app may take to record it.
const CHAT_DELAY_MAX: i64 = 10 * 60 * Millis::SECOND;
/// The items of a batch that are read.
const ITEMS_MAX: usize = 256;

/// What became of an exchange.
#[derive(Default)]
pub(in crate::rpc) struct Followed {
    pub(in crate::rpc) is_forgotten: bool,
    pub(in crate::rpc) has_hidden_words: bool,
}

/// A person's hooks and apps have different credentials.
pub(super) fn owner(call: &Call) -> u64 {
    let person = call.viewer.person.as_ref().map(ToString::to_string);
    let name = person.unwrap_or_else(|| call.principal.0.clone());
    Watches::key(&name, call.viewer.end_user.as_deref())
}

async fn propose(call: &Call, plan: Plan) -> Result<(), CallError> {
    let writer = call.without_request().for_transcript_write();
    let command = Command::Forget(Box::new(plan.command));
    writer.propose_always(command).await.map(drop)
}

/// Deletes and hides. If the deletion is refused, as when it would change a pinned line, the words are still hidden. Returns
/// whether it deleted.
async fn propose_or_hide(call: &Call, plan: Plan, mut fallback: Plan) -> Result<bool, CallError> {
    fallback.command.hidden.extend(plan.command.hidden.clone());
    fallback.command.watch = plan.command.watch;
    match propose(call, plan).await {
        Ok(()) => Ok(true),
        Err(error) if error.is_transient() => Err(error),
        Err(_) => propose(call, fallback).await.map(|()| false),
    }
}

/// For a note that an agent has stored. If few can read it, it hides its words in the caller's exchange that more can read.
/// Returns whether it hid any.
pub(in crate::rpc) async fn after_note(call: &Call, project: &str, note: MemoryId) -> Result<bool, CallError> {
    // Everybody reads what has no project.
    if !stores_spans(call) || !WriteAccess::of(call).await?.would_expose(project, "") {
        return Ok(false);
    }
    let caller = call.clone();
    let reader = call.clone().for_transcript_write();
    let exchanges = reader.read(move |engine, rows| Ok(own_exchanges(&caller, rows, engine.now(rows).plus(1))));
    // The exchange that asked is usually still to come, so an earlier one must say nearly the same.
    let mut plan = hiding_note(call, note, exchanges.await?, FURTHER_MIN).await?;
    let hides = !plan.command.hidden.is_empty();
    plan.command.watch = Some((owner(call), WatchChange::PrivateNote(note)));
    propose_or_hide(call, plan, Plan::new(call)).await?;
    Ok(hides)
}

async fn hiding_note(
    call: &Call,
    note: MemoryId,
    mut exchanges: Vec<Vec<Turn>>,
    floor: f32,
) -> Result<Plan, CallError> {
    let mut plan = Plan::new(call);
    let all = call.unfiltered();
    let found = all.read(move |_, rows| {
        let memory = rows
            .resolved(note)
            .or_else(|| rows.in_trash(|trash| trash.memory(note)));
        Ok(memory.map(|memory| (statements_of(rows, &memory), memory.scope.project)))
    });
    let Some((statements, project)) = found.await? else {
        return Ok(plan);
    };
    let access = WriteAccess::of(call).await?;
    exchanges.retain(|exchange| {
        exchange
            .iter()
            .any(|turn| access.would_expose(&project, &turn.scope.project))
    });
    // Without a memory, so that the note's own readers cannot carry the words on, as their curator would.
    plan.hide_in_nearest(call, &statements, &exchanges, None, floor).await;
    plan.complete(call, Vec::new()).await?;
    Ok(plan)
}

/// For an exchange that a chat app has recorded. Only the first after a deletion is compared.
pub(in crate::rpc) async fn after_chat(call: &Call, members: &[TurnId]) -> Result<Followed, CallError> {
    let mut watches = watches_of(call).await?;
    let now = call.engine.clock.wall();
    watches.retain(|watch| watch.awaits_chat && watch.at.plus(CHAT_DELAY_MAX) >= now);
    if watches.is_empty() {
        return Ok(Followed::default());
    }
    let followed = follow(call, &watches, exchange_of(call, members).await?).await?;
    let mut end = Plan::new(call);
    end.command.watch = Some((owner(call), WatchChange::ChatRecorded));
    propose(call, end).await?;
    Ok(followed)
}

/// For an episode that hooks have recorded. It is compared with what its agent did while it ran.
pub(in crate::rpc) async fn after_episode(call: &Call, members: &[TurnId]) -> Result<Followed, CallError> {
    let mut watches = watches_of(call).await?;
    if watches.is_empty() {
        return Ok(Followed::default());
    }
    let turns = exchange_of(call, members).await?;
    let period = period_of(&turns);
    watches.retain(|watch| period.as_ref().is_some_and(|period| period.contains(&watch.at)));
    follow(call, &watches, turns).await
}

async fn watches_of(call: &Call) -> Result<Vec<Watch>, CallError> {
    if !stores_spans(call) {
        return Ok(Vec::new());
    }
    let owner = owner(call);
    call.unfiltered()
        .read_few(move |_, rows| Ok(rows.watches(owner).all))
        .await
}

/// With every message of a user who wrote several before the answer.
async fn exchange_of(call: &Call, members: &[TurnId]) -> Result<Vec<Turn>, CallError> {
    let members = members.to_vec();
    let reader = call.clone().for_transcript_write();
    let found = reader.read(move |_, rows| {
        let mut all: Vec<Turn> = Vec::new();
        for member in members.iter().filter_map(|id| rows.turn_row(*id)) {
            if all.iter().all(|known| known.id != member.id) {
                all.extend(exchange(rows, &member));
            }
        }
        all.sort_by_key(|turn| turn.turn_index);
        all.dedup_by_key(|turn| turn.id);
        Ok(all)
    });
    found.await
}

/// What a batch in the trash said. A short reply such as "Noted." says nothing.
fn statements_in(rows: TenantRows<'_>, batch: u64) -> Statements {
    let mut statements = Statements::default();
    let items = rows.trash_page(batch..=batch, None, false, ITEMS_MAX).into_iter();
    let keys = Vec::from_iter(items.filter_map(|(_, id)| Some(rows.trash_entry(id)?.key)));
    rows.in_trash(|trash| {
        // Memories first, so that long turns do not crowd them out.
        for key in &keys {
            if let TenantKey::Memory(id) = key
                && let Some(memory) = trash.memory(*id)
            {
                let is_name = memory.kind == Kind::Entity;
                statements.add(&memory.content, if is_name { usize::MAX } else { 1 });
            }
        }
        for (role, terms_min) in [(Role::User, 2), (Role::Assistant, 3)] {
            for key in &keys {
                if let TenantKey::Turn(id) = key
                    && let Some(turn) = trash.turn(*id).filter(|turn| turn.role == role)
                {
                    statements.add(&turn.text, terms_min);
                }
            }
        }
    });
    statements
}

async fn follow(call: &Call, watches: &[Watch], turns: Vec<Turn>) -> Result<Followed, CallError> {
    let mut followed = Followed::default();
    if watches.is_empty() {
        return Ok(followed);
    }
    let asked = turns.clone();
    let reader = call.clone().for_transcript_write();
    let texts = reader.read(move |_, rows| Ok(texts_of(rows, &asked))).await?;
    for watch in watches.iter().rev() {
        match watch.subject {
            Watched::Batch(batch) if repeats_batch(call, batch, &texts).await? => {
                return join(call, batch, turns, &texts).await;
            }
            Watched::Batch(_) => {}
            Watched::PrivateNote(note) => {
                let plan = hiding_note(call, note, vec![texts.clone()], OWN_MIN).await?;
                if !plan.command.hidden.is_empty() {
                    propose_or_hide(call, plan, Plan::new(call)).await?;
                    followed.has_hidden_words = true;
                }
            }
        }
    }
    Ok(followed)
}

async fn repeats_batch(call: &Call, batch: u64, texts: &[Turn]) -> Result<bool, CallError> {
    let statements = call.unfiltered();
    let statements = statements.read(move |_, rows| Ok(statements_in(rows, batch))).await?;
    for turn in texts {
        let found = statements.matches(call, &turn.text, true).await;
        if found.first().is_some_and(|best| best.likeness >= REQUEST_MIN) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// All of the exchange goes, because the sentence that names the secret is often not the nearest. Where it could not be restored,
/// it is only hidden until a memory of the batch returns.
async fn join(call: &Call, batch: u64, turns: Vec<Turn>, texts: &[Turn]) -> Result<Followed, CallError> {
    let all = call.unfiltered();
    let deleted = all.read(move |_, rows| {
        let items = rows.trash_page(batch..=batch, None, false, ITEMS_MAX).into_iter();
        let mut ids = items.map(|(_, id)| MemoryId::from_bytes(id.bytes()));
        Ok(ids.find(|id| rows.tombstone(*id).is_some()))
    });
    let deleted = deleted.await?;
    let watch = Some((owner(call), WatchChange::Joined(batch)));
    let mut hiding = Plan::new(call);
    hiding.command.watch = watch;
    for turn in texts {
        hiding.hide(turn, 0..turn.text.len(), deleted);
    }
    let project = turns.first().map(|turn| turn.scope.project.clone()).unwrap_or_default();
    let has_trash = all.read_few(move |_, rows| Ok(rows.trash_days(&project) > 0));
    let mut is_forgotten = false;
    if has_trash.await? {
        let mut plan = Plan::new(call);
        plan.command.batch = Some(batch);
        plan.command.watch = watch;
        plan.complete(call, turns).await?;
        is_forgotten = propose_or_hide(call, plan, hiding).await?;
    } else {
        propose(call, hiding).await?;
    }
    Ok(Followed {
        is_forgotten,
        has_hidden_words: !is_forgotten,
    })
}
