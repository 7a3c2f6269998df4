//! Reads the usage that quotas are compared with.

use std::collections::BTreeSet;

use crate::base::id::Item;
use crate::base::scope::namespace_of;
use crate::governance::quota::{Charge, Resource, Subject};
use crate::graph::transcript::Counters;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

impl TenantRows<'_> {
    /// Conversations are counted by namespace. For a project without one of its own, its whole text counts instead.
    pub(crate) fn used_by_project(&self, key: &str, resource: Resource) -> u64 {
        if namespace_of(key) == key {
            return Subject::Namespace(key.to_owned()).used(*self, resource);
        }
        let counters = self.project(key).unwrap_or_default().counters;
        match resource {
            Resource::Memories => counters.memories(),
            Resource::TranscriptBytes if counters.turns == 0 => 0,
            Resource::StoredBytes | Resource::TranscriptBytes => counters.text_bytes,
        }
    }

    pub(crate) fn charge(&self, key: TenantKey) -> Option<Charge> {
        match self.get(key) {
            Some(Row::Charge(charge)) => Some(charge),
            _ => None,
        }
    }
}

/// The tenant, its namespaces, and the agents that are charged for something.
pub fn subjects(rows: TenantRows<'_>) -> BTreeSet<Subject> {
    let mut all = BTreeSet::from([Subject::Tenant]);
    for (key, _) in project_counters(rows) {
        all.insert(Subject::Namespace(namespace_of(&key)));
    }
    let agent = TenantKey::AgentUsage;
    for (key, _) in rows.range(agent(String::new()), agent(char::MAX.to_string()), usize::MAX) {
        if let TenantKey::AgentUsage(name) = key {
            all.insert(Subject::Agent(name));
        }
    }
    all
}

fn project_counters(rows: TenantRows<'_>) -> Vec<(String, Counters)> {
    let all = rows.range(
        TenantKey::Project(String::new()),
        TenantKey::Agent(String::new()),
        usize::MAX,
    );
    let typed = |entry: (TenantKey, Row)| match entry {
        (TenantKey::Project(key), Row::Project(project)) => Some((key, project.counters)),
        _ => None,
    };
    all.into_iter().filter_map(typed).collect()
}

impl Subject {
    pub fn used(&self, rows: TenantRows<'_>, resource: Resource) -> u64 {
        let of = |counters: &Counters| match resource {
            Resource::Memories => counters.memories(),
            Resource::StoredBytes | Resource::TranscriptBytes => counters.text_bytes,
        };
        match (self, resource) {
            (Self::Agent(name), _) => rows
                .charge(TenantKey::AgentUsage(name.clone()))
                .map_or(0, |sum| sum.of(resource)),
            (Self::Tenant, Resource::TranscriptBytes) => {
                let all = rows.transcript_totals();
                all.iter().map(|(_, totals)| totals.original_bytes).sum()
            }
            (Self::Tenant, _) => of(&rows.state().counters),
            (Self::Namespace(name), Resource::TranscriptBytes) => rows.transcript_totals_of(name).original_bytes,
            // The only namespace that has several projects.
            (Self::Namespace(name), _) if *name == namespace_of("") => {
                let all = project_counters(rows).into_iter();
                let own = all.filter(|(key, _)| namespace_of(key) == *name);
                own.map(|(_, counters)| of(&counters)).sum()
            }
            (Self::Namespace(name), _) => rows.project(name).map_or(0, |project| of(&project.counters)),
        }
    }
}

impl Charge {
    /// What an item costs now. `None` if it does not exist.
    pub(crate) fn for_item(rows: TenantRows<'_>, item: Item, agent: &str) -> Option<Self> {
        let (memories, stored_bytes, transcript_bytes) = match item {
            Item::Memory(id) => {
                let memory = rows.memory(id)?;
                let aliases: usize = memory.aliases.iter().map(|alias| alias.text.len()).sum();
                (1, (memory.label.len() + memory.content.len() + aliases) as u64, 0)
            }
            Item::Turn(id) => {
                let (_, info) = rows.turn_without_body(id)?;
                (0, info.original_size, info.original_size)
            }
        };
        Some(Self {
            agent: agent.to_owned(),
            memories,
            stored_bytes,
            transcript_bytes,
        })
    }
}
