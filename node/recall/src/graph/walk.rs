//! Walks along links, strongest first.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{LinkId, MemoryId};
use waggle_domain::base::kind::Confidence;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::tables::typed::TenantRows;

use super::LINKS_READ_MAX;

/// Most memories visited, also for expansion in recall.
const VISITED_MAX: usize = 2_000;
/// A path weaker than this is not followed: 0.20, in millionths.
const WEAKEST_MILLIONTHS: u64 = 200_000;

/// A memory that a walk reached.
pub struct Reached {
    pub depth: u32,
    pub via: Option<LinkId>,
    /// Links from the start, in order.
    pub path: Vec<LinkId>,
    pub strength_millionths: u64,
    pub memory: Memory,
}

/// The projects that an answer may look into.
#[derive(Clone, Debug)]
pub struct Projects {
    /// By their keys; None for all.
    pub keys: Option<Vec<String>>,
    /// Whether memory without a project belongs to them.
    pub tenant_wide: bool,
}

impl Projects {
    /// One project and tenant-wide memory.
    pub fn of(memory: &Memory) -> Self {
        Self {
            keys: Some(vec![memory.scope.project_key()]),
            tenant_wide: true,
        }
    }

    pub fn have(&self, key: &str) -> bool {
        if key.is_empty() {
            self.tenant_wide
        } else {
            self.keys
                .as_ref()
                .is_none_or(|keys| keys.iter().any(|known| known == key))
        }
    }
}

/// How far a walk along links goes.
pub struct Walk {
    pub depth_max: u32,
    pub closed_too: bool,
    /// Whether it leads to what does not hold yet.
    pub scheduled_too: bool,
    pub now: Millis,
    pub projects: Projects,
    /// Whether an explicit link may lead one step into another project.
    pub may_cross: bool,
}

impl Walk {
    /// Memories reached from `starts`, both directions, strongest first, starts excluded. Weak links are followed one
    /// step only.
    pub fn from(&self, rows: TenantRows<'_>, starts: &[MemoryId]) -> Vec<Reached> {
        let mut best: BTreeMap<MemoryId, Reached> = BTreeMap::new();
        let mut seen: BTreeSet<MemoryId> = starts.iter().copied().collect();
        let mut frontier: Vec<Step> = starts
            .iter()
            .filter_map(|id| rows.memory(*id))
            .map(|at| Step {
                at,
                strength: 1_000_000,
                path: Vec::new(),
                ends_here: false,
            })
            .collect();
        for depth in 1..=self.depth_max {
            let mut next: Vec<Step> = Vec::new();
            for step in frontier.iter().filter(|step| !step.ends_here && step.at.link_count > 0) {
                for link in rows.links_at(step.at.id, LINKS_READ_MAX) {
                    next.extend(self.along(rows, step, &link, depth, &seen));
                }
            }
            next.order_by(|a, b| b.strength.cmp(&a.strength).then(a.at.id.cmp(&b.at.id)));
            frontier = Vec::new();
            for step in next {
                if seen.len() >= VISITED_MAX || !seen.insert(step.at.id) {
                    continue;
                }
                best.insert(
                    step.at.id,
                    Reached {
                        depth,
                        via: step.path.last().copied(),
                        path: step.path.clone(),
                        strength_millionths: step.strength,
                        memory: step.at.clone(),
                    },
                );
                frontier.push(step);
            }
        }
        let mut reached: Vec<Reached> = best.into_values().collect();
        reached.order_by(|a, b| {
            b.strength_millionths
                .cmp(&a.strength_millionths)
                .then(a.memory.id.cmp(&b.memory.id))
        });
        reached
    }

    fn along(
        &self,
        rows: TenantRows<'_>,
        step: &Step,
        link: &Link,
        depth: u32,
        seen: &BTreeSet<MemoryId>,
    ) -> Option<Step> {
        let other = link.other_end(step.at.id);
        if seen.contains(&other) || (link.confidence == Confidence::Weak && depth > 1) {
            return None;
        }
        // Each step after the first also costs 0.7.
        let decay = if depth > 1 { 700 } else { 1_000 };
        let strength = step.strength * link.strength_millionths() / 1_000_000 * decay / 1_000;
        // A weak link is followed one step whatever its strength is.
        if strength < WEAKEST_MILLIONTHS && link.confidence != Confidence::Weak {
            return None;
        }
        let memory = rows.memory(other)?;
        let state = memory.state_at(self.now);
        if state == State::Closed && !self.closed_too || state == State::Scheduled && !self.scheduled_too {
            return None;
        }
        let project_key = memory.scope.project_key();
        let stays = self.projects.have(&project_key);
        let crosses = !stays && self.may_cross && link.confidence == Confidence::Explicit;
        if !stays && !crosses {
            return None;
        }
        let mut path = step.path.clone();
        path.push(link.id);
        let ends_here = crosses || link.confidence == Confidence::Weak;
        Some(Step {
            at: memory,
            strength,
            path,
            ends_here,
        })
    }
}

struct Step {
    at: Memory,
    strength: u64,
    path: Vec<LinkId>,
    /// A weak or project-crossing link leads here: one step and no further.
    ends_here: bool,
}
