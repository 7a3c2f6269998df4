//! The shared projects among which a caller chooses, each once and under the name by which it is stored.

use std::cmp::Reverse;
use std::collections::HashSet;

use waggle_domain::base::order::Order as _;
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::permissions::{Permissions, Right};
use waggle_domain::governance::projects::{PROJECTS_MAX, path_of};
use waggle_domain::governance::repositories::is_shared_name;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::{ListScopesReply, ListScopesRequest, ProjectInfo};

use super::scopes::{NAMES_LOOKED_AT_MAX, project_info};

/// A short list says how many more there are, up to this number. Counting all would make each briefing pay for every project.
const COUNTED_MAX: usize = 100;

/// The entries of the tenant's list in its order, and then the other shared projects, the last used first.
pub(super) fn of(rows: TenantRows<'_>, view: Option<&Permissions>, request: &ListScopesRequest) -> ListScopesReply {
    let settings = rows.project_settings();
    let list = settings.list();
    let right = if request.for_write { Right::Write } else { Right::Read };
    let limit = request
        .projects_max
        .map_or(PROJECTS_MAX, |limit| PROJECTS_MAX.min(limit as usize));
    let mut seen = HashSet::new();
    let mut is_offered = |name: &&str| {
        // The projects that a pattern covers are listed themselves.
        let is_bare_pattern = name.ends_with('*') && list.description(name).is_empty();
        is_shared_name(name)
            && !(is_bare_pattern && request.projects_max.is_some() && !request.for_write)
            && (request.with_finished || !settings.is_finished(path_of(name)))
            && view.is_none_or(|view| view.allows_project(right, name))
            && seen.insert(name_key(name))
    };
    // A project with members is there before its first note, also where no list names it.
    let with_members = settings.entries().iter().map(|(_, entry)| entry.name.as_str());
    let listed = list.entries().chain(with_members.filter(|name| list.admits(name)));
    let wanted = limit + COUNTED_MAX;
    let mut names = Vec::from_iter(
        listed
            .map(|name| list.resolve(name))
            .filter(&mut is_offered)
            .take(wanted),
    );
    let mut stored = Vec::new();
    if !request.for_write && names.len() < wanted {
        stored = rows.projects(NAMES_LOOKED_AT_MAX);
        stored.retain(|project| project.counters.memories() + project.counters.turns > 0);
        stored.order_by_key(|project| Reverse(project.last_used_at));
    }
    names.extend(
        stored
            .iter()
            .map(|project| list.resolve(&project.name))
            .filter(is_offered),
    );

    let mut reply = ListScopesReply {
        truncated: names.len() >= wanted,
        omitted: u32::try_from(names.len().saturating_sub(limit)).unwrap_or(u32::MAX),
        ..ListScopesReply::default()
    };
    for name in names.into_iter().take(limit) {
        let unused = || ProjectInfo {
            name: name.to_owned(),
            ..ProjectInfo::default()
        };
        reply.projects.push(ProjectInfo {
            description: list.description(name).to_owned(),
            is_read_only: view.is_some_and(|view| !view.allows_project(Right::Write, name)),
            ..rows.project(name).map_or_else(unused, project_info)
        });
    }
    reply
}
