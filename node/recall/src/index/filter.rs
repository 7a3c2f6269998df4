//! What may be found, worked out once per query as one bit a slot, before any lane chooses its best.

use std::sync::Arc;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::Kind;
use waggle_domain::base::owner::all_users_of;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::{Permissions, Right};
use waggle_domain::graph::attributes::tags::of_caller;

use super::columns::{Columns, NEVER};
use super::conditions::Condition;
use super::query::{Categories, Filter, Items, StateFilter};
use super::{Names, TenantIndex, each_bit};
use crate::lexical::bit;

/// A job may replace its status every night. Only its last notes lead to the current one, or they would crowd out all other hits.
const REPLACEMENTS_MAX: usize = 16;

/// A filter in the index's own numbers.
pub(super) struct Compiled {
    namespaces: Option<Vec<bool>>,
    /// The namespaces whose memories, and whose turns, the caller may read.
    permitted: Option<[Vec<bool>; 2]>,
    /// The same for the projects that rules name because they have no namespace of their own.
    permitted_by_name: Option<[Vec<bool>; 2]>,
    /// The projects that are not hidden from the caller. `projects` is within them.
    visible: Option<Vec<bool>>,
    projects: Option<Vec<bool>>,
    /// A name that the index does not know passes nothing.
    session: Option<Option<u32>>,
    agent: Option<Option<u32>>,
    items: Items,
    /// Bits by number of the kind.
    kinds: Option<u16>,
    categories: Categories,
    tags: Vec<TagForms>,
    condition: Option<Arc<Condition>>,
    /// By number. Empty without conditions.
    tag_names: Vec<Arc<str>>,
    state: StateFilter,
    known_at: i64,
    period: Option<(i64, i64)>,
    bounds: Option<(Millis, Millis)>,
    replaced: bool,
}

/// Why a slot is left out; the first reason counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Passes,
    /// Not readable: nobody hears of it.
    Hidden,
    Scope,
    Record,
    Type,
    Closed,
    Scheduled,
    Period,
}

impl Compiled {
    pub(super) fn new(filter: &Filter, names: &Names) -> Self {
        let below = |name: &str, root: &str| {
            root.is_empty()
                || name
                    .strip_prefix(root)
                    .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        let tags = Vec::from_iter(filter.tags.iter().map(|tag| tag.to_lowercase()));
        Self {
            namespaces: filter.namespaces.as_ref().map(|roots| {
                names
                    .namespaces
                    .table(|name| roots.iter().any(|root| below(name, root)))
            }),
            permitted: None,
            permitted_by_name: None,
            visible: None,
            projects: filter.projects.as_ref().map(|keys| {
                let named = keys.iter().map(String::as_str).filter(|key| !key.is_empty());
                names.projects.table_of(named.chain(filter.tenant_wide.then_some("")))
            }),
            session: filter.session.as_ref().map(|session| names.sessions.find(session)),
            agent: filter.agent_key.as_ref().map(|agent| names.agents.find(agent)),
            items: filter.items,
            categories: filter.categories,
            kinds: (!filter.kinds.is_empty() || !filter.categories.is_empty()).then(|| {
                filter
                    .kinds
                    .iter()
                    .fold(0, |bits, kind: &Kind| bits | 1 << kind.number())
            }),
            tags: tags.iter().map(|tag| tag_forms(tag, names)).collect(),
            tag_names: if filter.condition.is_none() {
                Vec::new()
            } else {
                names.tags.shared()
            },
            condition: filter.condition.clone(),
            state: filter.state,
            known_at: filter.known_at.map_or(NEVER, |at| at.0),
            period: filter.period.map(|(from, to)| (from.0, to.0)),
            bounds: filter.bounds,
            replaced: filter.replaced,
        }
    }

    pub(super) fn permitted(mut self, permissions: Option<&Permissions>, names: &Names) -> Self {
        self.visible = permissions.map(|permissions| match permissions.end_user() {
            Some(user) => names.projects.table_of(
                ["", all_users_of(user), user]
                    .into_iter()
                    .filter(|key| !permissions.hides(key)),
            ),
            None if permissions.has_rules() || permissions.hides_end_users() || permissions.hides_restricted() => {
                names.projects.table(|key| !permissions.hides(key))
            }
            None => names.projects.table_of_personal(|key| !permissions.hides(key)),
        });
        if let Some(visible) = &self.visible {
            let projects = self.projects.get_or_insert_with(|| visible.clone());
            projects
                .iter_mut()
                .zip(visible)
                .for_each(|(passes, is_visible)| *passes &= is_visible);
        }
        self.permitted = permissions
            .filter(|permissions| permissions.has_rules())
            .map(|permissions| {
                [Right::Read, Right::Transcripts]
                    .map(|right| names.namespaces.table(|name| permissions.allows(right, name)))
            });
        // An index that was stored earlier may have the turns of an imported conversation without a namespace.
        let lacks_namespaces = names.namespaces.find("").is_some();
        let needs_projects = |rules: &&Permissions| rules.names_projects() || (rules.has_rules() && lacks_namespaces);
        if let Some(permissions) = permissions.filter(needs_projects) {
            let table = |right| names.projects.table(|key| permissions.allows_project(right, key));
            self.permitted_by_name = Some([Right::Read, Right::Transcripts].map(table));
        }
        self
    }

    pub(super) fn verdict(&self, columns: &Columns, slot: usize) -> Verdict {
        if !self.readable(columns, slot) {
            Verdict::Hidden
        } else if !self.in_scope(columns, slot) {
            Verdict::Scope
        } else if !self.recorded(columns, slot) {
            Verdict::Record
        } else if !self.of_type(columns, slot) {
            Verdict::Type
        } else {
            match self.state(columns, slot) {
                Verdict::Passes if !self.in_period(columns, slot) => Verdict::Period,
                verdict => verdict,
            }
        }
    }

    pub(super) fn readable(&self, columns: &Columns, slot: usize) -> bool {
        self.namespaces
            .as_ref()
            .is_none_or(|passes| passes[columns.namespace[slot] as usize])
            && self
                .visible
                .as_ref()
                .is_none_or(|passes| passes[columns.project[slot] as usize])
            && self.is_permitted(columns, slot)
    }

    fn is_permitted(&self, columns: &Columns, slot: usize) -> bool {
        let Some(by_namespace) = &self.permitted else {
            return true;
        };
        let right = usize::from(columns.is_turn(slot));
        let is_named = |by_name: &[Vec<bool>; 2]| by_name[right][columns.project[slot] as usize];
        by_namespace[right][columns.namespace[slot] as usize] || self.permitted_by_name.as_ref().is_some_and(is_named)
    }

    fn in_scope(&self, columns: &Columns, slot: usize) -> bool {
        self.projects
            .as_ref()
            .is_none_or(|passes| passes[columns.project[slot] as usize])
            && self.session.is_none_or(|session| {
                session.is_some_and(|session| {
                    session == columns.session[slot]
                        || columns.also(slot).is_some_and(|also| also.sessions.contains(&session))
                })
            })
            && self.agent.is_none_or(|agent| {
                agent.is_some_and(|agent| {
                    agent == columns.agent[slot] || columns.also(slot).is_some_and(|also| also.agents.contains(&agent))
                })
            })
    }

    fn recorded(&self, columns: &Columns, slot: usize) -> bool {
        let said = match self.state {
            StateFilter::AsOf(at) if columns.is_turn(slot) => columns.when[slot] <= at.0,
            _ => true,
        };
        said && columns.recorded_at[slot] <= self.known_at
    }

    fn of_type(&self, columns: &Columns, slot: usize) -> bool {
        let item = match self.items {
            Items::Both => true,
            Items::Memories => !columns.is_turn(slot),
            Items::Turns => columns.is_turn(slot),
        };
        item && self
            .kinds
            .is_none_or(|bits| bits >> columns.kind[slot] & 1 == 1 || self.is_of_category(columns, slot))
            && (self.tags.is_empty() || has_tags(columns.tags(slot), &self.tags))
            && self.meets_condition(columns, slot)
    }

    /// Without a summary, the memory's row decides.
    fn is_of_category(&self, columns: &Columns, slot: usize) -> bool {
        let summary = columns.summary[slot].as_ref();
        !self.categories.is_empty()
            && !columns.is_turn(slot)
            && summary.is_none_or(|summary| self.categories.admit(summary.is_rule, summary.is_trap))
    }

    fn meets_condition(&self, columns: &Columns, slot: usize) -> bool {
        let Some(condition) = &self.condition else { return true };
        let tags = columns.tags(slot).iter().map(|tag| &*self.tag_names[*tag as usize]);
        !columns.is_turn(slot) && condition.holds(&tags)
    }

    fn state(&self, columns: &Columns, slot: usize) -> Verdict {
        if columns.is_turn(slot) {
            return Verdict::Passes;
        }
        let (at, closed, scheduled) = match self.state {
            StateFilter::At { at, closed, scheduled } => (at.0, closed, scheduled),
            StateFilter::AsOf(at) => (at.0, false, false),
        };
        if columns.valid_to[slot] <= at && !closed {
            Verdict::Closed
        } else if columns.valid_from[slot] > at && columns.valid_to[slot] > at && !scheduled {
            Verdict::Scheduled
        } else {
            Verdict::Passes
        }
    }

    fn in_period(&self, columns: &Columns, slot: usize) -> bool {
        self.period
            .is_none_or(|(from, to)| (from..to).contains(&columns.when[slot]))
            && self
                .bounds
                .is_none_or(|bounds| columns.is_within(slot, bounds, Millis(self.moment())))
    }

    fn passes_by_state(&self, index: &TenantIndex, slot: usize) -> bool {
        match self.state(&index.columns, slot) {
            Verdict::Passes => true,
            Verdict::Closed => self.replaced && self.has_open_successor(index, slot),
            _ => false,
        }
    }

    fn has_open_successor(&self, index: &TenantIndex, mut slot: usize) -> bool {
        let summaries = &index.columns.summary;
        if summaries[slot].as_ref().is_none_or(|summary| summary.is_from_chat()) {
            return false;
        }
        for _ in 0..REPLACEMENTS_MAX {
            let Some(successor) = summaries[slot].as_ref().and_then(|summary| summary.successor()) else {
                return false;
            };
            // One that has been merged into another memory has no slot. The rows decide then.
            let Some(next) = index.slot_of(Item::Memory(successor)) else {
                return true;
            };
            slot = next as usize;
            if index.columns.valid_to[slot] > self.moment() {
                return true;
            }
        }
        false
    }

    /// When an ended memory counts as ended.
    pub(super) fn moment(&self) -> i64 {
        match self.state {
            StateFilter::At { at, .. } | StateFilter::AsOf(at) => at.0,
        }
    }

    /// Whether the segment has none of the wanted projects, as most segments of a whole tenant have not.
    pub(super) fn excludes_all(&self) -> bool {
        self.projects.as_ref().is_some_and(|passes| !passes.contains(&true))
    }

    /// Marks what passes in `bits`; returns how many are in scope and how many pass.
    pub(super) fn mark(&self, index: &TenantIndex, bits: &mut Vec<u64>) -> (usize, usize) {
        bits.clear();
        bits.extend_from_slice(&index.alive);
        self.narrow(index, bits)
    }

    /// What passes, for a caller that needs no counts. A search for memories then looks at no turn.
    pub(super) fn passing(&self, index: &TenantIndex) -> Vec<u64> {
        let mut bits = index.alive.clone();
        keep_items(index, self.items, &mut bits);
        self.narrow(index, &mut bits);
        bits
    }

    /// The same among the slots that have a flag.
    pub(super) fn passing_with(&self, index: &TenantIndex, flag: u16) -> Vec<u64> {
        let mut bits = index.alive.clone();
        for (word, flags) in bits.iter_mut().zip(index.columns.flags.chunks(64)) {
            // This test takes a few vector instructions.
            *word &= match flags.iter().fold(0, |any, own| any | own) & flag {
                0 => 0,
                _ => flags.iter().rfold(0, |set, own| set << 1 | u64::from(own & flag != 0)),
            };
        }
        self.narrow(index, &mut bits);
        bits
    }

    fn narrow(&self, index: &TenantIndex, bits: &mut [u64]) -> (usize, usize) {
        let columns = &index.columns;
        if self.excludes_all() {
            bits.fill(0);
            return (0, 0);
        }
        if self.namespaces.is_some() || self.permitted.is_some() {
            keep(bits, |slot| self.readable(columns, slot));
        }
        // Every segment knows the empty name, also if none of its items has it.
        let excludes = |passes: &Vec<bool>| passes[usize::from(!index.has_projectless)..].contains(&false);
        if self.projects.as_ref().is_some_and(excludes) || self.session.is_some() || self.agent.is_some() {
            keep(bits, |slot| self.in_scope(columns, slot));
        }
        let in_scope = count(bits);
        if self.known_at != NEVER || matches!(self.state, StateFilter::AsOf(_)) {
            keep(bits, |slot| self.recorded(columns, slot));
        }
        keep_items(index, self.items, bits);
        if self.kinds.is_some() || !self.tags.is_empty() || self.condition.is_some() {
            keep(bits, |slot| self.of_type(columns, slot));
        }
        // Where nothing ever ended and everything has begun, which is most of the time, nobody need be asked.
        if index.latest_start > self.moment() {
            keep(bits, |slot| self.passes_by_state(index, slot));
        } else if index.ended > 0 {
            for slot in each_bit(&index.ending).map(|slot| slot as usize) {
                if bit(bits, slot as u32) && !self.passes_by_state(index, slot) {
                    bits[slot / 64] &= !(1 << (slot % 64));
                }
            }
        }
        if self.period.is_some() || self.bounds.is_some() {
            keep(bits, |slot| self.in_period(columns, slot));
        }
        (in_scope, count(bits))
    }
}

/// A tag's number as an attribute spells it, and as a caller's tag. `None` for a form that nobody has.
type TagForms = [Option<u32>; 2];

fn tag_forms(tag: &str, names: &Names) -> TagForms {
    [names.tags.find(tag), names.tags.find(&of_caller(tag))]
}

fn has_tags(own: &[u32], wanted: &[TagForms]) -> bool {
    wanted
        .iter()
        .all(|forms| forms.iter().flatten().any(|tag| own.contains(tag)))
}

fn keep_items(index: &TenantIndex, items: Items, bits: &mut [u64]) {
    let words = bits.iter_mut().zip(index.memories.iter().chain(std::iter::repeat(&0)));
    match items {
        Items::Both => {}
        Items::Memories => words.for_each(|(word, memories)| *word &= memories),
        Items::Turns => words.for_each(|(word, memories)| *word &= !memories),
    }
}

pub(super) fn keep(bits: &mut [u64], passes: impl Fn(usize) -> bool) {
    for (index, word) in bits.iter_mut().enumerate() {
        let mut left = *word;
        while left != 0 {
            let at = left.trailing_zeros() as usize;
            left &= left - 1;
            // Without a branch, which could not be predicted.
            *word &= !(u64::from(!passes(index * 64 + at)) << at);
        }
    }
}

pub(super) fn count(bits: &[u64]) -> usize {
    bits.iter().map(|word| word.count_ones() as usize).sum()
}
