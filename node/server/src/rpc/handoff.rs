//! Hand-off of a whole transcript: check everything, store what is new, extract from what nobody extracted from. Every
//! step is a command of its own that changes nothing when it is repeated, so a hand-off that ended anywhere is completed
//! by sending it again.

mod cleaning;
mod extraction;
pub(super) mod home;
mod input;
mod sequence;

use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::kind::Role;
use waggle_domain::base::owner::is_end_user;
use waggle_domain::base::scope::Scope;
use waggle_domain::graph::episode::CODING_CLIENTS;
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::state::command::{NewTurn, TenantCommand};
use waggle_domain::state::handoff::{NewMessage, StoreMessages, Windows, windows};
use waggle_domain::state::outcome::Outcome;
use waggle_proto::wire::{self, HandoffReply, HandoffRequest};

use super::forget::Screened;
use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::access::WriteAccess;
use crate::plan;
use input::Given;
use sequence::Sequence;

/// Text of the messages that one command stores. A longer message is a command of its own.
const BATCH_BYTES_MAX: usize = 1024 * 1024;
/// Messages that one command stores.
const BATCH_MESSAGES_MAX: usize = 500;
/// Longest time of one call, whatever the caller asks for.
const TIME_MAX: Duration = Duration::from_secs(50);

/// One hand-off on its way.
struct Handoff {
    call: Call,
    scope: Scope,
    episodes: bool,
    /// On the node's monotonic clock.
    until: Duration,
    reply: HandoffReply,
}

pub(super) async fn handle(engine: &Arc<Engine>, request: HandoffRequest) -> Result<HandoffReply, CallError> {
    let context = request.context.map(|context| wire::CallContext {
        // Several commands belong to this call, and each is harmless to repeat by what it carries.
        request_id: String::new(),
        ..context
    });
    let call = Call::new(engine, context)?.with_access(ReadAccess::WritableTranscripts);
    let scope = wire::scope_of(request.scope)?;
    input::check_count(request.messages.len())?;
    let time = Duration::from_millis(request.time_ms).min(TIME_MAX);
    let mut handoff = Handoff {
        until: engine.clock.monotonic().saturating_add(time),
        call,
        scope,
        episodes: request.episodes,
        reply: HandoffReply::default(),
    };
    handoff.call.linearize().await?;
    if let Some(home) = home::elsewhere(&handoff.call, &handoff.scope).await? {
        (handoff.scope.project, handoff.reply.is_elsewhere) = (home, true);
    }
    let access = WriteAccess::of(&handoff.call).await?;
    access.require_membership(&handoff.scope.project)?;
    let given = (request.messages, request.first_position);
    let is_stored = !request.dry_run && !request.lists_new;
    let cleaned = Box::pin(cleaning::clean(
        &handoff.call,
        &handoff.scope,
        given,
        is_stored,
        &mut handoff.reply,
    ))
    .await?;
    let (messages, repeated) = input::checked(cleaned, request.first_position, engine.clock.wall())?;
    handoff.reply.records_skipped += repeated;
    if request.lists_new {
        let indexes = Vec::from_iter(messages.iter().map(|message| message.index));
        let known = input::known(&handoff.call, &handoff.scope, messages).await?;
        let new = indexes.into_iter().filter(|index| !known.contains_key(index));
        handoff.reply.new_messages = new.map(count).collect();
        return Ok(handoff.reply);
    }
    let mut messages = input::settle_identities(&handoff.call, &handoff.scope, messages).await?;
    let continues = !handoff.scope.session_id.is_empty() || request.first_position > 0;
    let mut sequence = Sequence::read(&handoff.call, &handoff.scope, &messages, continues).await?;
    if handoff.episodes {
        let dropped = drop_late_messages(&mut messages, &sequence);
        if dropped > 0 {
            handoff.reply.records_skipped += count(dropped);
            sequence = Sequence::read(&handoff.call, &handoff.scope, &messages, continues).await?;
        }
    }
    handoff.reply.records_erased = count(sequence.erased());
    let boundary = input::boundary(request.tool_boundary_splits_blocks);
    let found = windows(sequence.roles(), boundary);
    handoff.reply.unpaired_trailing_blocks = count(found.unpaired_blocks());
    handoff.reply.assistant_blocks_skipped = count(found.skipped.len());
    if request.dry_run {
        handoff.foresee(&sequence, &found);
        return Ok(handoff.reply);
    }
    sequence.assign_pairs(&handoff.call, &handoff.scope, &found).await?;
    let done = handoff.store_and_extract(&mut sequence, messages, &found).await;
    done.map_err(|error| match handoff.reply.records_written {
        0 => error,
        _ => error.after_a_part(),
    })?;
    if handoff.reply.messages_left > 0 {
        handoff.reply.logical_turns_left = count(sequence.open_pairs(&found).count());
    }
    Ok(handoff.reply)
}

/// Extracts from a conversation that was just approved. An application, unlike a hook, does not send it again.
pub(super) async fn extract_approved(call: &Call, stored: &StoreMessages) -> Result<(), CallError> {
    let is_episode = CODING_CLIENTS.contains(&stored.scope.agent_id.as_str());
    let mut said: Vec<&NewMessage> = stored.messages.iter().collect();
    said.retain(|message| matches!(message.turn.role, Role::User | Role::Assistant));
    for pair in said.chunk_by(|a, b| a.pair == b.pair) {
        if [Role::User, Role::Assistant]
            .iter()
            .all(|role| pair.iter().any(|message| message.turn.role == *role))
        {
            let members: Vec<_> = pair.iter().map(|message| message.turn.id).collect();
            extraction::extract_pair(call, &stored.scope, &members, is_episode, &Screened::default()).await?;
        }
    }
    Ok(())
}

impl Handoff {
    fn time_is_up(&self) -> bool {
        self.call.engine.clock.monotonic() >= self.until
    }

    /// The call whose watches apply, if it has any. A hand-off may name an end user by the project alone.
    async fn watched_call(&self) -> Result<Option<Call>, CallError> {
        let key = self.scope.project_key();
        let call = if is_end_user(&key) && self.call.rights.viewer.end_user.is_none() {
            self.call.for_end_user(&key)
        } else {
            self.call.clone()
        };
        Ok(super::forget::is_watched(&call).await?.then_some(call))
    }

    /// What a hand-off would do, without what only extraction can tell.
    fn foresee(&mut self, sequence: &Sequence, found: &Windows) {
        let new = sequence.new_positions().count();
        self.reply.records_written = count(new);
        self.reply.records_skipped += count(sequence.given() - new);
        self.reply.logical_turns = count(sequence.open_pairs(found).count());
    }

    async fn store_and_extract(
        &mut self,
        sequence: &mut Sequence,
        messages: Vec<Given>,
        found: &Windows,
    ) -> Result<(), CallError> {
        if self.store(sequence, messages).await? {
            self.extract(sequence, found).await?;
        }
        Ok(())
    }

    /// Stores the messages that are new, batch by batch. False when the time did not suffice.
    async fn store(&mut self, sequence: &mut Sequence, messages: Vec<Given>) -> Result<bool, CallError> {
        let new: Vec<usize> = sequence.new_positions().collect();
        self.reply.records_skipped += count(sequence.given() - new.len());
        let mut messages: Vec<Option<Given>> = messages.into_iter().map(Some).collect();
        let mut rest = new.as_slice();
        while !rest.is_empty() {
            if self.time_is_up() {
                self.reply.messages_left = count(rest.len());
                return Ok(false);
            }
            let size = |at: &usize| {
                messages
                    .get(*at)
                    .and_then(Option::as_ref)
                    .map_or(0, |given| given.text.len())
            };
            let (batch, later) = rest.split_at(batch_length(rest.iter().map(size)));
            rest = later;
            let taken: Vec<(usize, Given)> = batch
                .iter()
                .filter_map(|at| messages.get_mut(*at).and_then(Option::take).map(|given| (*at, given)))
                .collect();
            self.store_batch(sequence, taken).await?;
        }
        Ok(true)
    }

    async fn store_batch(&mut self, sequence: &mut Sequence, batch: Vec<(usize, Given)>) -> Result<(), CallError> {
        let positions: Vec<(usize, usize)> = batch.iter().map(|(at, given)| (*at, given.index)).collect();
        let messages = batch
            .into_iter()
            .map(|(at, given)| NewMessage {
                identity: given.identity,
                content: given.content,
                pair: sequence.pair_of(at, &self.scope),
                turn: NewTurn {
                    id: plan::new_turn_id().with_utc_offset(given.utc_offset_minutes),
                    role: given.role,
                    text: given.text,
                    observed_at: given.observed_at,
                    // A transcript may be long: it is committed at once, and the vectors follow.
                    vector: VectorDraft::Pending,
                },
            })
            .collect::<Vec<_>>();
        if let Some(call) = self.watched_call().await? {
            Box::pin(super::forget::before_handoff(
                &call,
                &self.scope.project,
                &messages,
                self.episodes,
            ))
            .await?;
        }
        let command = StoreMessages {
            tenant: self.call.tenant.clone(),
            scope: self.scope.clone(),
            namespace: super::store_memory::namespace_of(&self.scope.project),
            messages,
        };
        let written = self
            .call
            .propose(TenantCommand::StoreMessages(Box::new(command)))
            .await?;
        match written.outcome {
            Outcome::MessagesStored { turns, written } => {
                self.reply.records_written += written;
                self.reply.records_skipped += count(turns.len()).saturating_sub(written);
                for ((at, _), turn) in positions.iter().zip(turns) {
                    sequence.stored(*at, turn);
                }
                Ok(())
            }
            // Checked before the first write; only a hand-off at the same moment gets here.
            Outcome::MessageReused { position } => {
                let index = usize::try_from(position).ok().and_then(|at| positions.get(at));
                Err(CallError::message_id_reused(index.map_or(0, |(_, index)| *index)))
            }
            _ => Err(CallError::halted(
                "store messages",
                &"the outcome is of another command",
            )),
        }
    }

    /// Extracts from the logical turns that hold something that nobody extracted from.
    async fn extract(&mut self, sequence: &Sequence, found: &Windows) -> Result<(), CallError> {
        let mut open = sequence.open_pairs(found).peekable();
        let mut watched = None;
        if open.peek().is_some() {
            // Nobody looks at these turns a second time, so they wait for the index that finds similar memories.
            let project_key = self.scope.project_key();
            let warm = self.call.warm(&project_key);
            let left = self.until.saturating_sub(self.call.engine.clock.monotonic());
            if let Ok(warmed) = tokio::time::timeout(left, warm).await {
                warmed?;
            }
            watched = self.watched_call().await?;
        }
        while let Some(pair) = open.next() {
            if self.time_is_up() {
                self.reply.logical_turns_left = count(1 + open.count());
                return Ok(());
            }
            let members = sequence.turns_of(pair);
            // Before the extraction, so that a hook which tries again completes it.
            let mut screened = Screened::default();
            if let Some(call) = &watched {
                screened = Box::pin(super::forget::after_handoff(call, &members, self.episodes)).await?;
            }
            let read = extraction::extract_pair(&self.call, &self.scope, &members, self.episodes, &screened).await?;
            self.reply.logical_turns += u32::from(read.done);
            self.reply.memories_created += read.created;
            self.reply.memories_reused += read.reused;
            self.reply.conflicts += read.conflicts;
            self.reply.over_limit += u32::from(read.over_limit);
            self.reply.redactions += read.redactions;
        }
        Ok(())
    }
}

/// A later release may read more of a log than the one that stored it. A stored episode gains no activity, which would land at
/// the end of the session, and an erased one gains nothing. Returns the number of messages that were dropped.
fn drop_late_messages(messages: &mut Vec<Given>, sequence: &Sequence) -> usize {
    let new: std::collections::BTreeSet<usize> = sequence.new_positions().collect();
    let given = std::mem::take(messages);
    let count = given.len();
    let mut is_episode_erased = false;
    for (at, message) in given.into_iter().enumerate() {
        if matches!(message.role, Role::User | Role::System) {
            is_episode_erased = false;
        }
        is_episode_erased |= sequence.is_erased(at);
        let is_late_activity = message.role == Role::Tool && at > 0 && !new.contains(&(at - 1));
        if !(new.contains(&at) && (is_episode_erased || is_late_activity)) {
            messages.push(message);
        }
    }
    count - messages.len()
}

/// How many of the next messages, given by their sizes, one command takes: at least one.
fn batch_length(sizes: impl Iterator<Item = usize>) -> usize {
    let mut bytes = 0;
    let fits = sizes.take(BATCH_MESSAGES_MAX).take_while(|size| {
        bytes += size;
        bytes <= BATCH_BYTES_MAX
    });
    fits.count().max(1)
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_is_bounded_in_bytes_and_messages_and_takes_at_least_one() {
        let length = |sizes: &[usize]| batch_length(sizes.iter().copied());
        assert_eq!(length(&[10, 20, 30]), 3);
        assert_eq!(length(&[BATCH_BYTES_MAX, 1]), 1);
        assert_eq!(length(&[BATCH_BYTES_MAX + 1, 1]), 1);
        assert_eq!(length(&[BATCH_BYTES_MAX - 1, 1, 1]), 2);
        assert_eq!(length(&[1; 2 * BATCH_MESSAGES_MAX]), BATCH_MESSAGES_MAX);
    }
}
