//! Projects turns. Each site numbers the turns of a session in the order in which they reach it.

use super::records::Records;
use crate::apply::removal;
use crate::apply::text::prefix;
use crate::apply::turn_rows::append;
use crate::base::id::{Item, TurnId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::namespace_of;
use crate::federation::{Record, RecordKey, Value};
use crate::graph::memory::VectorDraft;
use crate::graph::transcript::Session;
use crate::state::tables::{Row, TenantKey};

impl Records<'_, '_> {
    /// Stores an arriving turn at once, to keep the order of the feed, and takes its text out of the record.
    pub(super) fn receive_turn(&mut self, record: &mut Record, vector: &VectorDraft) {
        let RecordKey::Turn(id) = record.key else { return };
        if self.tx.rows().turn(id).is_none()
            && !self.tx.rows().has_flag(RemovalFlag::gone(id))
            && let Some(Value::Turn(turn)) = self.local_value(record)
        {
            append(self.tx, &turn, None, vector);
            let project = self.tx.project_mut(&turn.scope.project_key());
            if project.namespace.is_empty() {
                project.namespace = namespace_of(&turn.scope.project);
            }
            self.enqueue_dependents(id.bytes());
        }
        for head in &mut record.heads {
            if let Value::Turn(turn) = &mut head.value {
                turn.text = String::new();
            }
        }
    }

    pub(super) fn project_turn(&mut self, id: TurnId) {
        let key = RecordKey::Turn(id);
        if !self.tx.rows().has_flag(RemovalFlag::gone(id)) && self.get(key).is_none_or(|record| !record.is_deleted()) {
            return;
        }
        self.delete(key);
        self.enqueue_dependents(id.bytes());
        let Some(turn) = self.tx.rows().turn(id) else {
            return self.tx.set_flag(RemovalFlag::gone(id));
        };
        let (project, session) = (turn.scope.project_key(), turn.scope.session_id);
        removal::delete_turn_rows(self.tx, &project, &session, turn.turn_index, id);
        let highest = self.gaps.entry((project, session)).or_default();
        *highest = turn.turn_index.max(*highest);
    }

    /// Keeps positions dense (I-26) where local turns lay between erased ones, and drops a title that quotes an erased turn.
    pub(super) fn close_gaps(&mut self) {
        for ((project, name), highest) in std::mem::take(&mut self.gaps) {
            let at = |index| TenantKey::TurnAt(project.clone(), name.clone(), index);
            let earlier = self.tx.rows().range(at(0), at(highest), usize::MAX);
            for ((key, row), index) in earlier.into_iter().rev().zip((0..=highest).rev()) {
                if let Row::TurnId(id) = row
                    && let Some(mut turn) = self.tx.rows().turn(id)
                {
                    turn.turn_index = index;
                    self.tx.delete(key);
                    self.tx.put(at(index), row);
                    self.tx.put(TenantKey::Turn(id), Row::Turn(Box::new(turn)));
                    self.tx.changed(Item::Turn(id));
                }
            }
            let rows = self.tx.rows();
            let Some(mut session) = rows.session(&project, &name) else {
                continue;
            };
            match rows
                .turns_of_session(&project, &name, 1)
                .pop()
                .and_then(|(_, id)| rows.turn(id))
            {
                Some(first) => session.title = prefix(&first.text, Session::TITLE_BYTES_MAX).to_owned(),
                None => (session.title, session.turn_count) = (String::new(), 0),
            }
            self.tx.put(TenantKey::Session(project, name), Row::Session(session));
        }
    }
}
