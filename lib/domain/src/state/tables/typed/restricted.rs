//! A tenant's rows as one caller sees them: without other people's personal projects, without restricted projects of which
//! the caller is no member, without other end users, and within the caller's namespace permissions.
//!
//! A kind of row that is not listed here is hidden.

mod counters;
mod end_user;

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;

use super::{ID_MIN, TenantRows};
use crate::base::id::{Item, MemoryId, Principal, TurnId};
use crate::base::owner::PERSONAL;
use crate::base::scope::Scope;
use crate::base::time::Millis;
use crate::governance::approval::Approval;
use crate::governance::permissions::{Permissions, Right};
use crate::governance::projects::PolicyView;
use crate::graph::change::{Change, ChangeKind};
use crate::graph::link::Link;
use crate::graph::memory::Memory;
use crate::graph::removal::RemovalKey;
use crate::graph::transcript::storage::TranscriptKey;
use crate::graph::transcript::{Agent, Counters, Project};
use crate::state::tables::{Key, ReadTables, Row, ShardKey, TenantKey};

/// Rows that a scan reads at a time to replace hidden ones.
const REFILL_ROWS: usize = 256;
/// Items whose visibility one view remembers.
const CACHED_MAX: usize = 65_536;

/// The filtered view.
pub struct Restricted<'a> {
    all: TenantRows<'a>,
    permissions: &'a Permissions,
    visible: RefCell<BTreeMap<Item, bool>>,
    own: end_user::OwnKeys,
    hides_restricted: bool,
    /// The rows of the hidden restricted projects, by key.
    restricted: OnceCell<BTreeMap<String, Project>>,
    counters: OnceCell<Counters>,
    /// The agents of readable sessions by key, with their last use there.
    agents: OnceCell<BTreeMap<String, Millis>>,
}

impl<'a> TenantRows<'a> {
    /// Runs `read` on the rows that `permissions` allow; without any, on all rows.
    pub fn permitted<T>(self, permissions: Option<&Permissions>, read: impl FnOnce(TenantRows<'_>) -> T) -> T {
        let hides_something = |permissions: &&Permissions| {
            permissions.has_rules()
                || permissions.end_user().is_some()
                || permissions.hides_end_users()
                || permissions.hides_restricted()
                || !self.personal_projects(1).is_empty()
        };
        let Some(permissions) = permissions.filter(hides_something) else {
            return read(self);
        };
        let view = Restricted::new(self, permissions);
        read(view.rows())
    }

    fn personal_projects(&self, limit: usize) -> Vec<Project> {
        // '0' follows '/'.
        let [from, to] = ['/', '0'].map(|end| TenantKey::Project(format!("{PERSONAL}{end}")));
        let rows = self.range(from, to, limit).into_iter();
        rows.filter_map(|(_, row)| {
            if let Row::Project(project) = row {
                Some(project)
            } else {
                None
            }
        })
        .collect()
    }

    /// A project and those below its name, with their keys.
    pub fn projects_under(&self, root: &str, limit: usize) -> Vec<(String, Project)> {
        // '0' follows '/'.
        let [from, to] = ["", "0"].map(|end| TenantKey::Project(format!("{root}{end}")));
        let mut projects = Vec::new();
        for (key, row) in self.range(from, to, limit) {
            if let (TenantKey::Project(key), Row::Project(project)) = (key, row)
                && (key == root || key[root.len()..].starts_with('/'))
            {
                projects.push((key, project));
            }
        }
        projects
    }

    /// What these rows are filtered by. Data from elsewhere, such as the recall index, needs the same filter.
    pub fn permissions(&self) -> Option<&'a Permissions> {
        self.permissions
    }
}

impl<'a> Restricted<'a> {
    /// The part of `all` that `permissions` allow.
    pub fn new(all: TenantRows<'a>, permissions: &'a Permissions) -> Self {
        Self {
            all,
            permissions,
            visible: RefCell::default(),
            own: end_user::OwnKeys::default(),
            hides_restricted: permissions.hides_restricted(),
            restricted: OnceCell::new(),
            counters: OnceCell::new(),
            agents: OnceCell::new(),
        }
    }

    /// Typed access to the view.
    pub fn rows(&self) -> TenantRows<'_> {
        TenantRows {
            tables: self,
            tenant: self.all.tenant,
            permissions: Some(self.permissions),
        }
    }

    fn reads(&self, project: &str) -> bool {
        self.permissions.allows_project(Right::Read, project)
    }

    fn reads_memory(&self, memory: &Memory) -> bool {
        let is_for_end_users = || memory.attributes.reaches_end_users(&memory.scope.project_key());
        self.reads(&memory.scope.project) && (self.permissions.end_user().is_none() || is_for_end_users())
    }

    fn reads_transcripts(&self, project: &str) -> bool {
        self.permissions.allows_project(Right::Transcripts, project)
    }

    /// Also decides for a memory that was merged or deleted.
    fn sees_memory(&self, id: MemoryId) -> bool {
        if let Some(known) = self.visible.borrow().get(&Item::Memory(id)) {
            return *known;
        }
        let is_visible = match self.all.resolved(id) {
            Some(memory) => self.reads_memory(&memory),
            None => {
                let erased = self
                    .all
                    .tombstone(self.all.follow(id))
                    .and_then(|tombstone| tombstone.of);
                erased.map_or(!self.permissions.has_rules(), |erased| {
                    self.reads(&erased.scope.project)
                })
            }
        };
        self.note(Item::Memory(id), is_visible)
    }

    fn note(&self, item: Item, is_visible: bool) -> bool {
        let mut visible = self.visible.borrow_mut();
        if visible.len() >= CACHED_MAX {
            visible.clear();
        }
        visible.insert(item, is_visible);
        is_visible
    }

    fn sees_link(&self, link: &Link) -> bool {
        self.sees_memory(link.source) && self.sees_memory(link.target)
    }

    fn sees_turn(&self, id: TurnId) -> bool {
        if let Some(known) = self.visible.borrow().get(&Item::Turn(id)) {
            return *known;
        }
        matches!(self.all.get(TenantKey::Turn(id)), Some(Row::Turn(turn)) if self.reads_transcripts(&turn.scope.project))
    }

    fn sees_change(&self, change: &Change) -> bool {
        self.reads(&change.scope.project)
            && change
                .other
                .is_none_or(|other| self.sees_memory(other) && self.sees_memory(change.memory))
    }

    fn reads_namespace(&self, namespace: &str) -> bool {
        self.permissions.allows(Right::Transcripts, namespace) && !self.permissions.hides(namespace)
    }

    /// Only its members review a write to a restricted project.
    fn sees_approval(&self, approval: &Approval) -> bool {
        let mut keys = approval.projects.iter();
        keys.all(|key| self.permissions.as_member(Right::Read, key).is_ok())
    }

    /// For rows that are shown whole or not at all.
    fn sees_key(&self, key: &TenantKey) -> bool {
        let has_rules = self.permissions.has_rules();
        match key {
            // These are read for items that the index has filtered, or lead to rows that are checked.
            TenantKey::Vector(_) | TenantKey::Conflict(..) if !has_rules => true,
            TenantKey::Usage(id)
            | TenantKey::Redirect(id)
            | TenantKey::Tombstone(id)
            | TenantKey::Vector(Item::Memory(id))
            | TenantKey::AwaitsVector(Item::Memory(id)) => self.sees_memory(*id),
            TenantKey::LinkFrom(one, _, other) | TenantKey::LinkTo(one, _, other) => {
                self.sees_memory(*one) && self.sees_memory(*other)
            }
            TenantKey::Conflict(_, id) => self.all.link(*id).is_some_and(|link| self.sees_link(&link)),
            TenantKey::Fingerprint(project, ..) => self.reads(project),
            TenantKey::TurnAt(project, ..) | TenantKey::Message(project, ..) => self.reads_transcripts(project),
            TenantKey::MessageOf(id)
            | TenantKey::Vector(Item::Turn(id))
            | TenantKey::AwaitsVector(Item::Turn(id))
            | TenantKey::Transcript(TranscriptKey::Info(id) | TranscriptKey::Body(id)) => self.sees_turn(*id),
            TenantKey::Transcript(TranscriptKey::Totals(namespace)) => {
                self.reads_namespace(namespace) && !self.counts_restricted_turns(namespace)
            }
            TenantKey::Transcript(TranscriptKey::Queued(_, namespace, _, id)) => {
                self.reads_namespace(namespace) && (!self.hides_restricted || self.sees_turn(*id))
            }
            // These IDs tell recall how much of a turn to leave out. The trash itself stays hidden.
            TenantKey::Removal(RemovalKey::Dependent(source, _)) => self.all.has_flag_key(*source),
            TenantKey::Removal(RemovalKey::Hidden(_)) => true,
            // It has no text, and is read for a project that the reader has been checked for.
            TenantKey::Section(_) => true,
            TenantKey::Held(id) if self.hides_restricted => {
                !has_rules
                    && self
                        .all
                        .approvals()
                        .find(*id)
                        .is_some_and(|one| self.sees_approval(one))
            }
            TenantKey::Federation(_) | TenantKey::Retention | TenantKey::Held(_) => !has_rules,
            _ => false,
        }
    }

    fn filter(&self, key: &TenantKey, row: Row) -> Option<Row> {
        match (key, row) {
            (_, Row::State(state)) => Some(Row::State(self.state(&state))),
            (_, Row::Memory(mut memory)) if self.note(Item::Memory(memory.id), self.reads_memory(&memory)) => {
                memory.superseded_by = memory.superseded_by.filter(|id| self.sees_memory(*id));
                Some(Row::Memory(memory))
            }
            (TenantKey::Version(id, _), Row::Version(mut version)) if self.sees_memory(*id) => {
                version.superseded_by = version.superseded_by.filter(|id| self.sees_memory(*id));
                Some(Row::Version(version))
            }
            (TenantKey::Evidence(id, _), Row::Evidence(mut evidence))
                if self.sees_memory(*id) && self.reads(&evidence.scope.project) =>
            {
                // Its text quotes the turn.
                if !self.reads_transcripts(&evidence.scope.project) && evidence.turn.take().is_some() {
                    evidence.text.clear();
                }
                Some(Row::Evidence(evidence))
            }
            (_, Row::Link(link)) if self.sees_link(&link) => Some(Row::Link(link)),
            (_, Row::Change(change)) if self.sees_change(&change) => Some(Row::Change(change)),
            (_, Row::Turn(mut turn)) if self.note(Item::Turn(turn.id), self.reads_transcripts(&turn.scope.project)) => {
                if self.permissions.has_rules() || self.hides_restricted {
                    turn.memories.retain(|id| self.sees_memory(*id));
                }
                Some(Row::Turn(turn))
            }
            (TenantKey::Session(project, _), Row::Session(mut session)) if self.reads(project) => {
                if !self.reads_transcripts(project) {
                    session.title.clear();
                    session.turn_count = 0;
                }
                Some(Row::Session(session))
            }
            (TenantKey::Project(name), Row::Project(project)) if self.reads(name) => {
                Some(Row::Project(self.project(name, project)))
            }
            (_, Row::Approvals(mut approvals)) if !self.permissions.has_rules() => {
                approvals.all.retain(|approval| self.sees_approval(approval));
                Some(Row::Approvals(approvals))
            }
            (_, row @ Row::Agent(_))
                if !self.permissions.has_rules() && self.permissions.end_user().is_none() && !self.hides_restricted =>
            {
                Some(row)
            }
            // An agent's counters span namespaces.
            (TenantKey::Agent(name), Row::Agent(agent)) => Some(Row::Agent(Agent {
                name: agent.name,
                last_used_at: *self.agents.get_or_init(|| self.agents_of_sessions()).get(name)?,
                ..Agent::default()
            })),
            (_, row) => self.sees_key(key).then_some(row),
        }
    }

    /// Reads on until `limit` rows are visible: callers take a short page for the end.
    fn page(&self, from: &Key, to: &Key, limit: usize, is_backwards: bool) -> Vec<(Key, Row)> {
        if let Some(own) = self.own_page(from, to, limit, is_backwards) {
            return own;
        }
        let mut found = Vec::new();
        let (mut batch, mut reached): (usize, Option<Key>) = (limit, None);
        while found.len() < limit {
            let rows = if is_backwards {
                self.all.tables.scan_back(from, reached.as_ref().unwrap_or(to), batch)
            } else {
                self.all.tables.scan(reached.as_ref().unwrap_or(from), to, batch)
            };
            let next = rows.last().filter(|_| rows.len() >= batch).map(|(key, _)| key.clone());
            for (key, row) in rows {
                if found.len() < limit
                    && reached.as_ref() != Some(&key)
                    && let Key::Tenant(_, own) = &key
                    && let Some(row) = self.filter(own, row)
                {
                    found.push((key, row));
                }
            }
            if next.is_none() {
                break;
            }
            (batch, reached) = (REFILL_ROWS, next);
        }
        found
    }
}

impl ReadTables for Restricted<'_> {
    fn get(&self, key: &Key) -> Option<Row> {
        match (key, self.all.tables.get(key)?) {
            // Needed to serve a call, and found only by their exact key.
            (
                Key::Shard(ShardKey::LastStamp | ShardKey::Format | ShardKey::ClusterPolicy)
                | Key::Tenant(_, TenantKey::Policy | TenantKey::Request(_) | TenantKey::Erased(_)),
                row,
            ) => Some(row),
            // The feed is bisected by time, so a hidden change keeps that much.
            (_, Row::Change(change)) if !self.sees_change(&change) => Some(Row::Change(Box::new(blank(change.at)))),
            (Key::Tenant(_, own), row) => self.filter(own, row),
            (Key::Shard(_), _) => None,
        }
    }

    fn scan(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.page(from, to, limit, false)
    }

    fn scan_back(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.page(from, to, limit, true)
    }

    fn policy_view(&self, key: &Key) -> Arc<PolicyView> {
        self.all.tables.policy_view(key)
    }
}

fn blank(at: Millis) -> Change {
    Change {
        at,
        author: Principal(String::new()),
        kind: ChangeKind::Created,
        memory: MemoryId::from_bytes(ID_MIN),
        other: None,
        link: None,
        relationship: None,
        version: 0,
        scope: Scope::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::TenantId;
    use crate::graph::transcript::TenantState;
    use crate::state::tables::Tables;
    use crate::state::tables::model::Model;

    #[test]
    fn scans_fill_their_limit_past_hidden_rows() {
        let tenant: TenantId = "acme".parse().expect("a tenant");
        let mut tables = Model::default();
        for number in 1..=1_000_u64 {
            let mut change = blank(Millis(i64::try_from(number).expect("small")));
            change.scope.project = if [1, 2, 600].contains(&number) {
                "open"
            } else {
                "closed"
            }
            .to_owned();
            let key = Key::Tenant(tenant.clone(), TenantKey::Change(number));
            tables.put(key, Row::Change(Box::new(change)));
        }
        let state = TenantState {
            changes: 1_000,
            ..TenantState::default()
        };
        tables.put(Key::Tenant(tenant.clone(), TenantKey::State), Row::State(state));
        let permissions = Permissions::parse(&["read=open"]).expect("a rule");
        let view = Restricted::new(TenantRows::new(&tables, &tenant), &permissions);
        let rows = view.rows();
        let newest = |limit| -> Vec<u64> { rows.changes_back(1_000, limit).iter().map(|found| found.0).collect() };
        assert_eq!(newest(1), [600]);
        assert_eq!(newest(2), [600, 2]);
        assert_eq!(newest(usize::MAX), [600, 2, 1]);
        assert_eq!(rows.range(TenantKey::Change(2), TenantKey::Change(1_000), 5).len(), 2);
        assert_eq!(rows.last_change_by(Millis(300)), 300);
    }
}
