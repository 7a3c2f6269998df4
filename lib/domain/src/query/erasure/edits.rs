//! A memory as it would be if some authors had never edited it, as format 4 decides it. Logs of that format need it unchanged.

use std::collections::BTreeSet;

use super::contribution::NOBODY;
use crate::base::id::Principal;
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::Millis;
use crate::graph::attributes::Annotated;
use crate::graph::memory::{ChangeReason, Memory, Version};
use crate::state::tables::typed::TenantRows;

pub struct Unedited {
    pub memory: Memory,
    /// Oldest first.
    pub(crate) versions: Vec<Version>,
    /// The contents that only those authors wrote.
    pub(crate) erased: BTreeSet<String>,
    /// The first version that has anything of theirs.
    pub(crate) first_affected: u32,
}

/// The fields that an edit can change.
#[derive(Clone)]
struct Fields {
    label: String,
    content: String,
    tags: Vec<String>,
    validity: (Millis, Option<Millis>),
}

impl Fields {
    /// Makes the same change as somebody else made from `before` to `after`.
    fn follow(&mut self, before: &Self, after: &Self) {
        if before.label != after.label && !builds_on(&self.label, &before.label, &after.label) {
            self.label.clone_from(&after.label);
        }
        if before.content != after.content && !builds_on(&self.content, &before.content, &after.content) {
            self.content.clone_from(&after.content);
        }
        if before.validity != after.validity {
            self.validity = after.validity;
        }
        self.tags
            .retain(|tag| after.tags.contains(tag) || !before.tags.contains(tag));
        self.tags
            .extend(after.tags.iter().filter(|tag| !before.tags.contains(tag)).cloned());
        self.tags.sort();
        self.tags.dedup();
    }
}

/// Whether a later text keeps at least half of the words that an erased edit added to the clean one.
fn builds_on(clean: &str, edited: &str, later: &str) -> bool {
    let words = |text: &str| -> BTreeSet<String> {
        text.split(|c: char| !c.is_alphanumeric())
            .filter(|word| !word.is_empty())
            .map(str::to_lowercase)
            .collect()
    };
    let added = &words(edited) - &words(clean);
    !added.is_empty() && 2 * added.intersection(&words(later)).count() >= added.len()
}

pub fn without(rows: TenantRows<'_>, memory: &Memory, authors: &[Principal]) -> Unedited {
    let mut versions = rows.versions(memory.id, usize::MAX);
    versions.reverse();
    let current = Fields {
        label: memory.label.clone(),
        content: memory.content.clone(),
        tags: memory.stored_tags(),
        validity: (memory.valid_from, memory.valid_to),
    };
    let of_version = |one: &Version| Fields {
        label: one.label.clone(),
        content: one.content.clone(),
        tags: one.stored_tags(),
        validity: (one.valid_from, one.valid_to),
    };
    let mut clean = versions.first().map_or_else(|| current.clone(), of_version);
    let states: Vec<Fields> = versions.iter().map(of_version).chain([current]).collect();
    let (mut memory, mut first_affected) = (memory.clone(), memory.version);
    for (version, (before, after)) in versions.iter_mut().zip(states.iter().zip(states.iter().skip(1))) {
        version.label.clone_from(&clean.label);
        version.content.clone_from(&clean.content);
        version.set_stored_tags(clean.tags.clone());
        (version.valid_from, version.valid_to) = clean.validity;
        let is_theirs = authors.contains(&version.replaced_by);
        if is_theirs {
            first_affected = first_affected.min(version.version.saturating_add(1));
        }
        if !is_theirs || version.reason != ChangeReason::Update {
            clean.follow(before, after);
        } else if !rows.has_flag(RemovalFlag::MetadataKept(memory.id, version.version)) {
            memory.metadata.clear();
        }
        if is_theirs && version.reason != ChangeReason::Merge {
            (version.replaced_by, version.note) = (Principal(NOBODY.to_owned()), String::new());
        }
    }
    memory.label = clean.label;
    memory.content = clean.content;
    memory.set_stored_tags(clean.tags);
    (memory.valid_from, memory.valid_to) = clean.validity;
    let mut erased: BTreeSet<String> = states.into_iter().map(|state| state.content).collect();
    for kept in versions.iter().map(|version| &version.content).chain([&memory.content]) {
        erased.remove(kept);
    }
    for alias in memory.aliases.iter().filter(|alias| authors.contains(&alias.author)) {
        let with_it = versions.iter().find(|version| version.replaced_at >= alias.added_at);
        first_affected = first_affected.min(with_it.map_or(u32::MAX, |version| version.version));
    }
    memory.aliases.retain(|alias| {
        !authors.contains(&alias.author) && !erased.contains(&alias.text) && alias.text != memory.content
    });
    Unedited {
        memory,
        versions,
        erased,
        first_affected,
    }
}
