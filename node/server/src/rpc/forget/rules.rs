//! Decides which sentences of one exchange a deletion or a private note hides. The numbers are those of the rules in
//! docs/develop/design/forgetting.md. No rule deletes an exchange.

use std::ops::Range;

use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::kind::Role;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::episode::Activity;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;

use super::compare::Statements;
use super::plan::{LIKENESS_MIN, Plan};
use super::quote::Quote;
use crate::call::Call;
use crate::engine::watches::{NextChat, Watch};

/// From this likeness, the agent is asked whether a chat's exchange is the request.
const WARNING_MIN: f32 = 0.5;

/// One turn, which need not be stored yet. Its text is whole, because a deletion that hides a part of it may be undone.
pub(in crate::rpc) struct Message {
    pub(in crate::rpc) id: TurnId,
    pub(in crate::rpc) role: Role,
    pub(in crate::rpc) text: String,
}

pub(super) struct Exchange {
    pub(super) project: String,
    pub(super) messages: Vec<Message>,
    /// The time of an episode's prompt. A chat has none of its own.
    pub(super) began: Option<Millis>,
}

impl Exchange {
    pub(super) fn read(rows: TenantRows<'_>, turns: &[Turn]) -> Self {
        let mut messages = Vec::new();
        for Turn { id, role, text, .. } in turns.iter().filter_map(|turn| rows.turn(turn.id)) {
            messages.push(Message { id, role, text });
        }
        Self {
            project: turns.first().map(|turn| turn.scope.project.clone()).unwrap_or_default(),
            messages,
            began: turns.first().map(|turn| turn.observed_at),
        }
    }

    fn of_user(&self) -> impl Iterator<Item = &Message> {
        self.messages.iter().filter(|message| message.role == Role::User)
    }

    /// Whether the agent ran, edited or committed anything. Its answer may then tell of that work.
    fn has_work(&self) -> bool {
        let is_work = |activity: Activity| {
            // An activity lists a failed call of a tool, such as a first `delete_node`, as a command named `tool NAME`.
            let has_run = activity.commands.iter().any(|run| !run.command.starts_with("tool "));
            has_run || activity.edited.len() + activity.commits.len() > 0 || activity.omitted > 0
        };
        let mut of_tools = self.messages.iter().filter(|message| message.role == Role::Tool);
        of_tools.any(|message| Activity::parse(&message.text).is_none_or(is_work))
    }

    /// The same when it is sent again. An episode may arrive in parts, so only its prompt counts.
    fn fingerprint(&self) -> u64 {
        let counted = self
            .messages
            .iter()
            .filter(|message| self.began.is_none() || message.role == Role::User);
        let texts = Vec::from_iter(counted.map(|message| message.text.as_str()));
        Fingerprint::of("exchange", &texts.join("\0")).0 ^ self.began.map_or(0, |at| at.0.unsigned_abs())
    }
}

/// When an exchange was recorded, seen from the agent's call.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Timing {
    /// More than ten minutes before.
    Earlier,
    /// In the ten minutes before, or by an application's hand-off in the ten minutes after.
    Recent,
    /// By hooks, and the call happened while it ran.
    Episode,
    /// By a chat app, in the ten minutes after.
    Chat,
}

/// Applies the rules of one watch to the caller's own exchanges.
pub(super) struct Rules {
    pub(super) watch: Watch,
    statements: Statements,
    quote: Option<Quote>,
}

impl Rules {
    pub(super) fn new(watch: Watch) -> Self {
        Self {
            statements: Statements::of(&watch.statements),
            quote: Quote::of(&watch.quote),
            watch,
        }
    }

    fn is_private(&self) -> bool {
        self.watch.private_project.is_some()
    }

    /// What the spans name. Those of a private note name nothing and so are permanent. Otherwise deleting the note would publish its
    /// words, and its own readers could carry the words on, as their curator would.
    fn item(&self) -> Option<MemoryId> {
        (!self.is_private()).then_some(self.watch.item)
    }

    /// The same for a span that repeats one statement. Restoring one item of a deletion must not show the words of another.
    fn item_of(&self, statement: usize) -> Option<MemoryId> {
        (!self.is_private()).then(|| self.watch.statements[statement].0)
    }

    pub(super) async fn hide_in(&mut self, call: &Call, plan: &mut Plan, exchange: &Exchange, timing: Timing) {
        // Rule 3.
        let is_request = timing != Timing::Earlier && self.hide_request(plan, exchange, timing);

        // Rules 1 and 2.
        let is_source = if self.is_private() {
            // Without a quote, a chat in which the user says all of the note stands for the request.
            let says_it = |message: &Message| !self.statements.repeated_in(&message.text, false).is_empty();
            let may_be_request = self.quote.is_none() && exchange.of_user().any(says_it);
            is_request || may_be_request || matches!(timing, Timing::Recent | Timing::Episode)
        } else {
            exchange.messages.iter().any(|message| plan.is_source(message.id))
        };
        let mut does_user_repeat = false;
        for message in &exchange.messages {
            for (range, statement) in self.statements.repeated_in(&message.text, is_source) {
                does_user_repeat |= message.role == Role::User;
                plan.hide_own(message, range, self.item_of(statement));
            }
            // A message can have a megabyte, and many watches read it.
            tokio::task::yield_now().await;
        }

        // Rule 4, and rule 5 for hooks, which cannot ask the agent.
        let is_asked_to_forget = !self.is_private() && (does_user_repeat || is_request);
        if is_asked_to_forget || (self.quote.is_none() && timing == Timing::Episode) {
            self.hide_alike(call, plan, exchange).await;
        }
    }

    /// Returns whether the exchange is the request.
    fn hide_request(&mut self, plan: &mut Plan, exchange: &Exchange, timing: Timing) -> bool {
        let Some(quote) = &self.quote else { return false };
        #[cfg(feature = "planted-bugs")]
        if waggle_shard::planted::is_on("request-stays") {
            return false;
        }
        if !exchange.of_user().any(|message| quote.is_in(&message.text)) {
            return false;
        }
        // An exchange from before the call has a short request such as "Yes, go ahead" more often by chance, so its answer stays.
        if timing == Timing::Recent && !quote.is_distinct() {
            for message in exchange.of_user() {
                for range in quote.repeated_in(&message.text) {
                    plan.hide_own(message, range, self.item());
                }
            }
            return false;
        }
        self.watch.has_found_request = true;
        let is_exact = exchange.of_user().any(|message| quote.is_exactly_in(&message.text));
        let is_whole = !exchange.has_work()
            && exchange.of_user().all(|message| quote.covers(&message.text))
            && self.watch.whole_exchanges.admit(exchange.fingerprint(), is_exact);
        #[cfg(feature = "planted-bugs")]
        let is_whole = is_whole || waggle_shard::planted::is_on("request-takes-tasks");
        for message in &exchange.messages {
            if is_whole {
                plan.hide_own(message, 0..message.text.len(), self.item());
                continue;
            }
            let mut ranges = quote.repeated_in(&message.text);
            // Rule 4 leaves private notes out, but an answer that confirms one names its subject.
            if self.is_private() && message.role == Role::Assistant {
                let asked = Vec::from_iter(exchange.of_user().map(|asked| asked.text.as_str()));
                ranges.extend(quote.answered_in(&asked.join("\n\n"), &message.text));
            }
            for range in ranges {
                plan.hide_own(message, range, self.item());
            }
        }
        true
    }

    async fn hide_alike(&self, call: &Call, plan: &mut Plan, exchange: &Exchange) {
        for message in &exchange.messages {
            // An agent often stores its own finding privately, and the answer that reports the finding must stay.
            if self.is_private() && message.role != Role::User {
                continue;
            }
            for found in self.statements.matches(call, &message.text, plan.has_time(call)).await {
                if found.likeness >= LIKENESS_MIN {
                    plan.hide_own(message, found.range, self.item_of(found.statement));
                }
            }
        }
    }

    /// Rule 5: without a quote, the next chat is taken for the request if it is similar. Returns whether this exchange is.
    pub(super) fn refuse_next_chat(
        &mut self,
        call: &Call,
        plan: &mut Plan,
        exchange: &Exchange,
        is_similar: bool,
    ) -> bool {
        let is_retry = |id: &Option<_>| id.is_some() && id.as_ref() == call.request_id();
        let is_refused = match &self.watch.next_chat {
            NextChat::Awaited | NextChat::AwaitedAgain => is_similar,
            NextChat::Refusing(id) => is_similar || is_retry(id),
            // A retry of a call that stored nothing is no repeat by the agent.
            NextChat::Refused(id) => is_retry(id),
            NextChat::Past => false,
        };
        if is_refused {
            self.watch.next_chat = NextChat::Refusing(call.request_id().cloned());
            for message in &exchange.messages {
                plan.hide_own(message, 0..message.text.len(), self.item());
            }
        } else if self.watch.next_chat.is_open() && self.watch.next_chat != NextChat::AwaitedAgain {
            self.watch.next_chat = NextChat::Past;
        }
        is_refused
    }

    /// Rule 5: whether a chat's exchange still shows words that may be the request.
    pub(super) async fn may_be_request(&self, call: &Call, plan: &Plan, exchange: &Exchange) -> bool {
        if self.watch.has_found_request {
            return false;
        }
        for message in &exchange.messages {
            let is_shown = |range: &Range<usize>| !plan.hides(message.id, range);
            let found = self.statements.matches(call, &message.text, plan.has_time(call)).await;
            if found
                .iter()
                .any(|one| one.likeness >= WARNING_MIN && is_shown(&one.range))
            {
                return true;
            }
        }
        false
    }
}
