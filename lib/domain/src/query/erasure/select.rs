//! What an erasure can select, and the position of its scan.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use crate::base::id::{ErasedId, LinkId, MemoryId, TurnId};
use crate::governance::erasure::Target;
use crate::graph::memory::Memory;
use crate::state::tables::typed::TenantRows;

/// More than the versions, or the evidence, that one memory keeps.
pub(crate) const HISTORY_MAX: usize = (Memory::VERSIONS_KEPT_MAX + Memory::EVIDENCE_KEPT_MAX) as usize;

/// Whether a text contains what is to be erased.
pub type Matcher<'a> = &'a dyn Fn(&str) -> bool;

/// The position of a scan: the kind of rows, in scan order, and the last one that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cursor {
    Links(Option<LinkId>),
    Memories(Option<MemoryId>),
    Turns(Option<TurnId>),
    Sessions(Option<(String, String)>),
    Trash(Option<ErasedId>),
}

/// A memory and the turns that it is derived from. Empty if it was erased before; `None` if it never existed.
pub fn memory_with_turns(rows: TenantRows<'_>, id: MemoryId) -> Option<Vec<Target>> {
    let Some(memory) = rows.resolved(id).or_else(|| crate::query::undelete::returned(rows, id)) else {
        let evidence = rows
            .in_trash(|trash| trash.evidence(rows.follow(id), HISTORY_MAX))
            .into_iter();
        let turns: BTreeSet<TurnId> = evidence.filter_map(|(_, evidence)| Some(evidence.turn?.turn)).collect();
        let trashed = rows.trash_entry(rows.follow(id)).map(|_| Target::Memory(id));
        return rows
            .tombstone(rows.follow(id))
            .map(|_| trashed.into_iter().chain(turns.into_iter().map(Target::Turn)).collect());
    };
    let evidence = rows
        .evidence(memory.id, HISTORY_MAX)
        .into_iter()
        .chain(rows.in_trash(|trash| trash.evidence(memory.id, HISTORY_MAX)));
    let mut turns: Vec<TurnId> = evidence.filter_map(|(_, evidence)| Some(evidence.turn?.turn)).collect();
    turns.sort_unstable();
    turns.dedup();
    turns.retain(|turn| rows.turn_without_body(*turn).is_some() || rows.trash_entry(*turn).is_some());
    let turns = turns.into_iter().map(Target::Turn);
    Some(std::iter::once(Target::Memory(memory.id)).chain(turns).collect())
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, after) = match self {
            Self::Links(id) => ("links", id.map(|id| id.to_string())),
            Self::Memories(id) => ("memories", id.map(|id| id.to_string())),
            Self::Trash(id) => ("trash", id.map(|id| id.to_string())),
            Self::Turns(id) => ("turns", id.map(|id| id.to_string())),
            Self::Sessions(key) => (
                "sessions",
                key.as_ref()
                    .map(|(project, id)| format!("{}:{project}{id}", project.len())),
            ),
        };
        write!(f, "{kind}:{}", after.unwrap_or_default())
    }
}

impl Cursor {
    /// Reads the displayed form. The empty string is the start of a scan.
    pub fn parse(text: &str) -> Option<Self> {
        fn id<T: FromStr>(text: &str) -> Option<Option<T>> {
            if text.is_empty() {
                Some(None)
            } else {
                text.parse().ok().map(Some)
            }
        }
        if text.is_empty() {
            return Some(Self::Links(None));
        }
        match text.split_once(':')? {
            ("links", after) => id(after).map(Self::Links),
            ("memories", after) => id(after).map(Self::Memories),
            ("trash", after) => id(after).map(Self::Trash),
            ("turns", after) => id(after).map(Self::Turns),
            ("sessions", "") => Some(Self::Sessions(None)),
            ("sessions", after) => {
                let (length, names) = after.split_once(':')?;
                let (project, session) = names.split_at_checked(length.parse().ok()?)?;
                Some(Self::Sessions(Some((project.to_owned(), session.to_owned()))))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursors_round_trip_and_malformed_ones_are_refused() {
        for cursor in [
            Cursor::Links(Some(LinkId::from_bytes([1; 16]))),
            Cursor::Memories(None),
            Cursor::Turns(Some(TurnId::from_bytes([2; 16]))),
            Cursor::Sessions(None),
            Cursor::Sessions(Some((String::new(), String::new()))),
            Cursor::Sessions(Some(("a:é".to_owned(), "1:b".to_owned()))),
        ] {
            assert_eq!(Cursor::parse(&cursor.to_string()), Some(cursor));
        }
        for text in ["links", "rows:", "turns:7", "sessions:9:ab", "sessions:1:é"] {
            assert_eq!(Cursor::parse(text), None, "{text}");
        }
    }
}
