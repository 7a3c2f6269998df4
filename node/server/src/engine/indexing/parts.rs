//! The documents of one part of a tenant.

use std::cell::RefCell;

use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::{Item, TenantId};
use waggle_domain::base::kind::Kind;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::cache::{Part, Source};
use waggle_recall::index::Document;

use super::{Fault, RowSource};
use crate::engine::Engine;
use crate::error::CallError;

/// Memories that are read at once in the search for preferences.
const PAGE: usize = 256;

pub(crate) struct PartSource<'a> {
    all: &'a RowSource<'a>,
    part: &'a Part,
    /// The items that the load has yet to read.
    unread: RefCell<std::vec::IntoIter<Item>>,
}

impl<'a> RowSource<'a> {
    pub(crate) fn of_part(&'a self, part: &'a Part) -> PartSource<'a> {
        PartSource {
            all: self,
            part,
            unread: RefCell::default(),
        }
    }
}

impl Source for PartSource<'_> {
    type Error = Fault;

    fn page(&self, tenant: &TenantId, after: Option<&Document>, limit: usize) -> Result<Vec<Document>, Fault> {
        let mut unread = self.unread.borrow_mut();
        if after.is_none() {
            *unread = self
                .all
                .database
                .read(self.all.shard, |tables| {
                    items_of(TenantRows::new(tables, tenant), self.part)
                })?
                .into_iter();
        }
        let read = |item| match (item, self.read(tenant, item, true)) {
            (Item::Turn(id), Err(fault @ Fault::MalformedRow { .. })) => {
                tracing::error!(%fault, %tenant, transcript_id = %id, "a corrupt transcript is left out of the index");
                None
            }
            (_, document) => document.transpose(),
        };
        unread.by_ref().filter_map(read).take(limit).collect()
    }

    fn document(&self, tenant: &TenantId, item: Item) -> Result<Option<Document>, Fault> {
        self.read(tenant, item, false)
    }
}

impl PartSource<'_> {
    fn read(&self, tenant: &TenantId, item: Item, is_load: bool) -> Result<Option<Document>, Fault> {
        let all = self.all;
        let document = all.database.read(all.shard, |tables| {
            all.of_item(TenantRows::new(tables, tenant), item, is_load)
        })?;
        Ok(document.filter(|document| match self.part {
            Part::Whole => true,
            Part::Preferences => document.kind == Some(Kind::Preference),
            Part::Project(key) => document.project_key == *key || document.project_key.is_empty(),
        }))
    }
}

/// In the order in which the whole tenant is loaded.
fn items_of(rows: TenantRows<'_>, part: &Part) -> Vec<Item> {
    let Part::Project(key) = part else {
        let pages = std::iter::successors(Some(rows.memories_after(None, PAGE)), |page| {
            Some(rows.memories_after(Some(page.last()?.id), PAGE))
        });
        return pages
            .flatten()
            .filter(|memory| memory.kind == Kind::Preference)
            .map(|memory| Item::Memory(memory.id))
            .collect();
    };
    let mut items = items_of_projects(rows, &["", key]);
    items.sort_unstable();
    items
}

fn items_of_projects(rows: TenantRows<'_>, keys: &[&str]) -> Vec<Item> {
    let mut items = Vec::new();
    for key in keys {
        items.extend(
            rows.memories_of_project(key, None, usize::MAX)
                .into_iter()
                .map(|(_, id)| Item::Memory(id)),
        );
        // Turns without a session have the empty name.
        let names = rows
            .sessions(Some(key), usize::MAX)
            .into_iter()
            .map(|session| session.session_id);
        for name in names.filter(|name| !name.is_empty()).chain([String::new()]) {
            items.extend(
                rows.turns_of_session(key, &name, usize::MAX)
                    .into_iter()
                    .map(|(_, id)| Item::Turn(id)),
            );
        }
    }
    items
}

impl Engine {
    /// The items that have one of these handles, found without an index.
    pub(crate) fn items_with_handles(
        &self,
        shard: ShardId,
        tenant: &TenantId,
        handles: &[Handle],
    ) -> Result<Vec<(Handle, Item)>, CallError> {
        let with_handle = |item: Item| match item {
            Item::Memory(id) => (Handle::of(&id.bytes()), item),
            Item::Turn(id) => (Handle::of(&id.bytes()), item),
        };
        let found = self.database.read(shard, |tables| {
            let rows = TenantRows::new(tables, tenant);
            let keys = rows
                .project_keys("\u{1}", usize::MAX)
                .into_iter()
                .chain([String::new()]);
            let items = keys.flat_map(|key| items_of_projects(rows, &[&key]));
            items
                .map(with_handle)
                .filter(|(handle, _)| handles.contains(handle))
                .collect()
        });
        found.map_err(|fault| CallError::unreadable("look for a handle", &fault))
    }
}

/// `None` if the item may concern any part: it is gone, has no project, or was changed.
pub(super) fn parts_of(rows: TenantRows<'_>, item: Item) -> Option<Vec<Part>> {
    let (scope, is_preference) = match item {
        Item::Turn(id) => (rows.turn_row(id)?.scope, false),
        Item::Memory(id) => rows
            .memory(id)
            .filter(|memory| memory.version == 1)
            .map(|memory| (memory.scope, memory.kind == Kind::Preference))?,
    };
    let key = Some(scope.project_key()).filter(|key| !key.is_empty())?;
    Some(
        is_preference
            .then_some(Part::Preferences)
            .into_iter()
            .chain([Part::Project(key)])
            .collect(),
    )
}
