//! Turns, the messages that they were made from, and sessions.

use std::ops::Range;

use super::{ID_MAX, ID_MIN, TenantRows, cluster_policy};
use crate::base::id::{ErasedId, MessageId, TurnId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::Millis;
use crate::governance::policy::Policies;
use crate::graph::transcript::storage::{Queue, Queued, Totals, TranscriptKey, TranscriptRow, TurnInfo};
use crate::graph::transcript::{Message, Session, Turn};
use crate::state::tables::{Row, TenantKey};

impl TenantRows<'_> {
    /// A turn with its text, however that is stored.
    pub fn turn(&self, id: TurnId) -> Option<Turn> {
        self.turn_row(id).map(|turn| self.with_body(turn))
    }

    /// A turn in one read: a compressed text is left empty.
    pub fn turn_row(&self, id: TurnId) -> Option<Turn> {
        row!(self.tables, self.key(TenantKey::Turn(id)), Turn).map(|turn| *turn)
    }

    pub(super) fn with_body(&self, mut turn: Turn) -> Turn {
        if turn.text.is_empty()
            && let Some(TranscriptRow::Body(body)) = self.transcript_row(TranscriptKey::Body(turn.id))
        {
            turn.text = body.text;
        }
        turn
    }

    /// A turn and its state, without decompressing anything: a compressed text is left empty.
    pub fn turn_without_body(&self, id: TurnId) -> Option<(Turn, TurnInfo)> {
        let turn = self.turn_row(id)?;
        let info = self.turn_info(id).unwrap_or_else(|| TurnInfo::of(&turn));
        Some((turn, info))
    }

    /// One page of such turns in id order. The state is `None` for a turn that is not indexed yet.
    pub fn turns_without_body(&self, after: Option<TurnId>, limit: usize) -> Vec<(Turn, Option<TurnInfo>)> {
        let from = TenantKey::Turn(after.unwrap_or(TurnId::from_bytes(ID_MIN)));
        let to = TenantKey::Turn(TurnId::from_bytes(ID_MAX));
        let with_info = |(_, row): (TenantKey, Row)| match row {
            Row::Turn(turn) if Some(turn.id) != after => {
                let info = self.turn_info(turn.id);
                Some((*turn, info))
            }
            _ => None,
        };
        let rows = self.range(from, to, limit.saturating_add(1));
        rows.into_iter().filter_map(with_info).take(limit).collect()
    }

    fn transcript_row(&self, key: TranscriptKey) -> Option<TranscriptRow> {
        row!(self.tables, self.key(TenantKey::Transcript(key)), Transcript).map(|row| *row)
    }

    fn transcript_range(
        &self,
        from: TranscriptKey,
        to: TranscriptKey,
        limit: usize,
    ) -> Vec<(TranscriptKey, TranscriptRow)> {
        let typed = |entry: (TenantKey, Row)| match entry {
            (TenantKey::Transcript(key), Row::Transcript(row)) => Some((key, *row)),
            _ => None,
        };
        let rows = self.range(TenantKey::Transcript(from), TenantKey::Transcript(to), limit);
        rows.into_iter().filter_map(typed).collect()
    }

    /// The state of an indexed turn.
    pub fn turn_info(&self, id: TurnId) -> Option<TurnInfo> {
        match self.transcript_row(TranscriptKey::Info(id))? {
            TranscriptRow::Info(info) => Some(info),
            _ => None,
        }
    }

    /// The sums of one namespace.
    pub fn transcript_totals_of(&self, namespace: &str) -> Totals {
        match self.transcript_row(TranscriptKey::Totals(namespace.to_owned())) {
            Some(TranscriptRow::Totals(totals)) => totals,
            _ => Totals::default(),
        }
    }

    /// The sums of every namespace that has indexed turns.
    pub fn transcript_totals(&self) -> Vec<(String, Totals)> {
        let (from, to) = (String::new(), char::MAX.to_string());
        let typed = |entry: (TranscriptKey, TranscriptRow)| match entry {
            (TranscriptKey::Totals(namespace), TranscriptRow::Totals(totals)) => Some((namespace, totals)),
            _ => None,
        };
        let rows = self.transcript_range(TranscriptKey::Totals(from), TranscriptKey::Totals(to), usize::MAX);
        rows.into_iter().filter_map(typed).collect()
    }

    /// The number of turns of format 1 that are not indexed yet.
    pub fn unindexed_turns(&self) -> u64 {
        let indexed: u64 = self.transcript_totals().iter().map(|(_, totals)| totals.rows).sum();
        self.state().counters.turns.saturating_sub(indexed)
    }

    /// The oldest entries of a queue that began within a range of time.
    pub fn queued(&self, queue: Queue, namespace: &str, within: Range<Millis>, limit: usize) -> Vec<Queued> {
        let at = |since, id| TranscriptKey::Queued(queue, namespace.to_owned(), since, TurnId::from_bytes(id));
        let typed = |entry: (TranscriptKey, TranscriptRow)| match entry {
            (TranscriptKey::Queued(_, _, since, id), TranscriptRow::Queued(size)) => Some(Queued { id, since, size }),
            _ => None,
        };
        if within.is_empty() {
            return Vec::new();
        }
        let rows = self.transcript_range(at(within.start, ID_MIN), at(within.end.plus(-1), ID_MAX), limit);
        rows.into_iter().filter_map(typed).collect()
    }

    /// The installed policies of the tenant and the cluster.
    pub fn policies(&self) -> Policies {
        Policies {
            tenant: self.policy(),
            cluster: cluster_policy(self.tables),
        }
    }

    /// The turn at a position of a session.
    pub fn turn_at(&self, project_key: &str, session: &str, index: u32) -> Option<TurnId> {
        row!(
            self.tables,
            self.key(TenantKey::TurnAt(project_key.to_owned(), session.to_owned(), index)),
            TurnId
        )
    }

    /// The turn of a message.
    pub fn message(&self, project_key: &str, session: &str, identity: MessageId) -> Option<TurnId> {
        let key = TenantKey::Message(project_key.to_owned(), session.to_owned(), identity);
        row!(self.tables, self.key(key), TurnId)
    }

    /// What is kept of the message that a turn was made from; None for turns that came another way.
    pub fn message_of(&self, turn: TurnId) -> Option<Message> {
        row!(self.tables, self.key(TenantKey::MessageOf(turn)), Message)
    }

    pub fn has_flag(&self, flag: RemovalFlag<'_>) -> bool {
        self.has_flag_key(flag.key())
    }

    /// For a flag of which only the key is known, because a command, a backup or an index row carries it.
    pub fn has_flag_key(&self, key: ErasedId) -> bool {
        self.tables.get(&self.key(TenantKey::Erased(key))).is_some()
    }

    /// Whether a removal has left a row with this key. For an item's own ID, that is so after a clear too, which can be undone.
    pub fn is_gone(&self, id: impl Into<ErasedId>) -> bool {
        self.has_flag_key(id.into())
    }

    /// A session.
    pub fn session(&self, project_key: &str, session: &str) -> Option<Session> {
        row!(
            self.tables,
            self.key(TenantKey::Session(project_key.to_owned(), session.to_owned())),
            Session
        )
    }
}
