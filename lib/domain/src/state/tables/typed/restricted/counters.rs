//! Counts that leave out what a caller cannot read.

use std::collections::BTreeMap;

use super::Restricted;
use crate::base::scope::name_key;
use crate::base::time::Millis;
use crate::governance::permissions::Right;
use crate::graph::transcript::{Counters, Project, TenantState};

impl Restricted<'_> {
    /// Link counters include links to hidden memories, so they are left out.
    pub(super) fn project(&self, name: &str, mut project: Project) -> Project {
        if !self.permissions.has_rules() {
            return project;
        }
        project.counters.links = Default::default();
        project.counters.open_conflicts = 0;
        if !self.reads_transcripts(name) {
            project.counters.turns = 0;
            project.counters.text_bytes = 0;
        }
        project
    }

    pub(super) fn state(&self, whole: &TenantState) -> TenantState {
        let counters = self
            .counters
            .get_or_init(|| self.visible_counters(&whole.counters))
            .clone();
        if self.permissions.has_rules() || self.permissions.end_user().is_some() {
            return TenantState {
                counters,
                changes: whole.changes,
                ..TenantState::default()
            };
        }
        TenantState {
            counters,
            ..whole.clone()
        }
    }

    fn visible_counters(&self, whole: &Counters) -> Counters {
        if self.permissions.has_rules() || self.permissions.end_user().is_some() {
            return Counters::of_all(&self.rows().projects(usize::MAX));
        }
        let mut hidden = self.all.personal_projects(usize::MAX);
        hidden.retain(|project| !self.reads(&project.name));
        hidden.extend(self.restricted_projects().values().cloned());
        combine(whole.clone(), &hidden, u64::saturating_sub)
    }

    fn restricted_projects(&self) -> &BTreeMap<String, Project> {
        self.restricted.get_or_init(|| {
            let mut projects = BTreeMap::new();
            for root in self.permissions.standings().iter().flat_map(|all| all.hidden()) {
                projects.extend(self.all.projects_under(root, usize::MAX));
            }
            projects.retain(|key, _| self.permissions.as_member(Right::Read, key).is_err());
            projects
        })
    }

    /// Projects whose names are no paths share the totals of `default`, from which nothing can be subtracted.
    pub(super) fn counts_restricted_turns(&self, namespace: &str) -> bool {
        let mut hidden = self.restricted_projects().values();
        hidden.any(|project| project.counters.turns > 0 && project.namespace == namespace)
    }

    pub(super) fn agents_of_sessions(&self) -> BTreeMap<String, Millis> {
        let mut agents = BTreeMap::new();
        for session in self.rows().sessions(self.permissions.end_user(), usize::MAX) {
            for agent in &session.agents {
                let last = agents.entry(name_key(agent)).or_insert(session.last_used_at);
                *last = session.last_used_at.max(*last);
            }
        }
        agents
    }
}

impl Counters {
    /// The sum over some projects.
    pub fn of_all(projects: &[Project]) -> Self {
        combine(Self::default(), projects, u64::saturating_add)
    }
}

fn combine(mut sum: Counters, projects: &[Project], step: fn(u64, u64) -> u64) -> Counters {
    for Project { counters, .. } in projects {
        let single = [
            (&mut sum.memories_closed, counters.memories_closed),
            (&mut sum.open_conflicts, counters.open_conflicts),
            (&mut sum.sessions, counters.sessions),
            (&mut sum.turns, counters.turns),
            (&mut sum.text_bytes, counters.text_bytes),
        ];
        let kinds = sum.memories_by_kind.iter_mut().zip(counters.memories_by_kind);
        let links = sum.links.iter_mut().flatten().zip(counters.links.into_iter().flatten());
        for (total, count) in kinds.chain(links).chain(single) {
            *total = step(*total, count);
        }
    }
    sum
}
