//! Chooses the indexes that a call needs.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::PERSONAL;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::permissions::{Permissions, Right};
use waggle_domain::governance::repositories::is_shared_name;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::cache::{Home, Part};

use crate::engine::{Engine, qdrant};

/// What a call reads of a tenant.
#[derive(Clone)]
pub(crate) enum Reach {
    Tenant,
    /// A project under all its names, and the items without one. The empty key means only those.
    Project(String),
    /// The same, and the other shared projects whose indexes are loaded. A write must not load those of a whole large tenant.
    ProjectAndLoaded(String),
    /// All memories, without their words and vectors.
    Listing,
    /// The same of the preferences.
    Preferences,
}

impl Reach {
    /// A search that names no project covers all.
    pub(crate) fn of_search(project_key: &str) -> Self {
        match project_key {
            "" => Self::Tenant,
            key => Self::Project(key.to_owned()),
        }
    }
}

/// The indexes that hold what a call reads.
#[derive(Clone)]
pub(crate) struct Cover {
    pub(crate) home: Home,
    /// Each with its number of items, where that decides whether it fits.
    pub(crate) parts: Vec<(Part, usize)>,
    /// False for a tenant with one index.
    pub(crate) is_divided: bool,
    /// Whether it has each project of a tenant that is divided.
    pub(crate) spans_tenant: bool,
    /// How many of the last parts are projects outside the caller's rules, where at most single items are readable.
    pub(crate) foreign: usize,
    /// See [`Engine::exact_scan_max`].
    pub(crate) exact_scan_max: usize,
}

impl Cover {
    pub(crate) fn is_one_project(&self) -> bool {
        self.is_divided && !self.spans_tenant && self.parts.iter().all(|(part, _)| *part != Part::Whole)
    }

    /// One for each part, for a caller that goes through them in turn.
    pub(crate) fn each_part(&self) -> Vec<Self> {
        let only = |part: &(Part, usize)| Self {
            home: self.home.clone(),
            parts: vec![part.clone()],
            spans_tenant: false,
            foreign: 0,
            ..*self
        };
        self.parts.iter().map(only).collect()
    }
}

/// A project that holds anything.
pub(crate) struct Occupied {
    pub(crate) key: String,
    pub(crate) items: usize,
    pub(crate) written_at: Millis,
}

/// The last written first, without other people's if `own` is given. `None` if there are too many to combine.
pub(crate) fn occupied_projects(rows: TenantRows<'_>, own: Option<Option<String>>) -> Option<Vec<Occupied>> {
    let from = |start: &str| rows.project_keys(start, Part::COMBINED_MAX + 1).into_iter();
    let mut keys = Vec::from_iter(from(""));
    let projects = match own.filter(|_| keys.len() > Part::COMBINED_MAX) {
        None => rows.projects(keys.len()),
        Some(own) => {
            // '0' follows '/'.
            let [first, end] = ['/', '0'].map(|end| format!("{PERSONAL}{end}"));
            keys.retain(|key| *key < first);
            keys.extend(
                own.iter()
                    .flat_map(|own| from(own).take_while(move |key| key.starts_with(own))),
            );
            keys.extend(from(&end));
            keys.iter().map(|key| rows.project(key).unwrap_or_default()).collect()
        }
    };
    if keys.len() > Part::COMBINED_MAX {
        return None;
    }
    let occupied = keys.into_iter().zip(projects).map(|(key, project)| Occupied {
        key,
        items: (project.counters.memories() + project.counters.turns) as usize,
        written_at: project.last_used_at,
    });
    let mut occupied: Vec<Occupied> = occupied.filter(|project| project.items > 0).collect();
    occupied.order_by_key(|project| Reverse(project.written_at));
    Some(occupied)
}

fn parts_of_project(rows: TenantRows<'_>, key: &str) -> Vec<(Part, usize)> {
    let shared = rows.project("").map(|project| project.counters);
    let has_shared = !key.is_empty() && shared.is_some_and(|count| count.memories() + count.turns > 0);
    let keys = [key].into_iter().chain(has_shared.then_some(""));
    let keys = Vec::from_iter(keys.map(str::to_owned).chain(rows.searched_with(key)));
    // An application can have any number of end users.
    if keys.len() > Part::COMBINED_MAX {
        return vec![(Part::Whole, 0)];
    }
    keys.into_iter().map(|key| (Part::Project(key), 0)).collect()
}

impl Engine {
    /// Whether a tenant has an index for each project. Qdrant answers for the whole tenant.
    pub(crate) fn divides(&self, rows: TenantRows<'_>) -> bool {
        Part::divides(rows) && !(self.qdrant.is_configured() && qdrant::is_enabled(rows))
    }

    /// `rows` are unrestricted. Projects that `permissions` hide are not loaded.
    pub(crate) fn cover(
        &self,
        shard: ShardId,
        rows: TenantRows<'_>,
        reach: &Reach,
        permissions: Option<&Permissions>,
    ) -> Cover {
        let is_divided = self.divides(rows);
        let mut spans_tenant = false;
        let mut foreign = 0;
        let home = Home {
            shard,
            tenant: rows.tenant().clone(),
        };
        let parts = match reach {
            _ if !is_divided => vec![(Part::Whole, 0)],
            Reach::Listing => vec![(Part::listing(), 0)],
            Reach::Preferences => vec![(Part::Preferences, 0)],
            Reach::Project(key) => parts_of_project(rows, key),
            Reach::ProjectAndLoaded(key) => {
                let mut parts = parts_of_project(rows, key);
                let own = BTreeSet::from_iter(parts.iter().map(|(part, _)| part.clone()));
                for part in self.indexes.loaded_parts(&home) {
                    let is_shared =
                        matches!(&part, Part::Project(key) if is_shared_name(key)) && part != Part::listing();
                    if is_shared && !own.contains(&part) {
                        parts.push((part, 0));
                    }
                }
                parts
            }
            Reach::Tenant => match occupied_projects(rows, permissions.and_then(Permissions::only_personal)) {
                None => vec![(Part::Whole, 0)],
                Some(mut projects) => {
                    spans_tenant = true;
                    projects.retain(|project| !permissions.is_some_and(|view| view.hides(&project.key)));

                    let is_foreign = |project: &Occupied| {
                        permissions.is_some_and(|view| !view.allows_project(Right::Read, &project.key))
                    };
                    projects.order_by_cached_key(is_foreign);
                    foreign = projects.iter().filter(|project| is_foreign(project)).count();
                    let part = |project: Occupied| (Part::Project(project.key), project.items);
                    projects.into_iter().map(part).collect()
                }
            },
        };
        Cover {
            home,
            parts,
            is_divided,
            spans_tenant,
            foreign,
            exact_scan_max: if is_divided {
                self.exact_scan_max(rows)
            } else {
                self.options.exact_scan_max
            },
        }
    }
}
