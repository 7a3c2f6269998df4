//! Scans for one end user. They go through the project's index rows, so they cost what the user holds, not the tenant.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use super::Restricted;
use crate::base::id::MemoryId;
use crate::state::tables::{Key, ReadTables as _, Row, TenantKey};

/// The keys of an end user's rows, by kind.
#[derive(Default)]
pub(super) struct OwnKeys {
    memories: OnceCell<BTreeSet<TenantKey>>,
    links: OnceCell<BTreeSet<TenantKey>>,
    turns: OnceCell<BTreeSet<TenantKey>>,
    sessions: OnceCell<BTreeSet<TenantKey>>,
    projects: OnceCell<BTreeSet<TenantKey>>,
}

impl Restricted<'_> {
    /// `None` unless the call is for an end user, and this kind of row can be found by its project.
    pub(super) fn own_page(&self, from: &Key, to: &Key, limit: usize, is_backwards: bool) -> Option<Vec<(Key, Row)>> {
        let (Key::Tenant(_, from), Key::Tenant(_, to)) = (from, to) else {
            return None;
        };
        let keys = self
            .own_keys(self.permissions.end_user()?, from)
            .filter(|_| from <= to)?
            .range(from..=to);
        let read = |key: &TenantKey| {
            let key = self.all.key(key.clone());
            self.get(&key).map(|row| (key, row))
        };
        Some(if is_backwards {
            keys.rev().filter_map(read).take(limit).collect()
        } else {
            keys.filter_map(read).take(limit).collect()
        })
    }

    fn own_keys(&self, user: &str, like: &TenantKey) -> Option<&BTreeSet<TenantKey>> {
        let (all, own) = (self.all, &self.own);
        let memories = || {
            all.memories_of_project(user, None, usize::MAX)
                .into_iter()
                .map(|(_, id)| id)
        };
        let sessions = || {
            all.sessions(Some(user), usize::MAX)
                .into_iter()
                .map(|session| session.session_id)
        };
        let links = |id: MemoryId| all.links_at(id, usize::MAX);
        let turns = |session: String| all.turns_of_session(user, &session, usize::MAX);
        Some(match like {
            TenantKey::Memory(_) => own.memories.get_or_init(|| memories().map(TenantKey::Memory).collect()),
            TenantKey::Link(_) => own.links.get_or_init(|| {
                memories()
                    .flat_map(links)
                    .map(|link| TenantKey::Link(link.id))
                    .collect()
            }),
            TenantKey::Turn(_) => own
                .turns
                .get_or_init(|| sessions().flat_map(turns).map(|(_, id)| TenantKey::Turn(id)).collect()),
            TenantKey::Session(..) => own
                .sessions
                .get_or_init(|| sessions().map(|id| TenantKey::Session(user.to_owned(), id)).collect()),
            TenantKey::Project(_) => own
                .projects
                .get_or_init(|| ["", user].map(|key| TenantKey::Project(key.to_owned())).into()),
            _ => return None,
        })
    }
}
