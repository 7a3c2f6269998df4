//! Turns, sessions, projects, agents and counters.

use waggle_domain::base::id::MemoryId;
use waggle_domain::graph::transcript::{Agent, Counters, Project, Session, TenantState, Turn};

use super::field::persisted;
use super::generated as pb;
use super::malformed::{Malformed, bounded, id};
use super::message::{Persisted, needed};

persisted!(Turn as pb::Turn, "turn" {
    id, pair, scope, role, turn_index, text, observed_at, recorded_at, author, memories,
});

persisted!(Session as pb::Session, "session" {
    project, session_id, agents, title, first_used_at, last_used_at, turn_count, memory_count, curated_turns,
});

persisted!(Project as pb::Project, "project" { name, namespace, first_used_at, last_used_at, counters });

persisted!(Agent as pb::Agent, "agent" { name, last_used_at, memory_count, turn_count });

impl Persisted for Counters {
    type Message = pb::Counters;

    fn to_message(&self) -> pb::Counters {
        let kinds = (0..).zip(&self.memories_by_kind).filter(|(_, count)| **count > 0);
        let links = (0..).zip(&self.links).flat_map(|(relationship, of_confidence)| {
            let found = (0..).zip(of_confidence).filter(|(_, count)| **count > 0);
            found.map(move |(confidence, count)| pb::counters::OfLinks {
                relationship,
                confidence,
                count: *count,
            })
        });
        pb::Counters {
            memories_by_kind: kinds
                .map(|(kind, count)| pb::counters::OfKind { kind, count: *count })
                .collect(),
            memories_closed: self.memories_closed,
            links: links.collect(),
            open_conflicts: self.open_conflicts,
            sessions: self.sessions,
            turns: self.turns,
            text_bytes: self.text_bytes,
        }
    }

    fn from_message(m: pb::Counters) -> Result<Self, Malformed> {
        let mut counters = Self {
            memories_closed: m.memories_closed,
            open_conflicts: m.open_conflicts,
            sessions: m.sessions,
            turns: m.turns,
            text_bytes: m.text_bytes,
            ..Self::default()
        };
        for of_kind in m.memories_by_kind {
            *cell("counters.kind", &mut counters.memories_by_kind, of_kind.kind)? = of_kind.count;
        }
        for of_links in m.links {
            let of_confidence = cell("counters.relationship", &mut counters.links, of_links.relationship)?;
            *cell("counters.confidence", of_confidence, of_links.confidence)? = of_links.count;
        }
        Ok(counters)
    }
}

fn cell<'a, T>(field: &'static str, cells: &'a mut [T], number: u32) -> Result<&'a mut T, Malformed> {
    let found = usize::try_from(number).ok().and_then(|number| cells.get_mut(number));
    found.ok_or(Malformed::UnknownNumber {
        field,
        number: i64::from(number),
    })
}

impl Persisted for TenantState {
    type Message = pb::TenantState;

    fn to_message(&self) -> pb::TenantState {
        let connected = self.most_connected.iter();
        pb::TenantState {
            counters: Some(self.counters.to_message()),
            awaiting_vectors: self.awaiting_vectors,
            most_connected: connected
                .map(|(memory, links)| pb::tenant_state::Connected {
                    memory: memory.bytes().to_vec(),
                    links: *links,
                })
                .collect(),
            changes: self.changes,
        }
    }

    fn from_message(m: pb::TenantState) -> Result<Self, Malformed> {
        bounded("state.most_connected", m.most_connected.len())?;
        let connected = m.most_connected.into_iter();
        Ok(Self {
            counters: needed("state.counters", m.counters)?,
            awaiting_vectors: m.awaiting_vectors,
            most_connected: connected
                .map(|c| Ok((id("state.most_connected", &c.memory, MemoryId::from_bytes)?, c.links)))
                .collect::<Result<_, Malformed>>()?,
            changes: m.changes,
        })
    }
}
