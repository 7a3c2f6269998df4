//! What a search's reply says about the lines that it does not show.

use std::cmp::Reverse;

use serde_json::json;
use waggle_domain::base::handle::Handle;
use waggle_domain::base::order::Order as _;
use wire::hit_group::Kind;

use super::prelude::*;
use crate::response::{Extent, Group};

output! {
    pub(super) struct Total {
        notes: u64,
        /// Of documents.
        sections: u64,
        messages: u64,
    }
}

impl From<wire::ListTotal> for Total {
    fn from(total: wire::ListTotal) -> Self {
        Self {
            notes: total.notes,
            sections: total.sections,
            messages: total.turns,
        }
    }
}

/// `lists_work`: each turn stands for a conversation. Only a first page knows how much of a list is still to come.
pub(super) fn extent(found: &wire::QueryReply, lists_work: bool, is_later_page: bool) -> Extent {
    let Some(total) = found.total else {
        return if found.is_exact {
            Extent::Lines
        } else {
            Extent::BestMatches
        };
    };
    if is_later_page {
        return Extent::Lines;
    }
    let turn = if lists_work { "conversation" } else { "message" };
    let mut parts = Vec::new();
    for (count, noun) in [(total.notes, "note"), (total.sections, "section"), (total.turns, turn)] {
        match count {
            0 => {}
            1 => parts.push(format!("1 {noun}")),
            _ => parts.push(format!("{count} {noun}s")),
        }
    }
    Extent::List {
        total: (total.notes + total.sections + total.turns) as usize,
        parts: parts.join(" and "),
        is_by_time: !lists_work && !found.is_exact && !found.takes_turns,
    }
}

/// The largest first.
pub(super) fn groups(found: &wire::QueryReply, names: &Names<'_>) -> Vec<Group> {
    let mut groups = Vec::new();
    for group in &found.groups {
        let mut memories = found.nodes.iter().flat_map(|hit| &hit.memory);
        let Some(first) = memories.find(|memory| group.members.contains(&memory.id)) else {
            continue;
        };
        let what = match group.kind() {
            Kind::Repetitions => format!(
                "similar notes such as {}, which differ only in their numbers. A larger token_budget lists them",
                Handle::of(&first.id)
            ),
            Kind::Notes => of_writer("notes", first, found, names),
            Kind::Sections => of_writer(
                "sections of documents that were imported or changed",
                first,
                found,
                names,
            ),
        };
        groups.push(Group {
            size: group.size as usize,
            members: group
                .members
                .iter()
                .filter_map(|id| id.as_slice().try_into().ok())
                .collect(),
            what,
        });
    }
    groups.order_by_key(|group| Reverse(group.size));
    groups
}

/// With the arguments that list them, where the writer and the project stay quoted.
fn of_writer(what: &str, example: &wire::Memory, found: &wire::QueryReply, names: &Names<'_>) -> String {
    if names.is_for_end_user() {
        return what.to_owned();
    }
    let lines = Lines { names, weak: false };
    let writer = names.other(&example.author).unwrap_or_else(|| "me".to_owned());
    let project = lines.shown(example.scope.as_ref().map_or("", |scope| &scope.project));
    let mut arguments = json!({"by": writer, "project": project});
    let read = found.interpreted.clone().unwrap_or_default();
    if let Some(from) = read.period_from.filter(|from| *from != i64::MIN) {
        arguments["since"] = time(from).into();
    }
    if let Some(to) = read.period_to.filter(|to| *to != i64::MAX) {
        arguments["until"] = time(to - 1).into();
    }
    format!("{what}. To list them: {arguments}")
}
